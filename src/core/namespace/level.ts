import type { ReadableVersions } from '../../base/format-version.ts';
import type { Command, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { ClusterRow } from '../../gen/ringfs/v1/rows.ts';
import { EXTENTS_PER_CHUNK_MAX, EXTENTS_PER_LONG_CHUNK_MAX } from './limits.ts';

/**
 * The cluster level says which commands, fields and rows may be written. All replicas know the
 * level of their cluster, so they compute the same rows whatever their versions are.
 * docs/internals/identity.md has the rules.
 */
export const LEVEL = {
  /** RingFS 0.1.0. */
  base: 1,
  /** RingFS 0.2.0: a random identity, epochs, the brake of garbage collection, and snapshots. */
  epochs: 2,
  /** RingFS 0.2.0 too: history, its journal, usage and quotas. */
  history: 3,
  /** RingFS 0.2.0 too: buckets and erasure codes. */
  tiers: 4,
  /** The same level: standbys. */
  mirror: 4,
  /** After RingFS 0.2.0: the settings of a path pass to a restored directory. */
  safetyNets: 5,
  /** RingFS 0.4.0: the configuration shuts out the former stores of a readmitted member. */
  readmission: 6,
  /** The same level: block nodes pad large records to whole pages. */
  paddedRecords: 6,
  /** The same level: a chunk row may have three times as many extents. */
  longRows: 6,
  /** The same level: the cluster remembers its last backups. */
  lastBackups: 6,
  /** The same level: invitations, and a cluster that chooses its voters. */
  invitations: 6,
  /** The same level: a default quota for all users. */
  defaultQuota: 6,
  /** The same level: several credentials of a client, links, and logins in the journal. */
  people: 6,
  /** RingFS 0.5.0: reads move the access time. */
  accessTimes: 7,
  /** The same level: fallocate(2) reserves room. */
  reservations: 7,
  /** The same level: a client has groups or a squashed root, and the leader checks permissions. */
  permissions: 7,
  /** The same level: one operation replaces all content of a file. */
  wholeContent: 7,
  /** The same level: the commit that makes a file can write its content record. */
  boundRecords: 7,
  /** The same level: an invitation wraps its content key, and drops it when it closes. */
  wrappedKeys: 7,
  /** The same level: an encrypted cluster keeps small files inline and in packs. */
  sealedPieces: 7,
  /** The same level: the leader leases the names of snapshots. */
  leasedNames: 7,
  /** The same level: each directory has the index of the last change below it. */
  changeMarks: 7,
  /** The same level: the clients are spread over many rows, so a cluster can have more of them. */
  shelves: 7,
  /** The same level: a command that deletes orphans is limited in extents too. */
  reapedExtents: 7,
  /** The same level: the cluster keeps the settings of its alerts, backups and gateway. */
  settings: 7,
  /** The same level: a schedule of snapshots has a time of day. */
  scheduleStarts: 7,
  /** The same level: a cluster can begin as the restore of a backup. */
  restores: 7,
  /** The same level: a credential names the cluster key that has made it. */
  keyIssuers: 7,
  /** The same level: a token names the credential that has made it, and ends with that one. */
  tokenMakers: 7,
  /** The same level: a link follows its file through a save. */
  followingLinks: 7,
  /** The same level: people log in by LDAP or OpenID Connect. */
  logins: 7,
} as const;

/** The highest level that this program knows. */
export const LEVEL_MAX: number = LEVEL.accessTimes;

/** The level of the last release. Each peer must know it, and a leader raises its cluster to it. */
export const LEVEL_MIN: number = LEVEL.readmission;

/**
 * Why `peer` may not talk to this release, if it knows the levels up to `levelMax`. Undefined if it
 * may. Only a peer of RingFS 0.1.0 tells no level.
 */
export function releaseRefusal(peer: string, levelMax: number = LEVEL.base): string | undefined {
  if (levelMax >= LEVEL_MIN) return undefined;
  return `${peer} runs a RingFS before 0.4.0, which cannot work with this release: upgrade it to 0.4.0 or later`;
}

/**
 * The level is stored as the format version of the rows. So a release that knows nothing of levels
 * refuses rows of a higher one.
 */
export const rowsVersionOf = (level: number): number => level + 1;

export const levelOf = (cluster: Pick<ClusterRow, 'formatVersion'> | undefined): number =>
  cluster === undefined ? LEVEL.base : cluster.formatVersion - 1;

/** The level that a client has last seen. */
export const knownLevel = (stamp: { readonly level: number } | undefined): number =>
  stamp?.level ?? LEVEL.base;

/** Whether the cluster may have sealed pieces at `level`. */
export const hasPieces = (cluster: ClusterRow | undefined, level = levelOf(cluster)): boolean =>
  (cluster?.contentKey ?? '') !== '' && level >= LEVEL.sealedPieces;

/** Any other client would take the bytes of a sealed piece for content, and may write them back. */
export const knowsPieces = ({ levelMax = LEVEL.base }: { readonly levelMax?: number | undefined }): boolean =>
  levelMax >= LEVEL.sealedPieces;

export const NAMESPACE_VERSIONS: ReadableVersions = {
  oldest: rowsVersionOf(LEVEL.base),
  newest: rowsVersionOf(LEVEL_MAX),
};

export const extentsPerChunkMax = (level: number): number =>
  level >= LEVEL.longRows ? EXTENTS_PER_LONG_CHUNK_MAX : EXTENTS_PER_CHUNK_MAX;

// A leader of the last release may still serve below LEVEL_MIN. Its block nodes and mounts of this
// release then follow these rules.

/** All block nodes must place a block alike. */
export const balancesDomains = (level: number = LEVEL.base): boolean => level >= LEVEL.tiers;
/** Files have homes. So a mount may ask for a whole tree, and move files between delegations. */
export const delegatesTrees = (level: number): boolean => level >= LEVEL.epochs;

type CommandCase = NonNullable<Command['body']>['$case'];

/** The level that a cluster must have before a command takes effect. */
export const COMMAND_LEVEL: Readonly<Record<CommandCase, number>> = {
  commit: LEVEL.base,
  batch: LEVEL.base,
  delegate: LEVEL.base,
  revokeDelegations: LEVEL.base,
  openSession: LEVEL.base,
  expireSessions: LEVEL.base,
  reapOrphans: LEVEL.base,
  registerBlockNode: LEVEL.base,
  setBlockNodeMode: LEVEL.base,
  condemnBlocks: LEVEL.base,
  markBlocks: LEVEL.base,
  dropBlocks: LEVEL.base,
  repack: LEVEL.base,
  checkState: LEVEL.base,
  stateVerdict: LEVEL.base,
  setClient: LEVEL.base,
  removeClient: LEVEL.base,
  // These three set the level themselves.
  initCluster: LEVEL.base,
  raiseLevel: LEVEL.base,
  beginEpoch: LEVEL.base,
  setGarbageHold: LEVEL.epochs,
  createSnapshot: LEVEL.epochs,
  deleteSnapshot: LEVEL.epochs,
  setSchedule: LEVEL.epochs,
  removeSchedule: LEVEL.epochs,
  forget: LEVEL.epochs,
  rollUp: LEVEL.history,
  countInodes: LEVEL.history,
  setQuota: LEVEL.history,
  tick: LEVEL.history,
  dropMoments: LEVEL.history,
  setRetention: LEVEL.history,
  removeRetention: LEVEL.history,
  notePurge: LEVEL.history,
  movePack: LEVEL.history,
  dropJournal: LEVEL.history,
  setTier: LEVEL.tiers,
  removeTier: LEVEL.tiers,
  tickTiers: LEVEL.tiers,
  changeForms: LEVEL.tiers,
  forgetForms: LEVEL.tiers,
  setMilestone: LEVEL.safetyNets,
  noteBackup: LEVEL.lastBackups,
  changeMirror: LEVEL.mirror,
  moveSetting: LEVEL.safetyNets,
  noteRestored: LEVEL.safetyNets,
  changeInvitations: LEVEL.invitations,
  changeCredentials: LEVEL.people,
  changeLinks: LEVEL.people,
  setVotersGoal: LEVEL.invitations,
  noteReads: LEVEL.accessTimes,
  changeRights: LEVEL.permissions,
  changeSetting: LEVEL.settings,
  advanceRestore: LEVEL.restores,
  changeLogin: LEVEL.logins,
};

/** The same for the operations of a commit or a batch. */
export const OPERATION_LEVEL: Readonly<Record<NonNullable<Op['body']>['$case'], number>> = {
  makeNode: LEVEL.base,
  link: LEVEL.base,
  unlink: LEVEL.base,
  removeDir: LEVEL.base,
  rename: LEVEL.base,
  setAttr: LEVEL.base,
  writeExtents: LEVEL.base,
  appendExtents: LEVEL.base,
  fallocate: LEVEL.base,
  copyRange: LEVEL.base,
  setXattr: LEVEL.base,
  removeXattr: LEVEL.base,
  setLock: LEVEL.base,
  cancelLock: LEVEL.base,
};

/**
 * What a program that knows the levels up to `levelMax` lacks to apply `command`. Undefined if it
 * can apply it. Other replicas may apply the command, so this one must not pass over it.
 */
export function unknownIn({ body }: Command, levelMax: number): string | undefined {
  if (body === undefined) return 'a command';
  const level = levelNeededBy(body);
  return level > levelMax ? `cluster level ${level}` : undefined;
}

function levelNeededBy(body: NonNullable<Command['body']>): number {
  if (body.$case === 'initCluster') return levelOf(body.value);
  if (body.$case === 'raiseLevel') return body.value.level;
  if (body.$case === 'beginEpoch') return LEVEL.epochs;
  return COMMAND_LEVEL[body.$case];
}
