import { EMPTY_BYTES } from '../../base/bytes.ts';
import { versionRefusal } from '../../base/format-version.ts';
import { ROOT_INO } from '../../base/ids.ts';
import { S_IFDIR } from '../../base/posix.ts';
import type {
  Attr,
  BeginEpoch,
  InitCluster,
  RaiseLevel,
  SetGarbageHold,
  SetVotersGoal,
  Time,
} from '../../gen/ringfs/v1/namespace.ts';
import { RestoreStage } from '../../gen/ringfs/v1/restoration.ts';
import { VOTERS_GOALS } from '../voters/plan.ts';
import { suspendClients } from './client-shelves.ts';
import { skipInos, takeIno } from './counters.ts';
import { setRetention } from './history/retention.ts';
import { dropSpentKeys, revokeInvitations } from './invitations.ts';
import { CLUSTER_KEY, COUNTERS_KEY, inodeKey } from './keys.ts';
import { LEVEL, LEVEL_MAX, levelOf, NAMESPACE_VERSIONS, rowsVersionOf } from './level.ts';
import { revokeLinks } from './links.ts';
import { done, refused } from './outcome.ts';
import { ATTR, CLUSTER, COUNTERS } from './rows.ts';
import type { ApplyOutcome, Rows } from './types.ts';
import { beginUsage } from './usage/count.ts';

/** The version of the rows at the highest level (FORMAT.md). */
export const FORMAT_VERSION = NAMESPACE_VERSIONS.newest;

const NO_TIME: Time = { sec: 0, nsec: 0 };

/**
 * Sets the identity of the cluster and makes the root directory. Has no effect if the cluster is
 * initialized.
 */
export function initCluster(rows: Rows, index: number, command: InitCluster): ApplyOutcome {
  if (rows.read(CLUSTER_KEY, CLUSTER) !== undefined) return done(index, 0, true);
  if (versionRefusal(command.formatVersion, NAMESPACE_VERSIONS) !== undefined) {
    return refused(index, 'EINVAL', 'unknown format version');
  }
  if (command.clusterId === '' || command.replicas === 0) return refused(index, 'EINVAL', 'incomplete');
  const time = command.time ?? NO_TIME;
  const { clusterId, replicas, formatVersion, rootUid = 0, rootGid = 0, contentKey } = command;
  const ino = takeIno(rows, index);
  rows.write(CLUSTER_KEY, CLUSTER, {
    clusterId,
    replicas,
    formatVersion,
    time,
    version: index,
    contentKey,
    identity: levelOf(command) >= LEVEL.epochs ? command.identity : undefined,
  });
  const { sec, nsec } = time;
  const root: Attr = {
    ino,
    mode: S_IFDIR | 0o755,
    nlink: 2,
    uid: rootUid,
    gid: rootGid,
    rdev: 0,
    size: 0,
    allocatedBytes: 0,
    atimeSec: sec,
    atimeNsec: nsec,
    mtimeSec: sec,
    mtimeNsec: nsec,
    ctimeSec: sec,
    ctimeNsec: nsec,
    btimeSec: sec,
    btimeNsec: nsec,
    version: 1,
    dataVersion: 1,
    parent: ROOT_INO,
    symlinkTarget: EMPTY_BYTES,
    hasXattrs: false,
    hasAccessAcl: false,
    hasDefaultAcl: false,
  };
  rows.write(inodeKey(ino), ATTR, root);
  if (levelOf(command) >= LEVEL.history) beginUsage(rows, root);
  const { keepSeconds } = command;
  if (keepSeconds !== undefined && levelOf(command) >= LEVEL.history) {
    setRetention(rows, index, { root: ino, path: '/', keepSeconds });
  }
  const restored = levelOf(command) >= LEVEL.restores ? command.restored : undefined;
  if (restored !== undefined) beginRestore(rows, index, restored);
  return done(index);
}

/** Its block nodes begin empty, so a few copies without a row are no sign of a lost history. */
function beginRestore(rows: Rows, index: number, { id, nextIno }: BeginEpoch): void {
  skipInos(rows, index, nextIno);
  rows.write(CLUSTER_KEY, CLUSTER, {
    ...rows.read(CLUSTER_KEY, CLUSTER)!,
    epoch: { id, index },
    garbageHold: { found: 0, releasedUpTo: 0 },
    restoration: { stage: RestoreStage.FILLING, formerEpochs: [], formerAddresses: [] },
  });
}

/** Has no effect if the cluster has this level or a higher one. */
export function raiseLevel(rows: Rows, index: number, { level }: RaiseLevel): ApplyOutcome {
  const cluster = rows.read(CLUSTER_KEY, CLUSTER);
  if (cluster === undefined) return refused(index, 'EINVAL', 'the cluster is not initialised');
  if (level > LEVEL_MAX) return refused(index, 'EINVAL', 'unknown level');
  if (level <= levelOf(cluster)) return done(index, 0, true);
  const beginsGuard = levelOf(cluster) < LEVEL.permissions && level >= LEVEL.permissions;
  const guard = beginsGuard && { firstGuardedIno: rows.read(COUNTERS_KEY, COUNTERS)?.nextIno };
  rows.write(CLUSTER_KEY, CLUSTER, {
    ...cluster,
    ...guard,
    formatVersion: rowsVersionOf(level),
    version: index,
  });
  // The command has no time, so the leader drops the keys of expired invitations later.
  dropSpentKeys(rows, 0);
  return { ...done(index), levelRaised: level };
}

/**
 * Begins a new history after a recovery. The lost history may have used further inode numbers, so
 * these are skipped. It may also have left copies without a row, so an earlier release of such
 * copies ends.
 */
export function beginEpoch(rows: Rows, index: number, epoch: BeginEpoch): ApplyOutcome {
  const { id, nextIno } = epoch;
  const cluster = rows.read(CLUSTER_KEY, CLUSTER);
  if (cluster === undefined) return refused(index, 'EINVAL', 'the cluster is not initialised');
  if (id === '') return refused(index, 'EINVAL', 'incomplete');
  if (epoch.suspendClients === true) suspendClients(rows, index);
  revokeInvitations(rows);
  revokeLinks(rows);
  skipInos(rows, index, nextIno);
  rows.write(CLUSTER_KEY, CLUSTER, {
    ...cluster,
    formatVersion: rowsVersionOf(Math.max(levelOf(cluster), LEVEL.epochs)),
    epoch: { id, index },
    garbageHold: undefined,
    // This may be a copy of the restored cluster, which must not take its place of backups.
    ...(cluster.restoration && { restoration: { ...cluster.restoration, formerEpochs: [] } }),
    version: index,
  });
  return done(index);
}

export function setGarbageHold(rows: Rows, index: number, { hold }: SetGarbageHold): ApplyOutcome {
  const cluster = rows.read(CLUSTER_KEY, CLUSTER);
  if (cluster === undefined) return refused(index, 'EINVAL', 'the cluster is not initialised');
  rows.write(CLUSTER_KEY, CLUSTER, { ...cluster, garbageHold: hold, version: index });
  return done(index);
}

export function setVotersGoal(rows: Rows, index: number, { goal, onlyIfUnset }: SetVotersGoal): ApplyOutcome {
  const cluster = rows.read(CLUSTER_KEY, CLUSTER);
  if (cluster === undefined) return refused(index, 'EINVAL', 'the cluster is not initialised');
  if (goal !== 0 && !VOTERS_GOALS.includes(goal)) return refused(index, 'EINVAL', 'unknown number of voters');
  if (onlyIfUnset && cluster.votersGoal !== undefined) return done(index, 0, true);
  rows.write(CLUSTER_KEY, CLUSTER, { ...cluster, votersGoal: goal, version: index });
  return done(index);
}
