import type { ServerId } from '../../../base/ids.ts';
import type { RaftConfState, RaftMessage } from '../../../gen/ringfs/v1/raft.ts';
import { RaftMessageType } from '../../../gen/ringfs/v1/raft.ts';
import { RAFT_ELECTION_TICKS, RAFT_TICK_MS } from '../limits.ts';

/**
 * Validity of the lease after the sending of a heartbeat that was answered. No other leader can
 * exist in this time, because a follower grants no vote within RAFT_ELECTION_TICKS of hearing its
 * leader. Two ticks are subtracted: the first tick of the follower may come at once, and timers may
 * be early.
 */
export const LEASE_MS = (RAFT_ELECTION_TICKS - 2) * RAFT_TICK_MS;

/** Number of heartbeat rounds whose sending time is remembered. */
const ROUNDS_MAX = 256;

/**
 * The leader's lease in real time, counted from the sending of heartbeats. The lease of the core is
 * not enough. It counts ticks from the arrival of the answers, and ticks stop while the event loop
 * stalls.
 */
export class LeaseClock {
  readonly #self: ServerId;
  readonly #sentAtMs = new Map<number, number>();
  /** For each peer: the sending time of the latest heartbeat that it answered. */
  readonly #ackedMs = new Map<string, number>();
  #term = 0;

  constructor(self: ServerId) {
    this.#self = self;
  }

  onSend(messages: readonly RaftMessage[], nowMs: number): void {
    for (const message of messages) {
      if (message.type !== RaftMessageType.HEARTBEAT || message.context === 0) continue;
      this.#enter(message.term);
      // A round counts from its first message.
      if (this.#sentAtMs.has(message.context)) continue;
      this.#sentAtMs.set(message.context, nowMs);
      if (this.#sentAtMs.size > ROUNDS_MAX) {
        for (const oldest of this.#sentAtMs.keys()) {
          this.#sentAtMs.delete(oldest);
          break;
        }
      }
    }
  }

  onReceive(message: RaftMessage): void {
    if (message.type !== RaftMessageType.HEARTBEAT_RESPONSE || message.term !== this.#term) return;
    const sentAtMs = this.#sentAtMs.get(message.context);
    if (sentAtMs === undefined) return;
    const known = this.#ackedMs.get(message.from) ?? Number.NEGATIVE_INFINITY;
    if (sentAtMs > known) this.#ackedMs.set(message.from, sentAtMs);
  }

  /**
   * Whether a quorum of each voter set has answered heartbeats that were sent in `term` less than
   * LEASE_MS ago. The answers of `without` do not count.
   */
  valid(term: number, confState: RaftConfState, nowMs: number, without?: string): boolean {
    const quorum = (voters: readonly string[]): boolean => {
      if (voters.length === 0) return true;
      let fresh = 0;
      for (const id of voters) {
        if (id === this.#self || (id !== without && this.#fresh(id, term, nowMs))) fresh++;
      }
      return fresh > voters.length / 2;
    };
    return quorum(confState.voters) && quorum(confState.votersOutgoing);
  }

  #fresh(id: string, term: number, nowMs: number): boolean {
    const ackedMs = this.#ackedMs.get(id);
    return term === this.#term && ackedMs !== undefined && nowMs - ackedMs < LEASE_MS;
  }

  #enter(term: number): void {
    if (term === this.#term) return;
    this.#term = term;
    this.#sentAtMs.clear();
    this.#ackedMs.clear();
  }
}
