import { type RaftMessage, RaftMessageType } from '../../../gen/ringfs/v1/raft.ts';
import type { Timers } from '../../../ports/clock.ts';
import { SESSION_SILENCE_TOLD_AGE_MS_MAX } from '../limits.ts';
import type { SilentSession } from '../replica/replica.ts';

/**
 * The sessions from which the leader has not heard for a while. The leader sends them with its
 * heartbeats, so that the next leader does not start counting at zero. They are kept only in
 * memory. If the report is lost, sessions merely expire later.
 */
export class SilenceReport {
  readonly #timers: Timers;
  #sessions: readonly SilentSession[] = [];
  #atMs = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Sets the report. Called at the leader. */
  set(sessions: readonly SilentSession[]): void {
    this.#sessions = sessions;
    this.#atMs = this.#timers.nowMs();
  }

  /** Adds the report to the heartbeats among `messages`. Called at the leader. */
  outgoing(messages: readonly RaftMessage[]): readonly RaftMessage[] {
    if (this.#sessions.length === 0) return messages;
    const silence = { sessions: [...this.#sessions] };
    return messages.map((m) => (m.type === RaftMessageType.HEARTBEAT ? { ...m, silence } : m));
  }

  /**
   * Stores the report of a leader of this term or a later one. A heartbeat without a report means
   * that no session is silent.
   */
  onReceive({ type, silence }: RaftMessage): void {
    if (type === RaftMessageType.HEARTBEAT) this.set(silence?.sessions ?? []);
  }

  /**
   * The last report, from this leader or another one, with the time that has passed since. Empty if
   * it is too old.
   */
  latest(): readonly SilentSession[] {
    const ageMs = this.#timers.nowMs() - this.#atMs;
    if (ageMs > SESSION_SILENCE_TOLD_AGE_MS_MAX) return [];
    return this.#sessions.map(({ session, silentMs }) => ({ session, silentMs: silentMs + ageMs }));
  }
}
