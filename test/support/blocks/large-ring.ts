import { toHex } from '../../../src/base/bytes.ts';
import { virtualPositions } from '../../../src/content/ring/virtual-positions.ts';
import { OwnerChoice, placementOf } from '../../../src/core/chord/placement.ts';
import type { BlockNodeState } from '../../../src/gen/ringfs/v1/meta.ts';

/** Living nodes n0, n1 and so on, at the addresses n0:1, n1:1 and so on. */
export const largeRing = (count: number, domainOf?: (at: number) => string): BlockNodeState[] =>
  Array.from({ length: count }, (_, at) => {
    const [id, domain] = [`n${at}`, domainOf?.(at)];
    const space = { capacityBytes: 2 ** 40, usedBytes: 2 ** 30 };
    return { info: { id, address: `${id}:1`, virtualNodes: 32, domain, ...space }, alive: true };
  });

/** The three owners of a block, as the nodes choose them. */
export function ownersIn(nodes: readonly BlockNodeState[]): (blockId: Uint8Array) => string[] {
  const placed = nodes.map(({ info }) => {
    const { id, domain, virtualNodes } = info!;
    return { nodeId: id, domain, takesBlocks: true, positions: virtualPositions(id, virtualNodes) };
  });
  const placement = placementOf(placed, 3, true);
  const ring = placed
    .flatMap(({ nodeId, positions }) => positions.map((position) => ({ nodeId, position })))
    .sort((a, b) => (a.position < b.position ? -1 : 1));
  return (blockId) => {
    const key = toHex(blockId);
    const first = Math.max(
      0,
      ring.findIndex(({ position }) => position >= key),
    );
    const choice = new OwnerChoice<(typeof ring)[number]>(placement, 3, ring[first]!.position);
    for (let at = first; !choice.settled; at++) choice.take(ring[at % ring.length]!);
    return choice.owners.map(({ nodeId }) => nodeId);
  };
}
