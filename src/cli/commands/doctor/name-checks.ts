import { clusterKeyInUse } from '../../../admin/clients/credentials.ts';
import { askForClients, type ClusterClient } from '../../../admin/cluster-client.ts';
import type { Finding } from '../../../admin/health/finding.ts';
import { identityOfClient } from '../../../core/access/person.ts';
import { CliError } from '../../../text/cli-error.ts';
import { printable } from '../../../text/terminal-text.ts';

/** The names that are root. Only the key of the cluster may list them. */
export async function nameFindings(cluster: ClusterClient): Promise<readonly Finding[]> {
  try {
    clusterKeyInUse();
    const wide = (await askForClients(cluster, undefined))
      .flatMap(({ rights }) =>
        rights === undefined || identityOfClient(rights) !== undefined ? [] : [rights],
      )
      .map(({ name, subtree }) => (subtree === undefined ? name : `${name} (in ${printable(subtree.path)})`));
    if (wide.length === 0) return [];
    const what = `these names may use the files of all users, as root: ${wide.join(', ')}`;
    const advice = 'to narrow one, run: ringfs client set NAME --machine, or --user ACCOUNT';
    return [{ state: 'note', what, advice }];
  } catch (error) {
    if (error instanceof CliError) return [];
    throw error;
  }
}
