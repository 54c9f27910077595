import type { WriteMemory } from '../../content/write-memory.ts';
import type { IntentLog } from '../intents/intent-log.ts';
import { VFS_MOUNT_RUNS_MAX } from './limits.ts';

/** Limits the unflushed bytes of all files of a mount, and the number of their ranges. */
export class DirtyBudget {
  readonly #limitBytes: number;
  readonly #memory: Pick<WriteMemory, 'dirtyRuns' | 'dirtyBytes'>;
  readonly #intents: IntentLog | undefined;
  #used = 0;
  #released = 0;
  #waiting: (() => void)[] = [];

  constructor(
    limitBytes: number,
    memory: Pick<WriteMemory, 'dirtyRuns' | 'dirtyBytes'>,
    intents?: IntentLog,
  ) {
    this.#intents = intents;
    this.#memory = memory;
    this.#limitBytes = limitBytes;
  }

  get usedBytes(): number {
    return this.#used;
  }

  /** Number of releases. A waiter compares it to see whether there was progress. */
  get released(): number {
    return this.#released;
  }

  /** Whether writes wait for a release. */
  get contended(): boolean {
    return this.#waiting.length > 0;
  }

  /**
   * Reserves `bytes`, or returns false. If nothing else is dirty, even a write above the limit
   * succeeds.
   */
  tryReserve(bytes: number): boolean {
    const isFull = this.#used + bytes > this.#limitBytes || this.#memory.dirtyRuns >= VFS_MOUNT_RUNS_MAX;
    // Other writes may have reserved room, and have no records yet.
    const unrecorded = this.#used - this.#memory.dirtyBytes + bytes;
    if (this.#used > 0 && (isFull || this.#intents?.hasRoom(unrecorded) === false)) return false;
    this.take(bytes);
    return true;
  }

  /** Reserves `bytes`, also beyond the limits. */
  take(bytes: number): void {
    this.#used += bytes;
  }

  release(bytes: number): void {
    if (bytes === 0) return;
    this.#used -= bytes;
    this.#released++;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }

  /** Resolves at the next release. */
  nextRelease(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}
