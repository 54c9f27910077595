import type { Timers } from '../../ports/clock.ts';
import { REPAIR_BYTES_PER_SECOND_BUSY, REPAIR_BYTES_PER_SECOND_MAX, REPAIR_GIVES_WAY_MS } from './limits.ts';

/** Limits the rate at which repair sends blocks. The limit is lower while clients are served. */
export class RateLimiter {
  readonly #timers: Timers;
  #clientServedAtMs = Number.NEGATIVE_INFINITY;
  /** Time at which the next bytes may be sent. */
  #freeAtMs = Number.NEGATIVE_INFINITY;

  constructor(components: { readonly timers: Timers }) {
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
    return this.busy ? REPAIR_BYTES_PER_SECOND_BUSY : REPAIR_BYTES_PER_SECOND_MAX;
  }

  /** Resolves when `bytes` may be sent, in the order of the calls. Rejects when aborted. */
  async take(bytes: number, signal: AbortSignal): Promise<void> {
    const now = this.#timers.nowMs();
    const start = Math.max(now, this.#freeAtMs);
    this.#freeAtMs = start + (bytes * 1000) / this.bytesPerSecond;
    if (start > now) await this.#timers.sleep(start - now, signal);
  }
}
