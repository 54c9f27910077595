import type { ServerId } from '../../base/ids.ts';
import type { RaftMessage, RaftMessageType } from '../../gen/ringfs/v1/raft.ts';
import { TERMS_PER_TICK_MAX } from './limits.ts';
import { RaftLog } from './log.ts';
import { createMessage } from './messages.ts';
import { ReadRequests } from './read-requests.ts';
import { Rounds } from './rounds.ts';
import { Tracker } from './tracker.ts';
import type { HardState, RaftConfig, RaftInitialState, RaftRole, ReadState } from './types.ts';

/**
 * The state of one replica's Raft core. The rules that change it are functions, with one file per
 * subject.
 */
export class RaftState {
  readonly id: ServerId;
  readonly config: RaftConfig;
  readonly log: RaftLog;
  readonly tracker: Tracker;
  readonly rounds = new Rounds();
  readonly reads: ReadRequests;

  term: number;
  votedFor: ServerId | undefined;
  /** Messages may raise `term` up to this value before the next tick. */
  termCeiling: number;
  role: RaftRole = 'follower';
  leader: ServerId | undefined = undefined;
  /** The hard state that the driver last reported as persisted. */
  persisted: HardState;

  /** Ticks since the process started. */
  ticks = 0;
  /** Ticks since the election timer was reset. The timer fires at `electionTimeout`. */
  electionElapsed = 0;
  electionTimeout: number;
  heartbeatElapsed = 0;
  /** Ticks since the last contact with a leader of any term; see inLease. */
  contactElapsed: number;
  /** Follower: the latest heartbeat round seen in this term. */
  seenRound = 0;
  /** This node votes only for logs that reach this entry; see lost-entries.ts. */
  voteFloor = { index: 0, term: 0 };
  /** The leader of `term` had an acknowledgement of entries that this log lacked. */
  lost: { readonly acknowledged: number; readonly lastIndex: number; readonly term: number } | undefined =
    undefined;

  /** Candidate: the leader has asked for this election. Then voters ignore their lease. */
  forced = false;

  /** Leader: no configuration change may be proposed before this index is applied. */
  pendingConfIndex = 0;
  /** Leader: bytes of the entries that are not committed. */
  uncommittedBytes = 0;
  /** Leader: the target of a leadership transfer. Proposals are refused meanwhile. */
  transferee: ServerId | undefined = undefined;
  transferElapsed = 0;
  /**
   * Leader: members that were sent TIMEOUT_NOW, with the heartbeat round and the last index at that
   * time. The leader's lease is void while one of them may still win, because voters ignore their
   * own lease for such a candidate. These members get no entries; see transfer.ts.
   */
  readonly timeoutNowSent = new Map<ServerId, { readonly round: number; readonly index: number }>();

  /** Messages for the next Ready. */
  outbox: RaftMessage[] = [];
  readStates: ReadState[] = [];
  /** Leader: an append message may be due for some peer. */
  appendsDue = false;
  /** Leader: followers need the commit index without waiting for the next append or heartbeat. */
  commitIndexDue = false;

  constructor(config: RaftConfig, initial: RaftInitialState) {
    this.id = config.id;
    this.config = config;
    this.log = new RaftLog({
      index: initial.snapshot.index,
      term: initial.snapshot.term,
      entries: initial.entries,
      commit: initial.hardState.commit,
      applied: initial.applied,
    });
    const inflightBytesMax = config.inflightBytesMax ?? config.inflightMax * config.appendBytesMax;
    this.tracker = new Tracker(config.id, config.inflightMax, inflightBytesMax);
    this.tracker.configure(initial.confState, this.log.lastIndex + 1, 0);
    this.term = initial.hardState.term;
    this.termCeiling = this.term + TERMS_PER_TICK_MAX;
    this.votedFor = initial.hardState.votedFor;
    this.persisted = initial.hardState;
    this.voteFloor = initial.voteFloor ?? this.voteFloor;
    this.reads = new ReadRequests(config.random);
    this.electionTimeout = this.drawElectionTimeout();
    // The process before a restart may have answered a leader, and that leader counts on the lease.
    // A new replica has promised nothing.
    this.contactElapsed = this.term > 0 ? 0 : config.electionTicks;
  }

  /**
   * A voter ignores candidates for an election timeout after the last contact with a leader
   * (thesis, 4.2.3). So no other node can be elected while a quorum has answered the leader
   * recently. The promise outlives a change of term and a restart.
   */
  get inLease(): boolean {
    return this.role === 'leader' || this.contactElapsed < this.config.electionTicks;
  }

  /**
   * True once an entry of the current term is committed. Before that, an earlier leader may have
   * committed entries that this node does not know to be committed (thesis, 6.4).
   */
  get committedInTerm(): boolean {
    return this.log.term(this.log.commit) === this.term;
  }

  drawElectionTimeout(): number {
    return this.config.electionTicks + this.config.random.below(this.config.electionTicks);
  }

  /** Adds a message of the current term to the outbox. The caller fills in its other fields. */
  send(type: RaftMessageType, to: ServerId): RaftMessage {
    const message = createMessage(type, this.id, to, this.term);
    this.outbox.push(message);
    return message;
  }

  /** To be called for each message of the leader of the current term. */
  noteLeaderContact(): void {
    this.contactElapsed = 0;
    this.electionElapsed = 0;
  }
}
