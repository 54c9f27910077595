import { errnoName, FsError } from '../base/errno.ts';
import type { Links, LinksRequest } from '../gen/ringfs/v1/admin.ts';
import { callAdmin } from '../io/grpc/admin-client.ts';
import { askLeader } from './ask-leader.ts';
import type { ClusterClient } from './cluster-client.ts';

/** Asks the leader about links. Throws FsError if it refuses, and CliError if none answers. */
export async function askForLinks(cluster: ClusterClient, request: LinksRequest): Promise<Links> {
  const answer = await askLeader<Links | FsError>(cluster, async (leader, timeoutMs) => {
    const { result } = await callAdmin(leader, 'manageLinks', request, timeoutMs);
    if (result?.$case === 'links') return { $case: 'done', value: result.value };
    if (result?.$case !== 'refused') return result;
    return { $case: 'done', value: new FsError(errnoName(result.value.errno), result.value.reason) };
  });
  if (answer instanceof FsError) throw answer;
  return answer;
}
