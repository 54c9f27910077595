import { existsSync } from 'node:fs';
import path from 'node:path';
import { describeMount, isOwnMount, ringfsMountOf } from '../../../mount/local-mounts.ts';
import { configDirectory } from '../../io/os/config-directory.ts';
import { ownClusters } from '../../io/os/own-clusters.ts';
import { KEY_VARIABLE } from '../../text/settings.ts';
import { warn } from '../../text/terminal-text.ts';
import { type ClusterChoice, DEFAULT_DATA } from './cluster-choice.ts';
import { namesServers, serversIfAny } from './find-servers.ts';
import { keyFileFor } from './keys.ts';
import { machineKeyFor } from './machine-key.ts';

/** A cluster and its key. `servers` and `data` are for findServers(). */
export interface ChosenCluster extends ClusterChoice {
  /** A file. Undefined: there is none. */
  readonly key?: string | undefined;
}

/** Whether only a mount or /etc/ringfs can tell which cluster the user means. */
const namesNoCluster = (choice: ClusterChoice): boolean =>
  choice.data === undefined && !namesServers(choice) && !existsSync(path.join(DEFAULT_DATA, 'cluster.json'));

/** The data directory of the user's `ringfs up` whose mount contains the current directory. */
export function dataOfMountHere(): string | undefined {
  const mount = ringfsMountOf(process.cwd());
  if (mount === undefined || !namesNoCluster({})) return undefined;
  return ownClusters().find((cluster) => cluster.mount === mount.mountPoint)?.data;
}

/**
 * Completes what the user has named. If `directory` is in a mount of the same user, its process
 * tells the servers and the key. Throws CliError.
 */
export async function chosenCluster(named: ChosenCluster, directory = process.cwd()): Promise<ChosenCluster> {
  const { servers, data, key } = named;
  const mount = namesNoCluster(named) ? ringfsMountOf(directory) : undefined;
  const told = mount !== undefined && isOwnMount(mount) ? await describeMount(mount) : undefined;
  if (told !== undefined) {
    return { servers: told.addresses, key: key ?? process.env[KEY_VARIABLE] ?? told.keyFile };
  }
  const found = serversIfAny(named);
  const addresses = found?.targets.map(({ address }) => address) ?? [];
  const given = keyFileFor(named, namesServers(named), addresses);
  // A cluster of `ringfs up` has its own key, or none.
  const isOfUp = found?.source === 'data';
  return { servers, data, key: given ?? (isOfUp ? undefined : await machineKeyFor(addresses)) };
}

/** A user with a trial cluster may have forgotten its --data. */
export function warnOfRealCluster(choice: ClusterChoice): void {
  if (serversIfAny(choice)?.source !== 'machine') return;
  const [trial] = ownClusters();
  if (trial === undefined) return;
  warn(`using the cluster of ${configDirectory()}; for that of ringfs up, add: --data ${trial.data}`);
}
