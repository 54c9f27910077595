import { existsSync, readFileSync, readlinkSync } from 'node:fs';
import path from 'node:path';
import { ifReadable } from './if-readable.ts';
import { type RingfsProcess, ringfsProcesses } from './ringfs-processes.ts';

/** A running cluster of `ringfs up` that belongs to the user of this process. */
export interface OwnCluster {
  readonly data: string;
  readonly mount: string;
  readonly addresses: readonly string[];
  /** Undefined: it runs without keys. */
  readonly keyFile: string | undefined;
}

/** The part of run.json that is needed here. */
interface Run {
  readonly mount: string;
  readonly insecure?: boolean;
  readonly servers: readonly { readonly address: string; readonly pid: number }[];
}

/** The key that `ringfs up` makes in its data directory. */
export const ownKeyFile = (data: string): string => path.join(path.resolve(data), 'keys', 'cluster.key');

/**
 * Finds clusters through their server processes, so there is no list that could be stale. Those of
 * other users are left out, also for root. So are those whose addresses mean another network.
 */
export function ownClusters(processes: readonly RingfsProcess[] = ringfsProcesses()): OwnCluster[] {
  const networkOf = (pid: number | 'self'): unknown => ifReadable(() => readlinkSync(`/proc/${pid}/ns/net`));
  return processes
    .filter(({ args, uid }) => args[0] === 'server' && uid === process.geteuid?.())
    .filter(({ pid }) => networkOf(pid) === networkOf('self'))
    .flatMap((server) => ifReadable(() => clusterOf(server)) ?? []);
}

function clusterOf({ pid, args }: RingfsProcess): OwnCluster | undefined {
  const serverData = args[args.indexOf('--data') + 1] ?? '';
  if (!path.isAbsolute(serverData)) return undefined;
  const data = path.dirname(serverData);
  const { mount, insecure, servers } = JSON.parse(readFileSync(path.join(data, 'run.json'), 'utf8')) as Run;
  if (!servers.some((server) => server.pid === pid)) return undefined;
  const keyFile = insecure !== true && existsSync(ownKeyFile(data)) ? ownKeyFile(data) : undefined;
  return { data, mount, addresses: servers.map(({ address }) => address), keyFile };
}

/** The addresses that are on loopback, as `ringfs up` writes them. */
export function loopbackAddresses(addresses: readonly string[]): string[] {
  return addresses
    .map((address) => address.replace(/^localhost:/i, '127.0.0.1:'))
    .filter((address) => address.startsWith('127.'));
}

/** The cluster that has a server at one of these addresses. */
export function ownClusterAt(
  addresses: readonly string[],
  find: () => readonly OwnCluster[] = ownClusters,
): OwnCluster | undefined {
  const local = loopbackAddresses(addresses);
  if (local.length === 0) return undefined;
  return find().find((cluster) => cluster.addresses.some((address) => local.includes(address)));
}
