import { REPAIR_BYTES_PER_SECOND_DEFAULT } from '../../base/limits.ts';
import { RateLimiter } from '../../base/rate-limiter.ts';
import type { Timers } from '../../ports/clock.ts';
import { REPAIR_GIVES_WAY_MS, REPAIR_IDLE_FACTOR } from './limits.ts';

/** Limits the rate at which repair sends blocks. The limit is lower while clients are served. */
export class RepairRate extends RateLimiter {
  #clientServedAtMs = Number.NEGATIVE_INFINITY;

  constructor(timers: Timers, busyBytesPerSecond: number = REPAIR_BYTES_PER_SECOND_DEFAULT) {
    super(timers, busyBytesPerSecond);
  }

  /** A client has read or put a block on this node. */
  clientServed(): void {
    this.#clientServedAtMs = this.timers.nowMs();
  }

  /** True if a client was served in the last REPAIR_GIVES_WAY_MS. */
  get busy(): boolean {
    return this.timers.nowMs() - this.#clientServedAtMs < REPAIR_GIVES_WAY_MS;
  }

  override get bytesPerSecond(): number {
    return super.bytesPerSecond * (this.busy ? 1 : REPAIR_IDLE_FACTOR);
  }
}
