import type { ChangeMembersReply, ChangeMembersRequest } from '../../../gen/ringfs/v1/admin.ts';
import { refusalOfChange } from '../raft/membership.ts';
import type { RaftReplica } from '../raft/raft-replica.ts';

/**
 * Changes the members of the metadata cluster for an operator. A refusal is an answer, so it
 * rejects only with unexpected errors.
 */
export async function changeMembers(
  replica: Pick<RaftReplica, 'changeMembers' | 'leader'>,
  { change }: ChangeMembersRequest,
): Promise<ChangeMembersReply> {
  if (change === undefined) {
    return { result: { $case: 'refused', value: 'this server is older than the command' } };
  }
  try {
    return { result: { $case: 'done', value: { index: await replica.changeMembers(change) } } };
  } catch (error) {
    return { result: refusalOfChange(error, replica.leader()) };
  }
}
