import { splitSource } from '../../../../mount/source.ts';
import { type ChosenCluster, chosenCluster } from '../../../admin/discovery/chosen-cluster.ts';
import { findAddresses } from '../../../admin/discovery/find-servers.ts';
import { usageError } from '../../../text/cli-error.ts';
import { parseLocalPath } from '../../../text/local-path.ts';
import { KEY_VARIABLE } from '../../../text/settings.ts';
import { printable } from '../../../text/terminal-text.ts';
import { parseAddresses, parseNamed } from '../../../text/values.ts';

/** What `ringfs mount` is to mount, and where. */
export interface MountRequest {
  /** The text that named the servers and their directory. mount(8) shows it as the device. */
  readonly source: string;
  readonly addresses: readonly string[];
  readonly directory: string;
  /** The key file that the options of the cluster name or lead to. */
  readonly key: string | undefined;
}

/** A cluster without keys must not get the key of the variable, here or in a child process. */
async function choose(named: ChosenCluster): Promise<ChosenCluster> {
  const chosen = await chosenCluster(named);
  if (chosen.key === undefined) delete process.env[KEY_VARIABLE];
  return chosen;
}

/** `words` are the servers and the mount point, or only the mount point. Throws CliError. */
export async function mountRequest(
  [first, second]: readonly [string, string | undefined],
  named: ChosenCluster,
): Promise<MountRequest> {
  if (second === undefined && /^[^/]+:\d+(:\/|$)/.test(first)) {
    throw usageError("missing required argument 'dir'", `name a mount point: ringfs mount ${first} DIR`);
  }
  if (second === undefined) {
    const chosen = await choose(named);
    const addresses = findAddresses(chosen);
    return { source: addresses.join(','), addresses, directory: parseLocalPath(first), key: chosen.key };
  }
  const { servers, directory } = splitSource(first);
  if (servers.includes('/') || directory.split('/').includes('..')) {
    throw usageError(
      printable(`invalid source '${first}'`),
      'write HOST:PORT[,HOST:PORT...][:/DIRECTORY], without ..',
    );
  }
  const addresses = parseNamed('the servers', servers, parseAddresses);
  const key = named.data === undefined ? named.key : (await choose({ ...named, servers: undefined })).key;
  return { source: first, addresses, directory: second, key };
}
