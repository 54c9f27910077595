import { TransientError } from '../../../base/backoff.ts';
import { FsError } from '../../../base/errno.ts';
import type { ServerId } from '../../../base/ids.ts';
import type { ApplyOutcome, RowSource } from '../../../core/namespace/types.ts';
import type { RaftStatus, ServerAddress } from '../../../gen/ringfs/v1/admin.ts';
import type { MetaMember } from '../../../gen/ringfs/v1/meta.ts';
import type { KvStore } from '../../../ports/kv-store.ts';

/** This replica cannot take the request now. `leader` is the server that leads, if it is known. */
export class NotLeaderError extends TransientError {
  override readonly name = 'NotLeaderError';
  readonly leader: { readonly id: ServerId; readonly address: string } | undefined;
  constructor(leader: { readonly id: ServerId; readonly address: string } | undefined) {
    super('not the leader');
    this.leader = leader;
  }
}

/**
 * Nothing was proposed, because too many entries wait to be committed or applied. Try again soon.
 */
export class OverloadedError extends TransientError {
  override readonly name = 'OverloadedError';
}

/**
 * Leadership was lost while the proposal was in flight. It is unknown whether it will be applied.
 */
export class ProposalLostError extends TransientError {
  override readonly name = 'ProposalLostError';
}

/**
 * Whether an error is part of normal operation: leadership has moved, or the replica is overloaded.
 * The caller tries again later.
 */
export function isTransient(error: unknown): boolean {
  return error instanceof TransientError;
}

type NotLeader = { readonly $case: 'notLeader'; readonly value: ServerAddress };

/** Sends an operator's call on to the leader. The fields are empty if no leader is known. */
export function notLeader(leader: NotLeaderError['leader']): NotLeader {
  return { $case: 'notLeader', value: { id: leader?.id ?? '', address: leader?.address ?? '' } };
}

/** The reply to an operator's call. After a transient error, it names the leader. */
export async function leaderReply<Result>(
  replica: Pick<Replica, 'leader'> | undefined,
  answer: () => Promise<Result>,
): Promise<{ result: Result | NotLeader }> {
  try {
    return { result: await answer() };
  } catch (error) {
    if (!isTransient(error)) throw error;
    return { result: notLeader(replica?.leader()) };
  }
}

/** One applied command of the log. */
export interface Applied {
  readonly index: number;
  readonly term: number;
  readonly outcome: ApplyOutcome;
}

/** A session from which the leader has received nothing for `silentMs` milliseconds. */
export interface SilentSession {
  readonly session: number;
  readonly silentMs: number;
}

/** A Raft replica of the namespace, as the session service uses it. `raft/` implements it. */
export interface Replica {
  readonly id: ServerId;
  /**
   * Proposes a command. Resolves once it is applied and reads of `state` see it. Throws
   * NotLeaderError or OverloadedError if it was not proposed, and ProposalLostError if that is
   * unknown.
   */
  propose(command: Uint8Array): Promise<Applied>;
  /** `propose` for the commits of clients. Simulations plant mistakes in these alone. */
  proposeAndRead(command: Uint8Array): Promise<Applied>;
  /**
   * Resolves once this replica has applied all entries that were committed at the time of the call.
   * Reads of `state` are linearizable then. It uses the quorum lease if that is valid, and
   * otherwise a round of heartbeats. Throws NotLeaderError.
   */
  readBarrier(): Promise<void>;
  /** The rows of the state machine after the last applied batch. */
  readonly state: Pick<KvStore, 'get' | 'getMany' | 'scan'> & Pick<RowSource, 'decoded'>;
  /**
   * The listener is called synchronously once the outcomes of a batch are certain, before its
   * proposals resolve, and before any read of `state` sees it.
   */
  onApplied(listener: (batch: readonly Applied[]) => void): void;
  /**
   * The role is `leader` once this replica leads and has applied all entries of earlier terms. It
   * is `follower` when this replica stops leading.
   */
  onRoleChange(listener: (role: 'leader' | 'follower', term: number) => void): void;
  isLeader(): boolean;
  /** Whether a quorum has answered so recently that no other leader can exist. */
  leaseValid(): boolean;
  leader(): { readonly id: ServerId; readonly address: string } | undefined;
  members(): readonly MetaMember[];
  /** The highest cluster level that a member knows. Undefined if it has sent nothing yet. */
  levelMaxOf(id: string): number | undefined;
  /** A checksum of the entries from `first` to `last`. Undefined if the log lacks one of them. */
  logSum(first: number, last: number): number | undefined;
  /** At the leader: bytes by which the metadata may grow on the fullest disk. May be negative. */
  roomBytes(): number;
  /** The size of the rows on the disk of this replica. */
  stateBytes(): number;
  /** The last entry that reads of `state` see. */
  appliedIndex(): number;
  /**
   * Resolves once reads of `state` see the entry at `index`. Throws NotLeaderError if this replica
   * does not run.
   */
  waitApplied(index: number): Promise<void>;
  /**
   * At the leader: reports silent sessions to the followers, for the next leader. The report may
   * get lost.
   */
  shareSilentSessions(sessions: readonly SilentSession[]): void;
  /**
   * The latest report of `shareSilentSessions` by any leader. Empty if there is none, or if it is
   * too old.
   */
  knownSilentSessions(): readonly SilentSession[];
  status(): RaftStatus;
}

/** The peer belongs to another cluster or history than this metadata. Its errno is EXDEV. */
export class WrongClusterError extends FsError {
  constructor(detail: string) {
    super('EXDEV', detail);
  }
}
