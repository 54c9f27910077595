import type { TimerHandle, Timers } from '../../../../ports/clock.ts';

/** Time without use after which a root is idle. It exceeds the pauses of a working program. */
export const IDLE_ROOT_MS = 60_000;

export interface IdleRootsComponents {
  readonly timers: Pick<Timers, 'after'>;
  /** The delegations under which other sessions have read something. */
  readonly sharedRoots: () => Iterable<number>;
  readonly onIdle: (roots: number[]) => void;
}

/**
 * Finds the delegations of one holder that only readers use, after twice `idleMs` at the latest. A
 * new leader knows no downgrades. So their readers would wait for a holder that dies with a leader.
 */
export class IdleRoots {
  readonly #c: IdleRootsComponents;
  readonly #idleMs: number;
  /** The roots that had readers when the timer was set, and that the holder has not used since. */
  #unused = new Set<number>();
  #timer: TimerHandle | undefined;
  #closed = false;

  constructor(components: IdleRootsComponents, idleMs = IDLE_ROOT_MS) {
    this.#c = components;
    this.#idleMs = idleMs;
  }

  /** To be called after a downgrade has begun. */
  watch(): void {
    if (this.#timer !== undefined || this.#closed) return;
    this.#unused = new Set(this.#c.sharedRoots());
    if (this.#unused.size === 0) return;
    this.#timer = this.#c.timers.after(this.#idleMs, () => {
      this.#timer = undefined;
      const idle = [...this.#c.sharedRoots()].filter((root) => this.#unused.has(root));
      if (idle.length > 0) this.#c.onIdle(idle);
      this.watch();
    });
  }

  /** The holder has used the delegation, or it has ended. */
  forget(root: number): void {
    this.#unused.delete(root);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }
}
