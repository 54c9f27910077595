import { arcFraction, toPosition } from '../../core/chord/identifiers.ts';
import type { Registry, ServerReport } from './server-report.ts';

/**
 * The ring as a whole. A single node is a poor witness right after a failure: it has lost some of
 * its predecessors, and it counts only the copies that it has failed to make.
 */

export interface LackingCopies {
  /** Blocks that are known to have fewer copies within reach than they should. */
  readonly blocks: number;
  /** Too few nodes are up, so every block lacks a copy, and repair cannot make it. */
  readonly all: boolean;
  /** False while there may be more, because repair has not compared all blocks yet. */
  readonly complete: boolean;
}

/** The same reports. The shares of the nodes on the ring add up to 1. */
export function withTrueShares(servers: readonly ServerReport[]): ServerReport[] {
  const positions = servers
    .flatMap((server) => (server.ring?.joined ? server.ring.positions.map((hex) => ({ hex, server })) : []))
    .sort((a, b) => (a.hex < b.hex ? -1 : 1));
  const shares = new Map<ServerReport, number>();
  positions.forEach(({ hex, server }, i) => {
    const arc = arcFraction(toPosition(positions.at(i - 1)!.hex), toPosition(hex));
    shares.set(server, (shares.get(server) ?? 0) + arc);
  });
  return servers.map((server) =>
    server.ring === null
      ? server
      : { ...server, ring: { ...server.ring, share: Math.min(1, shares.get(server) ?? 0) } },
  );
}

/** The same registry. Only the nodes that do not tell their positions have `absentPositions`. */
export function withAbsentPositions(registry: Registry, servers: readonly ServerReport[]): Registry {
  const present = new Set(servers.filter(({ ring }) => ring !== null).map(({ id }) => id));
  const nodes = registry.nodes.map((node) =>
    present.has(node.id) ? { ...node, absentPositions: [] } : node,
  );
  return { ...registry, nodes };
}

/** `registry` is undefined without a leader. Then any server that is down may be a block node. */
export function lackingCopies(
  servers: readonly ServerReport[],
  registry: Registry | undefined,
): LackingCopies {
  const rings = servers.flatMap(({ ring, ownHealth }) => (ownHealth?.leftRing === true ? [] : (ring ?? [])));
  const present = rings.filter(({ mode }) => mode !== 'removed' && mode !== 'drained');
  const active = registry?.nodes.filter(({ mode }) => mode === 'active');
  const absent = active?.filter((node) => !servers.some(({ id, ring }) => id === node.id && ring !== null));
  const down = servers.filter(({ health }) => health === 'down').length;
  const replicas = registry?.replicas ?? Math.max(1, ...rings.map((ring) => ring.replicas));
  const expected = active?.length ?? present.length + down;
  // Repair replaces the copies of a node only after the registry has taken it for dead.
  const unnoticed = absent?.some(({ alive }) => alive) ?? down > 0;
  const settled = !unnoticed && unsettledNodes(servers).length === 0;
  if (present.length >= Math.min(replicas, expected)) {
    return {
      blocks: rings.reduce((sum, ring) => sum + ring.underReplicated, 0),
      all: false,
      complete: settled,
    };
  }
  // Each node that is left owns every block. In a larger ring, repair has to bring it some first.
  const blocks = Math.max(0, ...present.map((ring) => ring.blocks));
  return { blocks, all: true, complete: present.length > 0 && (settled || expected <= replicas) };
}

/** Nodes that start within this time of each other have missed nothing. */
const COMMON_START_MS = 5_000;

/** A node that ran before this one started may have blocks for it, and may not know that yet. */
const hasMissedCopies = ({ ring, uptimeMs = 0 }: ServerReport, servers: readonly ServerReport[]): boolean =>
  ring?.repair?.justStarted === true &&
  servers.some(
    (other) => (other.ring?.blocks ?? 0) > 0 && (other.uptimeMs ?? 0) > uptimeMs + COMMON_START_MS,
  );

/** Names of the nodes at which repair may still find missing copies. */
export const unsettledNodes = (servers: readonly ServerReport[]): string[] =>
  servers
    .filter((server) => server.ring?.repair?.unsettled === true || hasMissedCopies(server, servers))
    .map(({ id }) => id);
