import type { Instant } from '../../../base/instant.ts';
import type { Random } from '../../../base/random.ts';
import { awaitsEpoch, drawId, newEpoch } from '../../../core/namespace/identity.ts';
import { LEVEL, LEVEL_MIN, levelOf, rowsVersionOf } from '../../../core/namespace/level.ts';
import type { Command } from '../../../gen/ringfs/v1/namespace.ts';
import type { ClusterRow } from '../../../gen/ringfs/v1/rows.ts';

/** Settings that are recorded when a cluster is made. */
export interface NewClusterOptions {
  readonly clusterId: string;
  /** Number of copies of each block. */
  readonly replicas: number;
  /** Owner of the root directory. Default: root. */
  readonly rootOwner?: { readonly uid: number; readonly gid: number } | undefined;
  /** Names the content key. Undefined: content is not encrypted. */
  readonly contentKey?: string | undefined;
  /** The retention of the root directory. Undefined: no history. */
  readonly keepSeconds?: number | undefined;
  /** The identity of the cluster whose backup is to fill this one. */
  readonly restores?: string | undefined;
}

/**
 * The commands that a leader must commit before it serves. They make a new cluster at `level`,
 * begin the epoch of a restored one, and raise an old one to the level of the last release. Each
 * peer that may take part knows that level.
 */
export function firstCommands(
  cluster: ClusterRow | undefined,
  { clusterId, replicas, rootOwner, contentKey, keepSeconds, restores }: NewClusterOptions,
  { level, random, time }: { readonly level: number; readonly random: Random; readonly time: Instant },
): Command['body'][] {
  if (cluster !== undefined) {
    const commands: Command['body'][] = [];
    if (awaitsEpoch(cluster)) commands.push({ $case: 'beginEpoch', value: newEpoch(random, time) });
    if (levelOf(cluster) < LEVEL_MIN) commands.push({ $case: 'raiseLevel', value: { level: LEVEL_MIN } });
    return commands;
  }
  const owner = rootOwner && { rootUid: rootOwner.uid, rootGid: rootOwner.gid };
  const identity = drawId(random);
  const formatVersion = rowsVersionOf(Math.max(level, LEVEL_MIN));
  const value = { clusterId, time, replicas, formatVersion, contentKey, identity, keepSeconds, ...owner };
  // The backup has the retention, and the steps of the restore need no history.
  const ofRestore = restores !== undefined && {
    identity: restores,
    restored: newEpoch(random, time),
    formatVersion: rowsVersionOf(Math.max(level, LEVEL.restores)),
    keepSeconds: undefined,
  };
  return [{ $case: 'initCluster', value: { ...value, ...ofRestore } }];
}
