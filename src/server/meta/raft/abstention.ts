import { type RaftMessage, RaftMessageType } from '../../../gen/ringfs/v1/raft.ts';
import { RAFT_ELECTION_TICKS } from '../limits.ts';

/** The others need up to two election timeouts to begin, and may split their votes once. */
const HEAD_START_TICKS = 4 * RAFT_ELECTION_TICKS;

/**
 * Gives the other voters a head start in elections, while this server has a fault. It only drops
 * requests for pre-votes, and lost messages are always safe. The head start ends, because this
 * server may be the only one that can win.
 */
export class Abstention {
  abstains = false;
  #leaderlessTicks = 0;

  tick(knowsLeader: boolean): void {
    this.#leaderlessTicks = knowsLeader ? 0 : this.#leaderlessTicks + 1;
  }

  outgoing(messages: readonly RaftMessage[]): readonly RaftMessage[] {
    if (!this.abstains || this.#leaderlessTicks >= HEAD_START_TICKS) return messages;
    return messages.filter(({ type }) => type !== RaftMessageType.PRE_VOTE);
  }
}
