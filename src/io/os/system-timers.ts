import { assert } from '../../base/assert.ts';
import { deferred, raceAbort } from '../../base/async.ts';
import type { Instant, TimerHandle, Timers } from '../../ports/clock.ts';

/** About 24 days. With a longer delay, Node's timers overflow and fire at once. */
const DELAY_MS_MAX = 2 ** 31 - 1;

function checkDelay(delayMs: number): void {
  assert(delayMs <= DELAY_MS_MAX, 'the delay fits into a timer');
}

/** The clocks and timers of this machine. */
export class SystemTimers implements Timers {
  readonly #wallMs: () => number;
  readonly #monotonicMs: () => number;
  /** Wall clock minus monotonic clock. */
  #offsetMs: number;

  constructor(
    clocks: { wallMs: () => number; monotonicMs: () => number } = {
      wallMs: () => Date.now(),
      monotonicMs: () => performance.now(),
    },
  ) {
    this.#wallMs = clocks.wallMs;
    this.#monotonicMs = clocks.monotonicMs;
    this.#offsetMs = clocks.wallMs() - clocks.monotonicMs();
  }

  nowMs(): number {
    return this.#monotonicMs();
  }

  /**
   * The wall clock gives whole milliseconds, the monotonic clock gives the fraction. The two drift
   * apart, so the offset is corrected to stay within the wall clock's millisecond. Time goes back
   * only if the wall clock is set back.
   */
  wallTime(): Instant {
    const ms = this.#wallMs();
    const nowMs = this.#monotonicMs();
    this.#offsetMs = Math.min(Math.max(this.#offsetMs, ms - nowMs), ms - nowMs + 0.999_999);
    const fraction = Math.min(Math.max(this.#offsetMs + nowMs - ms, 0), 0.999_999);
    return {
      sec: Math.floor(ms / 1000),
      nsec: (ms % 1000) * 1_000_000 + Math.floor(fraction * 1_000_000),
    };
  }

  after(delayMs: number, callback: () => void): TimerHandle {
    checkDelay(delayMs);
    // Node.js prints a warning for a time limit that has passed already.
    const timer = setTimeout(callback, Math.max(0, delayMs)).unref();
    return { cancel: () => clearTimeout(timer) };
  }

  async sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    checkDelay(delayMs);
    signal?.throwIfAborted();
    const elapsed = deferred();
    const timer = setTimeout(() => elapsed.resolve(), delayMs);
    try {
      await raceAbort(elapsed.promise, signal);
    } finally {
      clearTimeout(timer);
    }
  }
}
