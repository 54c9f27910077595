import type { Clock } from '../../../../ports/clock.ts';
import { SESSION_HELLO_MS, SESSION_SWEEP_INTERVAL_MS } from '../../limits.ts';
import type { SilentSession } from '../../replica/replica.ts';

interface Heard {
  lastContactMs: number;
}

/**
 * Measures the silence of sessions, for one term.
 *
 * The former leader may have reported how long a session was silent. The new leader continues from
 * there, and starts at 0 for all other sessions. In any case a session has SESSION_HELLO_MS left,
 * so a failover alone ends none.
 *
 * Time in which this process did not run does not count. Requests of that time may still wait in
 * the sockets.
 */
export class SilenceClock {
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** Silence of a session in milliseconds, at the beginning of this term. */
  readonly #silentBefore: ReadonlyMap<number, number>;
  #startMs: number;
  #lastSweepMs: number;

  constructor(clock: Pick<Clock, 'nowMs'>, reported: readonly SilentSession[]) {
    this.#clock = clock;
    this.#silentBefore = new Map(reported.map(({ session, silentMs }) => [session, silentMs]));
    this.#startMs = clock.nowMs();
    this.#lastSweepMs = this.#startMs;
  }

  /** The time of the last contact with a session that this leader has not heard. */
  firstContactMs(session: number): number {
    const silentMs = this.#silentBefore.get(session);
    return silentMs === undefined ? this.#clock.nowMs() : this.#startMs - silentMs;
  }

  hasBeenSilent({ lastContactMs }: Heard, leastMs: number): boolean {
    const runningMs = this.#clock.nowMs() - this.#ownPauseMs();
    const hadTime = runningMs - this.#startMs >= Math.min(leastMs, SESSION_HELLO_MS);
    return hadTime && runningMs - lastContactMs >= leastMs;
  }

  /** To be called every SESSION_SWEEP_INTERVAL_MS, with all sessions. */
  sweep(sessions: Iterable<Heard>): void {
    const pauseMs = this.#ownPauseMs();
    this.#lastSweepMs = this.#clock.nowMs();
    if (pauseMs === 0) return;
    this.#startMs += pauseMs;
    for (const session of sessions) session.lastContactMs += pauseMs;
  }

  /** The time since the last sweep in which this process did not run. */
  #ownPauseMs(): number {
    const lateMs = this.#clock.nowMs() - this.#lastSweepMs - SESSION_SWEEP_INTERVAL_MS;
    return lateMs < SESSION_SWEEP_INTERVAL_MS ? 0 : lateMs;
  }
}
