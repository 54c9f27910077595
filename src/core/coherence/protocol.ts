/**
 * The leader's side of the coherence protocol, as three tables. docs/internals/coherence.md has the
 * proofs, and `server/meta/leader/coherence` carries the effects out.
 *
 * - DELEGATION: which session holds an inode.
 * - ACCESS: whether that session may change a directory now, or other sessions may cache it.
 * - FILES: whether other sessions keep their leases on the older files of that directory.
 *
 * The tables are separate because their subjects differ. One delegation includes many directories,
 * each with its own access. Access ends with the holder's stream, and shared files outlast it.
 *
 * The first state of each table needs no record. A record that has returned to it is never used
 * again. So a late event reaches the old record, is ignored there, and cannot affect a successor.
 */
import { IGNORED, type Table } from './table.ts';

export type DelegationState =
  | 'Free' // The inode has no delegation of its own.
  | 'Proposed' // A grant is being checked, or is on its way through the log.
  | 'Granting' // The row exists. The holder is told when other sessions have lost their leases.
  | 'Held' // The holder may use the delegation, as far as ACCESS and FILES allow.
  | 'HandingOver' // The delegation is recalled for a planned successor. That is no contention.
  | 'Recalling' // The delegation is recalled, because it is in the way of a request.
  | 'Revoking'; // The holder has lost its stream. A command deletes the row after the lease time.

export type DelegationEvent =
  | 'propose' // The admission of a grant begins.
  | 'withdraw' // The proposal is over. If it has not led to a grant yet, it never will.
  | 'grant' // A log entry has written the row.
  | 'inherit' // The row of a former leader's grant was read.
  | 'leasesRecalled' // No other session uses a lease from before the grant.
  | 'handOver' // A time slice or a traversal of another session wants the inode.
  | 'recall' // A request needs the inode.
  | 'timeout' // The holder is silent, or has not returned the delegation in time.
  | 'revokeFailed' // The revocation has not entered the log.
  | 'end'; // A log entry has deleted the row: a return, a revocation or the end of the session.

export type DelegationEffect =
  | 'sendGrant'
  | 'sendRecall'
  | 'wakeGrantee' // Ends the wait for the outcome of the grant.
  | 'watchHolder' // Leads to `timeout`, unless the delegation ends before.
  | 'reportContention'
  | 'revoke' // Closes the holder's stream, waits for the lease time, and proposes the revocation.
  | 'release'; // Ends the waits for the recall, and repeats the reads that may lack the last batch.

/** The grant's own events come too late. A holder must not begin to use a recalled delegation. */
const GRANT_IS_OVER = { withdraw: IGNORED, leasesRecalled: IGNORED } as const;

export const DELEGATION: Table<DelegationState, DelegationEvent, DelegationEffect> = {
  // A recall concerns only inodes with a row, so it never reaches the first two states.
  Free: {
    propose: ['Proposed'],
    // A commit delegates its new files without a proposal.
    grant: ['Granting'],
    inherit: ['Held'],
    revokeFailed: IGNORED,
    ...GRANT_IS_OVER,
  },
  Proposed: {
    grant: ['Granting'],
    withdraw: ['Free', 'wakeGrantee'],
  },
  Granting: {
    leasesRecalled: ['Held', 'sendGrant', 'wakeGrantee'],
    handOver: ['HandingOver', 'sendRecall', 'watchHolder', 'wakeGrantee'],
    recall: ['Recalling', 'sendRecall', 'watchHolder', 'reportContention', 'wakeGrantee'],
    end: ['Free', 'release', 'wakeGrantee'],
    withdraw: IGNORED,
  },
  Held: {
    handOver: ['HandingOver', 'sendRecall', 'watchHolder'],
    recall: ['Recalling', 'sendRecall', 'watchHolder', 'reportContention'],
    end: ['Free', 'release'],
    withdraw: IGNORED,
  },
  HandingOver: {
    recall: ['Recalling', 'reportContention'],
    timeout: ['Revoking', 'revoke'],
    end: ['Free', 'release'],
    handOver: IGNORED,
    ...GRANT_IS_OVER,
  },
  Recalling: {
    timeout: ['Revoking', 'revoke'],
    end: ['Free', 'release'],
    handOver: IGNORED,
    recall: IGNORED,
    ...GRANT_IS_OVER,
  },
  Revoking: {
    revokeFailed: ['Recalling', 'watchHolder'],
    end: ['Free', 'release'],
    handOver: IGNORED,
    recall: IGNORED,
    ...GRANT_IS_OVER,
  },
};

/** Whether the state machine has a row for the delegation. */
export const hasRow = (state: DelegationState): boolean => state !== 'Free' && state !== 'Proposed';

export const isRecalled = (state: State): boolean =>
  state === 'HandingOver' || state === 'Recalling' || state === 'Revoking';

export type AccessState =
  | 'Exclusive' // The holder may write behind. No other session has a lease.
  | 'Downgrading' // A flush callback is under way. The cluster may lack changes of the holder.
  | 'Shared' // The cluster has all changes. Only this state gives leases to other sessions.
  | 'Upgrading'; // The leases are being recalled. The holder waits.

export type AccessEvent =
  | 'downgrade' // A read of another session needs the directory.
  | 'flushed' // The holder has answered a flush callback that names the directory.
  | 'takeOffer' // A read uses a directory that the holder has offered without being asked.
  | 'upgrade' // The holder shall write behind again.
  | 'leasesRecalled' // No other session uses a lease from before the upgrade.
  | 'end'; // The last delegation that may include the directory has ended.

export type AccessEffect =
  | 'awaitFlush' // The read sends a flush callback, or waits for one that is under way.
  | 'noteFlush' // Rows that are read after this flush may be leased.
  | 'recallLeases';

/** A holder has one upgrade at a time. It cancels the offer, and downgrades wait for it. */
export const ACCESS: Table<AccessState, AccessEvent, AccessEffect> = {
  Exclusive: {
    downgrade: ['Downgrading', 'awaitFlush'],
    takeOffer: ['Shared', 'noteFlush'],
    flushed: IGNORED,
  },
  Downgrading: {
    downgrade: ['Downgrading', 'awaitFlush'],
    flushed: ['Shared', 'noteFlush'],
    takeOffer: ['Shared', 'noteFlush'],
    upgrade: ['Upgrading', 'recallLeases'],
    end: ['Exclusive'],
  },
  Shared: {
    upgrade: ['Upgrading', 'recallLeases'],
    // The leases stay. The next grant recalls them.
    end: ['Exclusive'],
    downgrade: IGNORED,
    flushed: IGNORED,
    takeOffer: IGNORED,
  },
  Upgrading: {
    leasesRecalled: ['Exclusive'],
    flushed: IGNORED,
    end: IGNORED,
  },
};

export type FilesState =
  | 'FilesExclusive' // The files have the access of their directory.
  | 'FilesShared' // Other sessions keep their leases. The holder upgrades older files one by one.
  | 'FilesUpgrading'; // The leases on all files are being recalled. The holder is not told yet.

export type FilesEvent =
  | 'keep' // A grant or an upgrade of the directory leaves the files shared.
  | 'upgrade' // The holder shall have all files.
  | 'leasesRecalled' // No other session uses a lease from before the last `upgrade`.
  | 'end'; // The last delegation that may include the directory has ended.

export type FilesEffect = 'recallNamedFiles' | 'recallAllFiles';

/** Grants and the upgrades of two streams overlap, so `keep` and `upgrade` come in any state. */
export const FILES: Table<FilesState, FilesEvent, FilesEffect> = {
  FilesExclusive: {
    keep: ['FilesShared', 'recallNamedFiles'],
    upgrade: ['FilesExclusive', 'recallAllFiles'],
    leasesRecalled: IGNORED,
  },
  FilesShared: {
    keep: ['FilesShared', 'recallNamedFiles'],
    upgrade: ['FilesUpgrading', 'recallAllFiles'],
    end: ['FilesExclusive'],
    leasesRecalled: IGNORED,
  },
  FilesUpgrading: {
    keep: ['FilesShared', 'recallNamedFiles'],
    upgrade: ['FilesUpgrading', 'recallAllFiles'],
    leasesRecalled: ['FilesExclusive'],
    end: ['FilesExclusive'],
  },
};

type State = DelegationState | AccessState | FilesState;

/** A change of state in one of the tables. */
export interface Transition {
  readonly session: number;
  readonly ino: number;
  /** Only DELEGATION sets it, and only for the grants of this leader. */
  readonly isFile?: boolean;
  readonly from: State;
  readonly to: State;
}
