import { existsSync } from 'node:fs';
import path from 'node:path';
import { type ClusterChoice, DEFAULT_DATA } from '../daemon/cluster-choice.ts';
import { keyFileFor } from '../daemon/keys.ts';
import { ownClusters } from '../io/os/own-clusters.ts';
import { KEY_VARIABLE } from '../text/settings.ts';
import { addressesFor, namesServers } from './find-servers.ts';
import { describeMount, isOwnMount, ringfsMountOf } from './local-mounts.ts';

/** A cluster and its key. `servers` and `data` are for findServers(). */
export interface ChosenCluster extends ClusterChoice {
  /** A file. Undefined: there is none. */
  readonly key?: string | undefined;
}

/** Whether nothing but a mount can tell which cluster the user means. */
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
  return { servers, data, key: keyFileFor(named, namesServers(named), addressesFor(named)) };
}
