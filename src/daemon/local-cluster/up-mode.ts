import type { ClusterFile, LocalServer } from '../../admin/discovery/run-state.ts';
import { REPLICAS_DEFAULT } from '../../base/limits.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { numbered } from '../../text/output.ts';
import { oneOf } from '../../text/values.ts';

/**
 * Forms of a local cluster. `basic`: one server and one copy. `replicated`: one metadata server,
 * and several block nodes with copies. `raft`: every server has metadata and blocks.
 */
const MODES = ['basic', 'replicated', 'raft'] as const;
export type Mode = (typeof MODES)[number];
export const parseMode = oneOf<Mode>(MODES);

const SERVERS = 3;

/** Servers with metadata. The others are only block nodes. */
export const metaServers = (servers: readonly LocalServer[]): readonly LocalServer[] =>
  servers.filter(({ blocksOnly }) => blocksOnly !== true);

export function modeOf({ servers }: Pick<ClusterFile, 'servers'>): Mode {
  if (servers.length === 1) return 'basic';
  return metaServers(servers).length < servers.length ? 'replicated' : 'raft';
}

/** Number of servers of a new cluster. Throws CliError. */
export function serversFor(mode: Mode, wanted: number | undefined): number {
  if (mode === 'basic' && wanted !== undefined && wanted !== 1) {
    throw usageError(
      `--mode basic has one server, not ${wanted}`,
      'leave --nodes out, or choose another mode',
    );
  }
  if (mode !== 'basic' && wanted === 1) {
    throw usageError(`--mode ${mode} needs more than one server`, 'leave --nodes out, or use --mode basic');
  }
  return wanted ?? (mode === 'basic' ? 1 : SERVERS);
}

/**
 * The servers of a new cluster in this mode. The cluster keeps the number of copies for good.
 * `basic` therefore begins with the usual one: a ring of one node stores one copy of each block,
 * and makes the others as soon as more nodes join.
 */
export function inMode(cluster: ClusterFile, mode: Mode): ClusterFile {
  if (mode !== 'replicated') return cluster;
  const [first, ...others] = cluster.servers;
  return { ...cluster, servers: [first!, ...others.map((server) => ({ ...server, blocksOnly: true }))] };
}

/**
 * An existing cluster with the servers of a larger mode. The new ones join it, so it keeps its
 * files. `addressOf` is the address of the server with this index. Throws CliError.
 */
export function grown(
  cluster: ClusterFile,
  mode: Mode,
  data: string,
  addressOf: (index: number) => string,
): ClusterFile {
  const now = modeOf(cluster);
  if (now === mode) return cluster;
  if (MODES.indexOf(mode) < MODES.indexOf(now)) {
    throw new CliError(
      `${data} holds a cluster in the mode ${now}, which cannot become ${mode}`,
      'a cluster only grows; for a smaller one, start it in another --data directory and copy the files',
    );
  }
  if (cluster.replicas < REPLICAS_DEFAULT) {
    throw new CliError(
      `${data} holds a cluster for ${numbered(cluster.replicas, 'copy', 'copies')} of each block, and this number cannot change`,
      `start another one with: ringfs up --mode ${mode} --data DIR, and copy the files from mount to mount`,
    );
  }
  const count = Math.max(SERVERS, cluster.servers.length);
  const servers = Array.from({ length: count }, (_, i): LocalServer => {
    const { id, address, ...old } = cluster.servers[i] ?? {
      id: `s${i + 1}`,
      address: addressOf(i),
      joins: true,
    };
    if (mode === 'replicated') return { id, address, ...old, ...(i === 0 ? {} : { blocksOnly: true }) };
    return {
      id,
      address,
      ...(i === 0 || (old.joins !== true && old.blocksOnly !== true) ? {} : { joins: true }),
    };
  });
  return { ...cluster, servers: servers as ClusterFile['servers'] };
}
