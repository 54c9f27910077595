import type { NodeOrigin } from '../../gen/ringfs/v1/block.ts';
import type { BlockNodeState } from '../../gen/ringfs/v1/meta.ts';
import type { RaftSender } from '../../gen/ringfs/v1/raft.ts';
import type { BlockNodeRow, ClusterRow } from '../../gen/ringfs/v1/rows.ts';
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

/** The one cluster that may write and delete in a bucket. */
export interface BucketOwner {
  readonly epoch: string;
  /** Of its block nodes. */
  readonly addresses: readonly string[];
  /** `Tier.renewed_at`. Only the owner raises it, so a copy never catches up. */
  readonly renewedAt: number;
}

/**
 * How a cluster relates to the owner of a bucket with its identity.
 *
 * - `recovered`: a restore or a forced recovery lies between them.
 * - `elsewhere`: none of its living nodes has an address of the owner. It is a clone, or has moved.
 * - `setBack`: it runs at the addresses of the owner, from older disks.
 */
export type BucketStanding = 'owner' | 'recovered' | 'elsewhere' | 'setBack';

/**
 * `self.renewedAt` must be read after `owner`. RingFS 0.2.0 has noted no owner. Its bucket belongs
 * to the cluster that was never recovered.
 */
export function bucketStanding(owner: BucketOwner | undefined, self: BucketOwner): BucketStanding {
  if ((owner?.epoch ?? '') !== self.epoch) return 'recovered';
  if (owner === undefined) return 'owner';
  if (!self.addresses.some((address) => owner.addresses.includes(address))) return 'elsewhere';
  return self.renewedAt < owner.renewedAt ? 'setBack' : 'owner';
}
