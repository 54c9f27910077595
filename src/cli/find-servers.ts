import path from 'node:path';
import { splitSource } from '../../mount/source.ts';
import type { Target } from '../admin/health/cluster-report.ts';
import { type ClusterChoice, DEFAULT_DATA, SERVERS_VARIABLE } from '../daemon/cluster-choice.ts';
import { serversIn } from '../daemon/local-cluster/run-state.ts';
import { ownClusters } from '../io/os/own-clusters.ts';
import { CliError } from '../text/cli-error.ts';
import { parseAddresses, parseNamed } from '../text/values.ts';
import { mountInfo, ringfsMountOf } from './local-mounts.ts';

/** Where the servers are looked for. Tests replace it. */
export interface Surroundings {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly directory: string;
  /** Content of /proc/self/mountinfo; empty on other systems. */
  readonly mounts: string;
}

/**
 * The servers of the user's cluster. The first of these decides: the named servers, the named data
 * directory, RINGFS_SERVERS, `.ringfs` in the current directory, and the mount that contains the
 * current directory. Throws CliError.
 */
export function findServers(
  { servers, data }: ClusterChoice,
  surroundings: Surroundings = surroundingsNow(),
): readonly Target[] {
  const named = servers ?? (data === undefined ? serversOfVariable(surroundings.env) : undefined);
  if (named !== undefined) return named.map((address) => ({ id: address, address }));
  const directory = path.resolve(surroundings.directory, data ?? DEFAULT_DATA);
  const mounted = data === undefined ? serversOfMount(surroundings) : undefined;
  try {
    return serversIn(directory, hint());
  } catch (error) {
    if (mounted === undefined) throw error;
    return mounted.map((address) => ({ id: address, address }));
  }
}

/** The addresses of findServers(). Empty if there are none; the command itself says why. */
export function addressesFor(choice: ClusterChoice): readonly string[] {
  try {
    return findServers(choice).map(({ address }) => address);
  } catch (error) {
    if (error instanceof CliError) return [];
    throw error;
  }
}

/** Whether the user names servers, and not a data directory that has their key. */
export const namesServers = ({ servers, data }: ClusterChoice, env = process.env): boolean =>
  servers !== undefined || (data === undefined && (env[SERVERS_VARIABLE] ?? '') !== '');

const hint = (): string =>
  `start one with: ringfs up, or name its servers: --servers HOST:PORT[,HOST:PORT...] or ${SERVERS_VARIABLE}, ` +
  'or the data directory of ringfs up: --data DIR';

function serversOfVariable(env: Surroundings['env']): readonly string[] | undefined {
  const text = env[SERVERS_VARIABLE];
  return text === undefined || text === '' ? undefined : parseNamed(SERVERS_VARIABLE, text, parseAddresses);
}

/** The source of a mount names its servers. With fuse-native, only `ringfs up` knows them. */
function serversOfMount({ mounts, directory }: Surroundings): readonly string[] | undefined {
  const mount = ringfsMountOf(directory, mounts);
  if (mount === undefined) return undefined;
  try {
    return parseAddresses(splitSource(mount.source).servers);
  } catch {
    return ownClusters().find((cluster) => cluster.mount === mount.mountPoint)?.addresses;
  }
}

const surroundingsNow = (): Surroundings => ({
  env: process.env,
  directory: process.cwd(),
  mounts: mountInfo(),
});
