import { REPAIR_BYTES_PER_SECOND_DEFAULT } from '../../base/limits.ts';
import type { Timers } from '../../ports/clock.ts';
import { REPAIR_GIVES_WAY_MS, REPAIR_IDLE_FACTOR } from './limits.ts';

/** Limits the rate at which repair sends blocks. The limit is lower while clients are served. */
export class RateLimiter {
  readonly #timers: Timers;
  readonly #busyBytesPerSecond: number;
  #clientServedAtMs = Number.NEGATIVE_INFINITY;
  /** Time at which the next bytes may be sent. */
  #freeAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    components: { readonly timers: Timers },
    busyBytesPerSecond: number = REPAIR_BYTES_PER_SECOND_DEFAULT,
  ) {
    this.#busyBytesPerSecond = busyBytesPerSecond;
    this.#timers = components.timers;
  }

  /** A client has read or put a block on this node. */
  clientServed(): void {
    this.#clientServedAtMs = this.#timers.nowMs();
  }

  /** True if a client was served in the last REPAIR_GIVES_WAY_MS. */
  get busy(): boolean {
    return this.#timers.nowMs() - this.#clientServedAtMs < REPAIR_GIVES_WAY_MS;
  }

  get bytesPerSecond(): number {
    return this.#busyBytesPerSecond * (this.busy ? 1 : REPAIR_IDLE_FACTOR);
  }

  /** Resolves when `bytes` may be sent, in the order of the calls. Rejects when aborted. */
  async take(bytes: number, signal: AbortSignal): Promise<void> {
    const now = this.#timers.nowMs();
    const start = Math.max(now, this.#freeAtMs);
    this.#freeAtMs = start + (bytes * 1000) / this.bytesPerSecond;
    if (start > now) await this.#timers.sleep(start - now, signal);
  }
}
