import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { RAFT_TICK_MS } from '../limits.ts';
import { LEASE_MS } from './lease-clock.ts';

/**
 * Calls `onTick` every RAFT_TICK_MS. Ticks that were missed during a stall of the event loop are
 * skipped. Catching up could start an election, because the heartbeats of the leader are still
 * unread then.
 */
export class Ticker {
  readonly #timers: Timers;
  readonly #logger: Logger;
  readonly #onTick: () => void;
  #timer: TimerHandle | undefined;
  #dueMs = 0;

  constructor(components: { readonly timers: Timers; readonly logger: Logger }, onTick: () => void) {
    this.#timers = components.timers;
    this.#logger = components.logger;
    this.#onTick = onTick;
  }

  start(): void {
    this.#dueMs = this.#timers.nowMs() + RAFT_TICK_MS;
    this.#arm();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #arm(): void {
    const delayMs = Math.max(1, this.#dueMs - this.#timers.nowMs());
    this.#timer = this.#timers.after(delayMs, () => {
      const stalledMs = Math.round(this.#timers.nowMs() - this.#dueMs);
      if (stalledMs >= LEASE_MS) this.#logger.info({ stalledMs }, 'this server was stalled');
      // After a small delay the rate is kept. After a long one, counting starts again.
      this.#dueMs = Math.max(this.#dueMs + RAFT_TICK_MS, this.#timers.nowMs() + RAFT_TICK_MS / 2);
      this.#arm();
      this.#onTick();
    });
  }
}
