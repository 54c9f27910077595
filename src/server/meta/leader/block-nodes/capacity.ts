import { addSaturating } from '../../../../base/saturate.ts';
import { virtualPositions } from '../../../../content/ring/virtual-positions.ts';
import { availableBytes } from '../../../../core/namespace/block-nodes.ts';
import { contentBytesThatFit, sharesOf } from '../../../../core/space/capacity.ts';
import type { BlockNodeDisk } from '../../../../gen/ringfs/v1/meta.ts';
import type { BlockNodeInfo } from '../../../../gen/ringfs/v1/namespace.ts';

/** Headers of records and their alignment take a part of each disk. */
const CONTENT_PART = 63 / 64;

/** A block node that may own blocks. */
export interface TakingNode {
  readonly info: BlockNodeInfo;
  readonly alive: boolean;
  readonly disk: BlockNodeDisk | undefined;
}

/** All figures are bytes of content, whose copies count once. */
export interface Capacity {
  readonly usedBytes: number;
  /** So much fits with all its copies. */
  readonly availableBytes: number;
  /** More than this does not fit, even with fewer copies of some blocks. */
  readonly possibleBytes: number;
}

/**
 * Computes what fits on the block nodes. The shares of the nodes are kept until the ring changes.
 */
export class CapacityMeter {
  #ring = '';
  #shares: ReadonlyMap<string, number> = new Map();

  measure(nodes: readonly TakingNode[], replicas: number): Capacity {
    const shares = this.#sharesOf(nodes, replicas);
    const living = nodes.filter(({ alive }) => alive);
    // A ring with fewer than `replicas` nodes stores one copy on each.
    const copies = Math.max(1, Math.min(replicas, living.length));
    const sum = (bytes: (info: BlockNodeInfo) => number): number =>
      living.reduce((total, { info }) => addSaturating(total, bytes(info)), 0);
    const rooms = living.map(({ info, disk }) => ({
      share: shares.get(info.id) ?? 0,
      availableBytes: availableBytes(info),
      disk,
    }));
    return {
      usedBytes: Math.floor(sum(({ usedBytes }) => usedBytes) / copies),
      availableBytes: Math.floor(contentBytesThatFit(rooms) * CONTENT_PART),
      possibleBytes: Math.floor(sum(availableBytes) / copies),
    };
  }

  #sharesOf(nodes: readonly TakingNode[], replicas: number): ReadonlyMap<string, number> {
    const placed = nodes.map(({ info: { id, domain, virtualNodes }, alive }) => ({
      nodeId: id,
      domain: domain === '' ? undefined : domain,
      virtualNodes,
      alive,
    }));
    const ring = JSON.stringify([replicas, placed]);
    if (ring === this.#ring) return this.#shares;
    const located = placed.map((node) => ({
      ...node,
      takesBlocks: true,
      positions: virtualPositions(node.nodeId, node.virtualNodes),
    }));
    this.#shares = sharesOf(located, replicas, true);
    this.#ring = ring;
    return this.#shares;
  }
}
