import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { mountInfo, ringfsMountOf } from '../../../mount/local-mounts.ts';
import { splitSource } from '../../../mount/source.ts';
import { configDirectory } from '../../io/os/config-directory.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { ownClusters } from '../../io/os/own-clusters.ts';
import { CliError } from '../../text/cli-error.ts';
import { parseAddresses, parseNamed } from '../../text/values.ts';
import { ClusterClient } from '../cluster-client.ts';
import type { Target } from '../health/cluster-report.ts';
import { IDENTITY_FILE } from '../old-release.ts';
import { type ClusterChoice, DEFAULT_DATA, SERVERS_VARIABLE } from './cluster-choice.ts';
import { defaultCluster, isSetUp, readMachineFiles } from './machine-clusters.ts';
import { serversIn } from './run-state.ts';

/** Where the servers are looked for. Tests replace it. */
export interface Surroundings {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly directory: string;
  /** Content of /proc/self/mountinfo; empty on other systems. */
  readonly mounts: string;
  /** /etc/ringfs. */
  readonly config: string;
}

export interface FoundServers {
  readonly targets: readonly Target[];
  readonly source: 'named' | 'data' | 'mount' | 'machine';
}

/**
 * The servers of the user's cluster. The first of these decides: the named servers, the named data
 * directory, RINGFS_SERVERS, `.ringfs` in the current directory, the mount that contains the
 * current directory, and the files in /etc/ringfs. Throws CliError.
 */
export function locateServers(
  { servers, data }: ClusterChoice,
  surroundings: Surroundings = surroundingsNow(),
): FoundServers {
  const found = (source: FoundServers['source'], addresses: readonly string[]): FoundServers => ({
    source,
    targets: addresses.map((address) => ({
      id: address,
      address,
      ...(source === 'machine' && { mayBeStale: true }),
    })),
  });
  const named = servers ?? (data === undefined ? serversOfVariable(surroundings.env) : undefined);
  if (named !== undefined) return found('named', named);
  const directory = path.resolve(surroundings.directory, data ?? DEFAULT_DATA);
  const mounted = data === undefined ? serversOfMount(surroundings) : undefined;
  try {
    return { source: 'data', targets: serversIn(directory, hint(directory, surroundings)) };
  } catch (error) {
    if (mounted !== undefined) return found('mount', mounted);
    // A broken `.ringfs`, or a mount with unknown servers, still means another cluster.
    const meansMachine =
      data === undefined &&
      isMissingOrEmpty(directory) &&
      ringfsMountOf(surroundings.directory, surroundings.mounts) === undefined;
    const ofMachine = meansMachine ? defaultCluster(readMachineFiles(surroundings.config)) : undefined;
    if (ofMachine === undefined) throw error;
    return found('machine', ofMachine.servers);
  }
}

/** The targets of locateServers(). Throws CliError. */
export const findServers = (choice: ClusterChoice, surroundings?: Surroundings): readonly Target[] =>
  locateServers(choice, surroundings).targets;

/** The addresses of findServers(). Throws CliError. */
export const findAddresses = (choice: ClusterChoice): string[] =>
  findServers(choice).map(({ address }) => address);

const isMissingOrEmpty = (directory: string): boolean =>
  !existsSync(directory) || ifReadable(() => readdirSync(directory).length) === 0;

/** As locateServers(), but undefined if there are none. The command itself says why. */
export function serversIfAny(choice: ClusterChoice): FoundServers | undefined {
  try {
    return locateServers(choice);
  } catch (error) {
    if (error instanceof CliError) return undefined;
    throw error;
  }
}

/** As findAddresses(), but empty if there are none. */
export const addressesFor = (choice: ClusterChoice): readonly string[] =>
  serversIfAny(choice)?.targets.map(({ address }) => address) ?? [];

/** Whether the user names servers, and not a data directory that has their key. */
export const namesServers = ({ servers, data }: ClusterChoice, env = process.env): boolean =>
  servers !== undefined || (data === undefined && (env[SERVERS_VARIABLE] ?? '') !== '');

/** On a machine of a real cluster, `ringfs up` would start a second and empty one. */
function hint(directory: string, { config }: Surroundings): string {
  const name = `name its servers: --servers HOST:PORT[,HOST:PORT...] or ${SERVERS_VARIABLE}`;
  if (isSetUp(readMachineFiles(config))) {
    return `--data and ${DEFAULT_DATA} are for trial clusters; without them, commands use the cluster of ${config}`;
  }
  if (existsSync(path.join(directory, IDENTITY_FILE))) {
    return `that is the data directory of one server; to reach its cluster, ${name}`;
  }
  return (
    `to reach a cluster, ${name}, or the data directory of ringfs up: --data DIR\n` +
    '  to try RingFS on this machine: ringfs up; to set up a cluster: ringfs init'
  );
}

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
  config: configDirectory(),
});

/** Flags of all commands that ask a running cluster. */
export interface ClusterFlags extends ClusterChoice {
  /** Seconds. */
  readonly timeout: number;
  readonly json?: boolean;
  readonly dryRun?: boolean;
}

/** Throws CliError if no cluster is found. */
export function clientOf(flags: ClusterFlags): ClusterClient {
  return new ClusterClient(findAddresses(flags), flags.timeout * 1000);
}
