import type { Instant } from '../../../base/instant.ts';
import type { Random } from '../../../base/random.ts';
import { awaitsEpoch, drawId, newEpoch } from '../../../core/namespace/identity.ts';
import { LEVEL, rowsVersionOf } from '../../../core/namespace/level.ts';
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
}

/**
 * The command that a leader must commit before it serves. It makes a new cluster at `level`, or
 * begins the epoch of a restored one. Undefined if there is nothing to do.
 */
export function firstCommand(
  cluster: ClusterRow | undefined,
  { clusterId, replicas, rootOwner, contentKey, keepSeconds }: NewClusterOptions,
  { level, random, time }: { readonly level: number; readonly random: Random; readonly time: Instant },
): Command['body'] {
  if (cluster !== undefined) {
    return awaitsEpoch(cluster) ? { $case: 'beginEpoch', value: newEpoch(random, time) } : undefined;
  }
  const owner = rootOwner && { rootUid: rootOwner.uid, rootGid: rootOwner.gid };
  const identity = level >= LEVEL.epochs ? drawId(random) : undefined;
  const history = level >= LEVEL.history && { keepSeconds };
  const formatVersion = rowsVersionOf(level);
  return {
    $case: 'initCluster',
    value: { clusterId, time, replicas, formatVersion, contentKey, identity, ...owner, ...history },
  };
}
