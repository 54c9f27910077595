import type { Time } from '../../../gen/ringfs/v1/namespace.ts';
import type { Clock, Instant } from '../../../ports/clock.ts';

/** Samples that are kept. They span about four seconds, in which clocks drift little. */
const SAMPLES_MAX = 16;
/** Two samples may differ by this much more than their round trips explain: clocks drift. */
const DRIFT_MS_MAX = 20;
/**
 * If the estimate falls back by more, a clock was corrected, and the time steps back with it. A
 * smaller difference, as between two leaders, is worked off: the time runs at SLEW_RATE until then.
 */
const SLEW_MS_MAX = 5_000;
const SLEW_RATE = 0.5;
/**
 * Two readings differ by at least this, also within one tick of a coarse clock. A replay recognizes
 * a change by its time.
 */
const STEP_MS_MIN = 0.001;

interface Sample {
  readonly roundTripMs: number;
  readonly offsetMs: number;
}

/** The true offset is within half a round trip of a sample's. */
const agree = (a: Sample, b: Sample): boolean =>
  Math.abs(a.offsetMs - b.offsetMs) <= (a.roundTripMs + b.roundTripMs) / 2 + DRIFT_MS_MAX;

/**
 * An estimate of the leader's time, from the times in its replies. The reply with the shortest
 * round trip gives the most precise offset of the local clock (as in NTP, RFC 5905 section 10).
 * It never stands still, because programs such as make(1) order files by their times. It runs
 * backwards only if the leader's clock is set back by more than SLEW_MS_MAX.
 */
export class ClusterTime {
  readonly #clock: Clock;
  #samples: Sample[] = [];
  #offsetMs: number | undefined;
  /** The last result of `now`, and the local monotonic time of it. */
  #lastMs = 0;
  #lastAtMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * A server read `time` from its clock between `sentMs` and `receivedMs` of the local monotonic
   * clock.
   */
  sample(time: Time, sentMs: number, receivedMs: number): void {
    const serverMs = time.sec * 1000 + time.nsec / 1e6;
    const sample = { roundTripMs: receivedMs - sentMs, offsetMs: serverMs - (sentMs + receivedMs) / 2 };
    // A sample that contradicts the new one is from before a step of a clock, or before a sleep.
    this.#samples = [...this.#samples.filter((older) => agree(older, sample)), sample];
    if (this.#samples.length > SAMPLES_MAX) this.#samples.shift();
    let best = this.#samples[0];
    for (const s of this.#samples) if (best === undefined || s.roundTripMs < best.roundTripMs) best = s;
    this.#offsetMs = best?.offsetMs;
  }

  /** A new leader has another clock, so the old samples are dropped. */
  newServer(): void {
    this.#samples = [];
  }

  now(): Instant {
    const nowMs = this.#clock.nowMs();
    const estimateMs = this.#offsetMs === undefined ? this.#wallMs() : nowMs + this.#offsetMs;
    const slewedMs = this.#lastMs + Math.max((nowMs - this.#lastAtMs) * SLEW_RATE, STEP_MS_MIN);
    this.#lastMs = this.#lastMs - estimateMs > SLEW_MS_MAX ? estimateMs : Math.max(estimateMs, slewedMs);
    this.#lastAtMs = nowMs;
    const sec = Math.floor(this.#lastMs / 1000);
    return { sec, nsec: Math.min(999_999_999, Math.floor((this.#lastMs - sec * 1000) * 1e6)) };
  }

  #wallMs(): number {
    const wall = this.#clock.wallTime();
    return wall.sec * 1000 + wall.nsec / 1e6;
  }
}
