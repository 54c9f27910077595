import { arcFraction, type Position } from '../chord/identifiers.ts';
import { OwnerChoice, type PlacedNode, placementOf } from '../chord/placement.ts';

/** A block node that may own blocks. */
export interface RingNode extends PlacedNode {
  readonly positions: readonly Position[];
  /** A dead node is not in the ring, but the balance of the others still counts with it. */
  readonly alive: boolean;
}

/** The part of all new blocks of which each living node gets a copy. */
export function sharesOf(
  nodes: readonly RingNode[],
  replicas: number,
  balancesDomains = false,
): Map<string, number> {
  const placement = placementOf(nodes, replicas, balancesDomains);
  const living = nodes.filter(({ alive }) => alive);
  if (living.length <= replicas) return new Map(living.map(({ nodeId }) => [nodeId, 1]));
  const ring = living
    .flatMap(({ nodeId, positions }) => positions.map((position) => ({ nodeId, position })))
    .sort((a, b) => (a.position < b.position ? -1 : 1));
  const shares = new Map<string, number>();
  for (const [i, { position }] of ring.entries()) {
    const choice = new OwnerChoice<(typeof ring)[number]>(placement, replicas, position);
    for (let k = 0; k < ring.length && !choice.settled; k++) choice.take(ring[(i + k) % ring.length]!);
    const arc = arcFraction(ring.at(i - 1)!.position, position);
    for (const { nodeId } of choice.owners) shares.set(nodeId, (shares.get(nodeId) ?? 0) + arc);
  }
  return shares;
}

export interface NodeRoom {
  readonly share: number;
  readonly availableBytes: number;
  /** The file system of the node, which other nodes may use too. Undefined: not reported. */
  readonly disk: { readonly id: string; readonly availableBytes: number } | undefined;
}

/**
 * Bytes of content that fit with all their copies. The hash of a block decides where it goes. So
 * the node or disk that is full first sets the limit, however much room the others have.
 */
export function contentBytesThatFit(nodes: readonly NodeRoom[]): number {
  const sharesOfDisks = new Map<string, number>();
  for (const { share, disk } of nodes) {
    if (disk !== undefined) sharesOfDisks.set(disk.id, (sharesOfDisks.get(disk.id) ?? 0) + share);
  }
  const limits = nodes
    .filter(({ share }) => share > 0)
    .flatMap(({ share, availableBytes, disk }) => [
      availableBytes / share,
      ...(disk === undefined ? [] : [disk.availableBytes / (sharesOfDisks.get(disk.id) ?? share)]),
    ]);
  return limits.length === 0 ? 0 : Math.floor(Math.min(...limits, Number.MAX_SAFE_INTEGER));
}
