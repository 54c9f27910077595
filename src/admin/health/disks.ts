import { numbered } from '../../text/output.ts';

/** Tells the block nodes of disks from servers, by the name and the domain of `diskValues`. */

interface Node {
  readonly id: string;
  readonly address: string;
  readonly domain?: string | null | undefined;
}

const hostOf = (address: string): string => address.replace(/:\d+$/, '');

/** The server that gave a disk its name. The disk may have moved since. */
const namerOf = ({ id }: Node): string | undefined => /^(.+)-[0-9a-f]{6}$/.exec(id)?.[1];

/** The server that runs `node`, if that is the node of a disk. `all` has every server and node. */
export function serverOfDisk(node: Node, all: readonly Node[]): string | undefined {
  const namer = namerOf(node);
  if (namer === undefined || node.domain === null) return undefined;
  const beside = all.filter(({ id, address }) => id !== node.id && hostOf(address) === hostOf(node.address));
  const server = beside.find(({ id }) => id === node.domain) ?? beside.find(({ id }) => id === namer);
  if (server !== undefined) return server.id;
  // A server with nothing but disks answers at no address of its own.
  return node.domain === namer || beside.some((other) => namerOf(other) === namer) ? namer : undefined;
}

interface Counted {
  readonly id: string;
  readonly health: string;
  readonly diskOf?: string | undefined;
}

/** A disk is a part of its server, which is healthy only if all its parts are. */
export function countServers(reports: readonly Counted[]): {
  readonly all: number;
  readonly healthy: number;
} {
  const missing = new Set(reports.flatMap(({ diskOf }) => diskOf ?? []));
  for (const { id } of reports) missing.delete(id);
  const servers = [
    ...reports.filter(({ diskOf }) => diskOf === undefined),
    ...[...missing].map((id) => ({ id, health: 'ok' })),
  ];
  const ailing = new Set(reports.flatMap(({ health, diskOf }) => (health === 'ok' ? [] : (diskOf ?? []))));
  const healthy = servers.filter(({ id, health }) => health === 'ok' && !ailing.has(id));
  return { all: servers.length, healthy: healthy.length };
}

/** Such as `3 of 4 servers healthy`. */
export function healthyText(reports: readonly Counted[]): string {
  const { all, healthy } = countServers(reports);
  return `${healthy} of ${numbered(all, 'server')} healthy`;
}
