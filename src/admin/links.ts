import { errnoName, FsError } from '../base/errno.ts';
import type { Links, LinksRequest } from '../gen/ringfs/v1/admin.ts';
import { askLeader, type ClusterClient } from './cluster-client.ts';

/** Asks the leader about links. Throws FsError if it refuses, and CliError if none answers. */
export async function askForLinks(cluster: ClusterClient, request: LinksRequest): Promise<Links> {
  const { $case, value } = await askLeader(cluster, 'manageLinks', request);
  if ($case === 'refused') throw new FsError(errnoName(value.errno), value.reason);
  return value;
}
