import type { ServerId } from '../../base/ids.ts';
import type { Random } from '../../base/random.ts';
import type { RaftConfState, RaftEntry, RaftMessage, RaftSnapshotMeta } from '../../gen/ringfs/v1/raft.ts';

/**
 * The contract of the Raft core: a pure, synchronous state machine without clock, I/O or randomness
 * of its own.
 *
 * The driver calls `tick`, `step` and `propose`. While `hasReady()` is true, the driver takes one
 * `Ready` and does these steps in order:
 *
 * 1. Persist the hard state and the entries.
 * 2. Send the messages.
 * 3. Apply the committed entries.
 * 4. Call `advance(ready)`.
 */

export type RaftRole = 'leader' | 'follower' | 'candidate' | 'pre-candidate';

export interface RaftConfig {
  readonly id: ServerId;
  /** A follower without a leader waits for a random time in [electionTicks, 2 * electionTicks). */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly appendBytesMax: number;
  readonly inflightMax: number;
  /** Bytes of entries in flight to one follower. Default: inflightMax * appendBytesMax. */
  readonly inflightBytesMax?: number;
  readonly uncommittedBytesMax: number;
  /**
   * Must be seeded differently at each start of the process. Forwarded reads are numbered from a
   * random point. So a late answer to the process before the restart matches no read of this one.
   */
  readonly random: Random;
}

export interface HardState {
  readonly term: number;
  readonly votedFor: ServerId | undefined;
  readonly commit: number;
}

/** The state from which a replica restarts. The core keeps the uncompacted log in memory. */
export interface RaftInitialState {
  readonly hardState: HardState;
  /** The last compacted entry. Index 0 and term 0 if nothing was compacted. */
  readonly snapshot: RaftSnapshotMeta;
  /** Entries from snapshot.index + 1 on, without gaps. */
  readonly entries: readonly RaftEntry[];
  /** Index of the last entry that the state machine has applied; at least snapshot.index. */
  readonly applied: number;
  /** Configuration as of `applied`. */
  readonly confState: RaftConfState;
  /** A committed entry. The replica votes only for logs that reach it; see lost-entries.ts. */
  readonly voteFloor?: { readonly index: number; readonly term: number } | undefined;
}

export interface ReadState {
  /** The number that was passed to readIndex(). */
  readonly context: number;
  /**
   * The read is linearizable once this index is applied. Undefined: the read was refused, or its
   * leader is gone. Ask again.
   */
  readonly index: number | undefined;
}

/** Work for the driver. The order is in the contract above. */
export interface Ready {
  readonly hardState: HardState | undefined;
  /**
   * To be appended to the stored log. They replace all stored entries from their first index on.
   */
  readonly entries: readonly RaftEntry[];
  /** True: hardState and entries must be on disk (fsync) before the messages are sent. */
  readonly mustSync: boolean;
  /**
   * To be sent after persisting, except those for which mayPrecedePersistence (messages.ts) is
   * true. A SNAPSHOT message asks the driver to stream a snapshot to `to`. That snapshot must be of
   * index message.snapshot.index or later. The driver reports the outcome with reportSnapshot.
   */
  readonly messages: readonly RaftMessage[];
  readonly committedEntries: readonly RaftEntry[];
  readonly readStates: readonly ReadState[];
  /** Set if the leader or the role has changed since the last Ready. */
  readonly softState: { readonly leader: ServerId | undefined; readonly role: RaftRole } | undefined;
}

export type ProposeResult =
  | { readonly ok: true; readonly index: number; readonly term: number }
  | { readonly ok: false; readonly reason: 'not-leader' | 'overloaded' | 'transferring' };

/**
 * `conf-change-pending`: an earlier change is not applied yet; try again. `conf-change-invalid`:
 * the present configuration does not allow the change.
 */
export type ProposeConfChangeResult =
  | ProposeResult
  | { readonly ok: false; readonly reason: 'conf-change-pending' | 'conf-change-invalid' };

export interface PeerProgress {
  readonly id: ServerId;
  readonly match: number;
  readonly next: number;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly recentActive: boolean;
  readonly learner: boolean;
  /** The highest index that the peer had acknowledged and then lost. 0: it has lost nothing. */
  readonly lostMatch: number;
}

/** This replica has lost entries, as when it starts from an older copy of its disk. */
export interface LostEntries {
  /** The last index that it had acknowledged. */
  readonly acknowledged: number;
  /** The end of its log when it found the loss. */
  readonly lastIndex: number;
  /** It has caught up since. */
  readonly regained: boolean;
}

export interface RaftCoreStatus {
  readonly id: ServerId;
  readonly role: RaftRole;
  readonly term: number;
  readonly leader: ServerId | undefined;
  readonly commit: number;
  readonly applied: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly confState: RaftConfState;
  readonly progress: readonly PeerProgress[];
  readonly lost?: LostEntries | undefined;
}

export interface RaftCore {
  tick(): void;
  /**
   * Handles a message of another replica. Messages that no correct replica sends are dropped; they
   * never make it throw.
   */
  step(message: RaftMessage): void;
  propose(data: Uint8Array): ProposeResult;
  /** `data` is an encoded ConfChange. Only one change can be pending at a time. */
  proposeConfChange(data: Uint8Array): ProposeConfChangeResult;
  /**
   * To be called for each CONF_CHANGE entry that is applied. Returns the new configuration, which
   * must be persisted with the state.
   */
  applyConfChange(data: Uint8Array): RaftConfState;
  /**
   * Asks for an index at which a read is linearizable (ReadIndex). A later Ready answers in
   * `readStates`. A follower forwards the request to its leader.
   */
  readIndex(context: number): void;
  /**
   * True if this node leads, no other leader can exist, and the commit index is current. The lease
   * counts ticks, and ticks stop while the process is stalled. So the driver must check real time
   * as well.
   */
  leaseValid(): boolean;
  campaign(): void;
  transferLeadership(to: ServerId): void;
  reportUnreachable(id: ServerId): void;
  reportSnapshot(id: ServerId, ok: boolean): void;
  /** The member begins again with an empty log, so its acknowledgements count no longer. */
  reportEmptied(id: ServerId): void;
  /**
   * Whether restoreSnapshot(meta) would return true. To be asked before the state machine is
   * replaced. No message may be stepped in between.
   */
  wantsSnapshot(meta: RaftSnapshotMeta): boolean;
  /**
   * Restarts the log after an installed snapshot, which has replaced the state machine. Before the
   * next Ready's messages are sent, the driver must replace its whole stored log by (meta.index,
   * meta.term). Returns false for a stale snapshot, which must be ignored. Must not be called
   * between ready() and advance(): the entries of that Ready would be stored into the new log.
   */
  restoreSnapshot(meta: RaftSnapshotMeta): boolean;
  /**
   * To be called after the stored log was compacted up to and including `index`. That entry must
   * have been applied.
   */
  compact(index: number): void;
  hasReady(): boolean;
  ready(): Ready;
  /**
   * Takes heartbeats and their answers out of the next Ready. They may be sent at once, also while
   * a Ready is being persisted. Returns none while the term or the vote is not persisted.
   */
  takeHeartbeats(): RaftMessage[];
  advance(ready: Ready): void;
  status(): RaftCoreStatus;
  /** Bytes of the uncompacted entries, with an allowance for the overhead of each. */
  logBytes(): number;
  /** The term of an entry in memory, or of the last compacted one. Undefined for all others. */
  term(index: number): number | undefined;
  /**
   * Describes a snapshot of the state machine at `index`. That entry must be in the log, or be the
   * last compacted one.
   */
  snapshotMetaAt(index: number, confState: RaftConfState): RaftSnapshotMeta;
}
