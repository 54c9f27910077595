import { Neighbours } from '../../content/ring/neighbours.ts';
import { idsByAddress } from '../../content/ring/peer-report.ts';
import type { BlockNodeState, Topology } from '../../gen/ringfs/v1/meta.ts';
import type { BlockClientComponents } from './block-client.ts';

/** Addresses (host:port) of block nodes. */
function addressesOf(nodes: readonly BlockNodeState[]): readonly string[] {
  return nodes.flatMap(({ info }) => info?.address || []);
}

/**
 * Addresses of the living block nodes. If none is marked as alive, returns all: a follower does not
 * know which nodes are alive.
 */
export function livingOf({ blockNodes }: Pick<Topology, 'blockNodes'>): readonly string[] {
  const living = blockNodes.filter((node) => node.alive);
  return addressesOf(living.length > 0 ? living : blockNodes);
}

/** What a block client needs to know of the nodes, from a source of the registry. */
export function blockAddresses(
  ask: () => Promise<BlockNodeState[]>,
): Required<Pick<BlockClientComponents, 'nodes' | 'everyNode' | 'neighbours' | 'idAt'>> {
  const neighbours = new Neighbours();
  let known: BlockNodeState[] = [];
  let ids: ReadonlyMap<string, string> = new Map();
  const fetch = async (): Promise<BlockNodeState[]> => {
    const nodes = await ask();
    if (nodes !== known) ids = idsByAddress(nodes);
    known = nodes;
    return known;
  };
  return {
    nodes: async () => livingOf({ blockNodes: await fetch() }),
    everyNode: async () => addressesOf(await fetch()),
    neighbours: (blockId) => addressesOf(neighbours.among(known)(blockId)),
    idAt: (address) => ids.get(address),
  };
}
