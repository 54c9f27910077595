import { deferred } from '../../../base/async.ts';
import type { Timers } from '../../../ports/clock.ts';
import { pausesIn } from './pause-watch.ts';

export interface TurnKeeperHooks {
  /** Whether a request or a commit of this client is under way. */
  isWaiting(): boolean;
}

interface Hold {
  readonly holdMs: number;
  /** How long a commit takes. */
  readonly commitMs: number;
  /** Whether a program has a lock in the turns. */
  isLocked(): boolean;
}

interface Turn {
  readonly grantedMs: number;
  readonly sharedUntilMs: number;
  uses: number;
  isRecalled: boolean;
}

/**
 * Decides when a turn ends. A turn is the delegation of a directory or file that other clients use
 * too. After its recall it is kept while this client is busy there, as long as the leader allows.
 */
export class TurnKeeper {
  readonly #timers: Timers;
  readonly #hooks: TurnKeeperHooks;
  /** By inode. */
  readonly #turns = new Map<number, Turn>();
  /** One for each call of `hold` that waits. */
  readonly #onLock = new Set<() => void>();
  #locks = 0;

  constructor(timers: Timers, hooks: TurnKeeperHooks) {
    this.#timers = timers;
    this.#hooks = hooks;
  }

  granted(ino: number, sharedMs: number): void {
    const now = this.#timers.nowMs();
    this.#turns.set(ino, { grantedMs: now, sharedUntilMs: now + sharedMs, uses: 0, isRecalled: false });
  }

  ended(inos: Iterable<number>): void {
    for (const ino of inos) this.#turns.delete(ino);
  }

  /** A program has used the delegation of `root`. */
  used(root: number): void {
    const turn = this.#turns.get(root);
    if (turn !== undefined) turn.uses++;
  }

  /** A lock request was decided under the delegation of `root`. */
  locked(root: number | undefined): void {
    if (root === undefined || !this.#turns.has(root)) return;
    this.used(root);
    this.#locks++;
    for (const onLock of this.#onLock) onLock();
  }

  /** The number of lock requests in turns since the last call. Undefined: there were none. */
  takeLocks(): number | undefined {
    const locks = this.#locks;
    this.#locks = 0;
    return locks || undefined;
  }

  /** Whether the recall of this delegation is likely. */
  isShared(root: number): boolean {
    const turn = this.#turns.get(root);
    return turn !== undefined && this.#timers.nowMs() < turn.sharedUntilMs;
  }

  /** Whether another client waits for the end of this turn. */
  isEnding(root: number): boolean {
    return this.#turns.get(root)?.isRecalled === true;
  }

  /**
   * Resolves when the turns among `inos` are idle, or the youngest is `holdMs` old.
   *
   * The next holder cannot decide about locks beside those of this client. So an old turn goes on
   * until its locks are released, for `holdMs` more at most.
   */
  async hold(inos: readonly number[], { holdMs, commitMs, isLocked }: Hold): Promise<void> {
    const turns = inos.flatMap((ino) => this.#turns.get(ino) ?? []);
    if (turns.length === 0) return;
    for (const turn of turns) turn.isRecalled = true;
    const endMs = Math.max(...turns.map(({ grantedMs }) => grantedMs)) + holdMs;
    const lockedEndMs = Math.max(endMs, this.#timers.nowMs()) + holdMs;
    const leftMs = (): number => (isLocked() ? lockedEndMs : endMs) - this.#timers.nowMs();
    let over = deferred();
    const onLock = (): void => {
      if (leftMs() <= 0) over.resolve();
    };
    this.#onLock.add(onLock);
    await pausesIn({
      lengthMs: holdMs,
      handOverMs: commitMs,
      leftMs,
      uses: () => turns.reduce((sum, turn) => sum + turn.uses, 0),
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
