import { firstIndexWhere } from '../../base/bisect.ts';
import { toHex } from '../../base/bytes.ts';
import { SMALL_RING_NODES_MAX } from '../../base/limits.ts';
import { takesBlocks } from '../../core/namespace/block-nodes.ts';
import type { BlockNodeState } from '../../gen/ringfs/v1/meta.ts';
import { virtualPositions } from './virtual-positions.ts';

/** With so few failure domains, even a small one has many copies. So each gives some neighbours. */
const FEW_DOMAINS_MAX = 8;
const NODES_PER_DOMAIN = 4;
/** Virtual nodes that are searched for them. */
const PLACES_MAX = 256;

interface Place {
  readonly position: string;
  readonly nodeId: string;
}

/**
 * The nodes of a large ring that follow a block: its owners, and those that may have been. Nearly
 * all copies are there. It is a guess from the registry, so a caller must bear a copy elsewhere.
 */
export class Neighbours {
  /** Virtual nodes of each node, as `#ring` has them. It keeps nodes that are away. */
  readonly #counts = new Map<string, number>();
  #ring: Place[] = [];

  /** The neighbours among `nodes`, for the id of a block. In a small ring these are all. */
  among(nodes: readonly BlockNodeState[]): (blockId: Uint8Array) => readonly BlockNodeState[] {
    if (nodes.length <= SMALL_RING_NODES_MAX) return () => nodes;
    this.#learn(nodes);
    const ring = this.#ring;
    const byId = new Map(nodes.map((node) => [node.info?.id, node]));
    const domains = new Set(nodes.filter(takesBlocks).map(domainOf)).size;
    const perDomain = domains <= FEW_DOMAINS_MAX ? NODES_PER_DOMAIN : 0;
    return (blockId) => follow(ring, firstFrom(ring, toHex(blockId)), byId, perDomain);
  }

  #learn(nodes: readonly BlockNodeState[]): void {
    const changed = nodes.flatMap(({ info }) =>
      info && this.#counts.get(info.id) !== info.virtualNodes ? info : [],
    );
    if (changed.length === 0) return;
    for (const { id, virtualNodes } of changed) this.#counts.set(id, virtualNodes);
    const ids = new Set(changed.map(({ id }) => id));
    const places = changed.flatMap(({ id, virtualNodes }) =>
      virtualPositions(id, virtualNodes).map((position) => ({ position, nodeId: id })),
    );
    this.#ring = [...this.#ring.filter(({ nodeId }) => !ids.has(nodeId)), ...places].sort((a, b) =>
      a.position < b.position ? -1 : 1,
    );
  }
}

const domainOf = ({ info }: BlockNodeState): string | undefined => info?.domain || info?.id;

function firstFrom(ring: readonly Place[], key: string): number {
  return firstIndexWhere(ring, ({ position }) => position >= key);
}

/** Draining nodes on the way are taken too, but do not count. */
function follow(
  ring: readonly Place[],
  first: number,
  byId: ReadonlyMap<string | undefined, BlockNodeState>,
  perDomain: number,
): BlockNodeState[] {
  const found = new Set<BlockNodeState>();
  const counts = new Map<string | undefined, number>();
  let taking = 0;
  for (let step = 0; step < ring.length; step++) {
    const hasEnough = taking >= SMALL_RING_NODES_MAX;
    if (hasEnough && (perDomain === 0 || step >= PLACES_MAX)) break;
    const node = byId.get(ring[(first + step) % ring.length]!.nodeId);
    if (node === undefined || found.has(node)) continue;
    const count = counts.get(domainOf(node)) ?? 0;
    if (hasEnough && count >= perDomain) continue;
    found.add(node);
    if (!takesBlocks(node)) continue;
    taking++;
    counts.set(domainOf(node), count + 1);
  }
  return [...found];
}

/** The ids for each of the nodes that `near` names for them. */
export function idsByNode(
  ids: readonly Uint8Array[],
  near: (blockId: Uint8Array) => readonly BlockNodeState[],
): Map<BlockNodeState, Uint8Array[]> {
  const byNode = new Map<BlockNodeState, Uint8Array[]>();
  for (const id of ids) {
    for (const node of near(id)) {
      if (!byNode.has(node)) byNode.set(node, []);
      byNode.get(node)!.push(id);
    }
  }
  return byNode;
}
