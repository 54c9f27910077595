import { ERRNO } from '../../../base/errno.ts';
import { RESTING_PING_INTERVAL_MS } from '../../../base/limits.ts';
import { PATIENCE_MS_MAX, type Patience } from '../../../base/patience.ts';
import type { PeerReport } from '../../../gen/ringfs/v1/health.ts';
import type { ClientCounts, NotLeader, PingReply } from '../../../gen/ringfs/v1/meta.ts';
import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import { LEADER_SILENCE_MS, SESSION_PING_INTERVAL_MS } from '../../limits.ts';
import type { MetaConnection } from './leader-search.ts';

export interface PingHooks {
  onReply(reply: PingReply, sentMs: number, receivedMs: number): void;
  onNotLeader(hint: NotLeader): void;
  onSessionLost(): void;
  onSilent(): void;
  counts(): ClientCounts | undefined;
  peers(): PeerReport | undefined;
  /** Whether the client needs no lease now. */
  rests(): boolean;
}

/**
 * Sends pings, which keep the session alive. Detects a leader that died without closing its
 * connection.
 */
export class Pinger {
  readonly #timers: Timers;
  readonly #connection: MetaConnection;
  readonly #patience: Patience;
  readonly #hooks: PingHooks;
  /**
   * Pings without an answer, in the order of sending. `heardMs` is the time of sending, or of the
   * last progress.
   */
  readonly #unanswered = new Set<{ heardMs: number }>();
  #timer: TimerHandle | undefined;
  #lastTickMs: number;
  /** When the last ping was sent, if it was one of a rest. */
  #restedMs: number | undefined;
  #stopped = false;

  constructor(timers: Timers, connection: MetaConnection, patience: Patience, hooks: PingHooks) {
    this.#timers = timers;
    this.#connection = connection;
    this.#patience = patience;
    this.#hooks = hooks;
    this.#lastTickMs = timers.nowMs();
  }

  start(): void {
    this.#tick();
  }

  /** Ends a rest. The ping precedes the caller's request, so that is answered with a lease. */
  wake(): void {
    if (this.#restedMs !== undefined && !this.#stopped) this.#ping(this.#timers.nowMs(), false);
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #tick(): void {
    if (this.#stopped) return;
    const now = this.#timers.nowMs();
    // After a stall of this process, answers may have arrived that are not read yet. So silence is
    // judged at the next tick.
    const stalled = now - this.#lastTickMs > 2 * SESSION_PING_INTERVAL_MS;
    this.#lastTickMs = now;
    const [oldest] = this.#unanswered;
    const limitMs = this.#patience.limitMs(LEADER_SILENCE_MS);
    if (!stalled && oldest !== undefined && now - oldest.heardMs >= limitMs) {
      this.stop();
      this.#hooks.onSilent();
      return;
    }
    const rests = this.#hooks.rests();
    if (!rests || this.#restedMs === undefined || now - this.#restedMs >= RESTING_PING_INTERVAL_MS) {
      this.#ping(now, rests);
    }
    this.#timer = this.#timers.after(SESSION_PING_INTERVAL_MS, () => this.#tick());
  }

  #ping(sentMs: number, rests: boolean): void {
    this.#restedMs = rests ? sentMs : undefined;
    const ping = { heardMs: sentMs };
    const onProgress = (): void => {
      ping.heardMs = this.#timers.nowMs();
    };
    this.#unanswered.add(ping);
    this.#connection
      .call(
        {
          $case: 'ping',
          value: { counts: this.#hooks.counts(), peers: this.#hooks.peers(), resting: rests || undefined },
        },
        { silenceMs: 2 * PATIENCE_MS_MAX, onProgress },
      )
      .then(
        (reply) => {
          this.#unanswered.delete(ping);
          this.#patience.note(this.#timers.nowMs() - sentMs);
          if (this.#stopped) return;
          if (reply.$case === 'ping') this.#hooks.onReply(reply.value, sentMs, this.#timers.nowMs());
          else if (reply.$case === 'notLeader') this.#hooks.onNotLeader(reply.value);
          else if (reply.$case === 'error' && reply.value.errno === ERRNO.ESTALE) this.#hooks.onSessionLost();
        },
        () => {
          // The connection reports its own end. `#tick` detects a late answer.
        },
      );
  }
}
