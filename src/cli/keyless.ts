import { KeylessMount } from '../../mount/keyless/keyless-mount.ts';
import { directoryOf, isOwnMount, ringfsMountOf, ringfsMounts } from '../../mount/local-mounts.ts';
import type { MountEntry } from '../../mount/mount-point.ts';
import { splitSource } from '../../mount/source.ts';
import type { ClusterChoice } from '../admin/discovery/cluster-choice.ts';
import { addressesFor } from '../admin/discovery/find-servers.ts';
import { shareServer } from '../admin/discovery/machine-clusters.ts';
import { askServers } from '../admin/server-statuses.ts';
import { FsError } from '../base/errno.ts';
import { processKeys } from '../io/tls/process-keys.ts';
import { CliError } from '../text/cli-error.ts';
import { printable } from '../text/terminal-text.ts';
import { refuseWayOut } from './ambiguous-paths.ts';
import { mountPathOf } from './mount-paths.ts';

/** For the commands that need no key on a mount. They then have the rights of their user. */

export const OWN_RIGHTS = 'without a key, this command has only your own rights';

/**
 * The mount through which the command must work. Undefined if it has a key, if its cluster needs
 * none, or if there is no mount. The caller closes it. Throws CliError.
 */
export async function keylessMount(
  choice: ClusterChoice,
  typed: string | undefined,
): Promise<KeylessMount | undefined> {
  if (processKeys() !== undefined) return undefined;
  const addresses = addressesFor(choice);
  const named = typed === undefined ? undefined : await mountPathOf(typed);
  const entry =
    named?.mount ?? (choice.data === undefined ? likelyMount(addresses, typed !== undefined) : undefined);
  if (entry === undefined) return undefined;
  try {
    const mount = new KeylessMount(entry, directoryOf(entry, undefined));
    if (mount.about.hasKey || addresses.length === 0) return mount;
    mount.close();
    return undefined;
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    if ((await askServers(addresses)).statuses.length > 0) return undefined;
    throw unusable(entry, error);
  }
}

/**
 * The mount of the current directory, or else the widest one of the cluster. A path of the tree is
 * never taken for one of a cluster that nothing has named. Throws CliError.
 */
function likelyMount(addresses: readonly string[], hasPath: boolean): MountEntry | undefined {
  const serversOf = ({ source }: MountEntry): string[] => splitSource(source).servers.split(',');
  const fits = (each: MountEntry): boolean =>
    addresses.length === 0 || shareServer(serversOf(each), addresses);
  const here = ringfsMountOf(process.cwd());
  if (here !== undefined && fits(here)) return here;
  if (hasPath && addresses.length === 0) return undefined;
  const width = (each: MountEntry): number => directoryOf(each, undefined).length;
  const [widest, ...others] = ringfsMounts()
    .filter((each) => !isOwnMount(each) && fits(each))
    .sort((a, b) => width(a) - width(b));
  const areOfOneCluster = others.every((each) => shareServer(serversOf(each), serversOf(widest!)));
  if (addresses.length > 0 || areOfOneCluster) return widest;
  throw new CliError(
    'several clusters are mounted on this machine',
    'run the command in a directory of the one that you mean',
  );
}

function unusable({ mountPoint }: MountEntry, { code, reason }: FsError): CliError {
  if (code !== 'EOPNOTSUPP') return new CliError(printable(`${mountPoint}: ${reason}`));
  return new CliError(
    printable(`this command needs a key, because the mount on ${mountPoint} takes no questions`),
    'that mount is of RingFS 0.3 or earlier, or has the option at= or driver=fuse-native; root can upgrade it with: ringfs mount --replace\n' +
      '  your earlier files may still be in the hidden directory .snapshots, as in: ls .snapshots/-10m',
  );
}

/** The path of the tree for an argument. Throws CliError. */
export async function treePathThrough({ entry }: KeylessMount, typed: string): Promise<string> {
  const found = await mountPathOf(typed);
  if (found === undefined) refuseWayOut(typed);
  if (found === undefined || found.mount.device === entry.device) return found?.path ?? typed;
  throw new CliError(
    printable(`${typed} is not on the mount ${entry.mountPoint}`),
    'name a path of that mount',
  );
}
