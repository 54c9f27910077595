import type { Timers } from '../../../ports/clock.ts';

/** Between two checks whether a turn is in use. */
const POLL_MS = 2;
/** A timer can fire before a request of the kernel is read. So one idle poll proves nothing. */
const IDLE_POLLS_MIN = 2;
/** The part of a turn that may pass in one pause. */
const IDLE_SHARE_MAX = 1 / 4;

export interface TurnKeeperHooks {
  /** Whether a request or a commit of this client is under way. */
  isWaiting(): boolean;
}

interface Turn {
  readonly grantedMs: number;
  readonly sharedUntilMs: number;
  uses: number;
}

/**
 * Decides when a turn ends. A turn is the delegation of a directory that other clients change too.
 * After its recall it is kept while this client is busy there, for as long as the leader allows.
 */
export class TurnKeeper {
  readonly #timers: Timers;
  readonly #hooks: TurnKeeperHooks;
  /** By directory. */
  readonly #turns = new Map<number, Turn>();

  constructor(timers: Timers, hooks: TurnKeeperHooks) {
    this.#timers = timers;
    this.#hooks = hooks;
  }

  granted(directory: number, sharedMs: number): void {
    const now = this.#timers.nowMs();
    this.#turns.set(directory, { grantedMs: now, sharedUntilMs: now + sharedMs, uses: 0 });
  }

  ended(directories: Iterable<number>): void {
    for (const directory of directories) this.#turns.delete(directory);
  }

  /** A program has used the delegation of `root`. */
  used(root: number): void {
    const turn = this.#turns.get(root);
    if (turn !== undefined) turn.uses++;
  }

  /** Whether the recall of this delegation is likely. */
  isShared(root: number): boolean {
    const turn = this.#turns.get(root);
    return turn !== undefined && this.#timers.nowMs() < turn.sharedUntilMs;
  }

  /**
   * Resolves when the turns among `directories` are idle, or one of them is `holdMs` old. A pause
   * that is shorter than a commit costs less than a hand-over, and so does not count as idle.
   */
  async hold(directories: readonly number[], holdMs: number, commitMs: number): Promise<void> {
    const turns = directories.flatMap((directory) => this.#turns.get(directory) ?? []);
    const endMs = Math.min(...turns.map(({ grantedMs }) => grantedMs)) + holdMs;
    const uses = (): number => turns.reduce((sum, turn) => sum + turn.uses, 0);
    // Polls are counted, and not their time. A process that stood still could serve no program.
    const idlePollsMax = Math.max(IDLE_POLLS_MIN, Math.min(commitMs, IDLE_SHARE_MAX * holdMs) / POLL_MS);
    let idlePolls = 0;
    while (turns.length > 0 && idlePolls < idlePollsMax && this.#timers.nowMs() < endMs) {
      const [before, wasWaiting] = [uses(), this.#hooks.isWaiting()];
      await this.#timers.sleep(Math.min(POLL_MS, Math.ceil(endMs - this.#timers.nowMs())));
      const isIdle = uses() === before && !wasWaiting && !this.#hooks.isWaiting();
      idlePolls = isIdle ? idlePolls + 1 : 0;
    }
  }
}
