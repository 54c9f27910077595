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
