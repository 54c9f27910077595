import type { NodeOrigin } from '../../gen/ringfs/v1/block.ts';
import type { Milestone } from '../../gen/ringfs/v1/descent.ts';
import type { BlockNodeState } from '../../gen/ringfs/v1/meta.ts';
import type { RaftSender } from '../../gen/ringfs/v1/raft.ts';
import type { BlockNodeRow, ClusterRow } from '../../gen/ringfs/v1/rows.ts';
import { hasPassed } from './descent.ts';
import { awaitsEpoch } from './identity.ts';

/**
 * A loaded dump or a cloned disk is a copy of a cluster. It has the name, the key, the identity and
 * the addresses of its original, which may still run. These rules keep the copy from harming the
 * original. docs/internals/identity.md explains them.
 */

/** Names one history of one cluster. */
export interface Lineage {
  readonly identity: string;
  readonly epoch: string;
}

export const isSameLineage = (a: Lineage, b: Lineage): boolean =>
  a.identity === b.identity && a.epoch === b.epoch;

/**
 * Whether the node has reported its address in the present epoch. Otherwise a node of the original
 * may listen there. A change of the mode raises the version too, so that version proves nothing.
 */
export function hasOwnAddress(row: BlockNodeRow, cluster: ClusterRow | undefined): boolean {
  if (cluster?.epoch === undefined) return true;
  const isDecided = row.mode !== undefined && row.placedAt === row.version;
  return !awaitsEpoch(cluster) && row.version > cluster.epoch.index && !isDecided;
}

/** Whether `loaded` waits for the epoch of a restore, and `other` has a history from before it. */
export function isLoadedAfter({ loadedIndex }: RaftSender, other: RaftSender): boolean {
  const began = other.epoch === '' ? 0 : other.epochIndex;
  return loadedIndex !== undefined && began !== undefined && began <= loadedIndex;
}

/** Why a block node does not let the node `id` into its ring. Undefined if it does. */
export function ringRefusal(
  id: string,
  origin: NodeOrigin,
  own: Lineage | undefined,
  nodes: readonly BlockNodeState[],
): string | undefined {
  if (own !== undefined && origin.identity !== '' && !isSameLineage(own, origin)) {
    return `${id} follows another cluster, or another recovery of this one`;
  }
  const address = nodes.find(({ info }) => info?.id === id)?.info?.address || origin.address;
  return address === origin.address ? undefined : `${id} is registered at ${address}`;
}

/** A cluster, as a bucket or a backup records it. RingFS 0.2.0 has recorded no addresses. */
export interface Claimant {
  readonly epoch: string;
  readonly addresses: readonly string[];
  /** Oldest first. None below level 5. */
  readonly milestones: readonly Milestone[];
}

/**
 * How a cluster relates to the owner of a bucket or of backups with its identity.
 *
 * - `recovered`: a restore or a forced recovery lies between them.
 * - `elsewhere`: it has no address of the owner. It is a clone, or has moved.
 * - `setBack`: its history lacks the last milestone of the owner. One of them runs from an image.
 */
export type Standing = 'owner' | 'recovered' | 'elsewhere' | 'setBack';

/** Without a milestone of `earlier`, only the epochs can be compared. */
export function descendsFrom(later: Claimant, earlier: Claimant): boolean {
  const last = earlier.milestones.at(-1);
  return later.epoch === earlier.epoch && (last === undefined || hasPassed(later.milestones, last));
}

/** `self.milestones` must be read after `owner`. */
export function standingOf(self: Claimant, owner: Claimant): Standing {
  if (owner.epoch !== self.epoch) return 'recovered';
  const sharesAddress = self.addresses.some((address) => owner.addresses.includes(address));
  if (owner.addresses.length > 0 && !sharesAddress) return 'elsewhere';
  return descendsFrom(self, owner) ? 'owner' : 'setBack';
}
