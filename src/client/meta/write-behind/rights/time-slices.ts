import { deferred } from '../../../../base/async.ts';
import type { Timers } from '../../../../ports/clock.ts';

/** Interval of the checks whether a time slice is in use. */
const POLL_MS = 2;
/** A timer can fire before a request of the kernel is read. So one idle poll proves nothing. */
const IDLE_POLLS_MIN = 2;

interface WatchedSlice {
  leftMs(): number;
  /** Number of uses so far. */
  uses(): number;
  /** Whether a request or a commit of this client is under way. */
  isWaiting(): boolean;
  sleep(ms: number): Promise<void>;
}

/** Resolves with true once programs have paused for `pauseMs`, and with false when time is up. */
export async function pausesFor(pauseMs: number, slice: WatchedSlice): Promise<boolean> {
  // Polls are counted, and not their time. A process that stood still could serve no program.
  for (let idlePolls = 0; idlePolls < Math.max(IDLE_POLLS_MIN, pauseMs / POLL_MS); ) {
    if (slice.leftMs() <= 0) return false;
    const [before, wasWaiting] = [slice.uses(), slice.isWaiting()];
    await slice.sleep(Math.min(POLL_MS, Math.ceil(slice.leftMs())));
    const isIdle = slice.uses() === before && !wasWaiting && !slice.isWaiting();
    idlePolls = isIdle ? idlePolls + 1 : 0;
  }
  return true;
}

/**
 * A time slice is the delegation of a directory or file that other clients change too. After its
 * recall, this client keeps it while programs are busy there, as long as the leader allows.
 */
export class ClientTimeSlices {
  readonly #timers: Timers;
  readonly #hooks: Pick<WatchedSlice, 'isWaiting'>;
  readonly #slices = new Map<number, { grantedMs: number; contendedUntilMs: number; uses: number }>();
  /** One listener for each call of `hold` that waits. */
  readonly #onLock = new Set<() => void>();
  #locks = 0;

  constructor(timers: Timers, hooks: Pick<WatchedSlice, 'isWaiting'>) {
    this.#timers = timers;
    this.#hooks = hooks;
  }

  granted(ino: number, contendedMs: number): void {
    const now = this.#timers.nowMs();
    this.#slices.set(ino, { grantedMs: now, contendedUntilMs: now + contendedMs, uses: 0 });
  }

  ended(inos: Iterable<number>): void {
    for (const ino of inos) this.#slices.delete(ino);
  }

  /** A program has used the delegation of `root`. */
  used(root: number): void {
    const slice = this.#slices.get(root);
    if (slice !== undefined) slice.uses++;
  }

  /** A lock request was decided under the delegation of `root`. */
  locked(root: number | undefined): void {
    if (root === undefined || !this.#slices.has(root)) return;
    this.used(root);
    this.#locks++;
    for (const onLock of this.#onLock) onLock();
  }

  /** The number of lock requests in time slices since the last call. Undefined: there were none. */
  takeLocks(): number | undefined {
    const locks = this.#locks;
    this.#locks = 0;
    return locks || undefined;
  }

  /** Whether the leader has announced that a recall of this delegation is likely. */
  isContended(root: number): boolean {
    const slice = this.#slices.get(root);
    return slice !== undefined && this.#timers.nowMs() < slice.contendedUntilMs;
  }

  /**
   * Resolves when the slices among `inos` were idle for `pauseMs`, or the youngest is `holdMs` old.
   *
   * The next holder cannot decide about locks beside those of this client. So a slice goes on
   * while `isLocked`, for `holdMs` more at most.
   */
  async hold(inos: number[], holdMs: number, pauseMs: number, isLocked: () => boolean): Promise<void> {
    const slices = inos.flatMap((ino) => this.#slices.get(ino) ?? []);
    if (slices.length === 0) return;
    const endMs = Math.max(...slices.map(({ grantedMs }) => grantedMs)) + holdMs;
    const lockedEndMs = Math.max(endMs, this.#timers.nowMs()) + holdMs;
    const leftMs = (): number => (isLocked() ? lockedEndMs : endMs) - this.#timers.nowMs();
    let over = deferred();
    const onLock = (): void => {
      if (leftMs() <= 0) over.resolve();
    };
    this.#onLock.add(onLock);
    await pausesFor(pauseMs, {
      leftMs,
      uses: () => slices.reduce((sum, slice) => sum + slice.uses, 0),
      isWaiting: () => this.#hooks.isWaiting(),
      sleep: (ms) => {
        // A new lock can come between the last release and this check.
        over = deferred();
        return Promise.race([over.promise, this.#timers.sleep(ms)]);
      },
    });
    this.#onLock.delete(onLock);
  }
}
