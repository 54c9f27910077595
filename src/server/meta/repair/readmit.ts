import type { ReadmitReply, ReadmitRequest } from '../../../gen/ringfs/v1/admin.ts';
import { MemberChangeLaterError, MemberChangeRefusedError } from '../raft/membership.ts';
import type { RaftReplica } from '../raft/raft-replica.ts';
import { NotLeaderError } from '../replica/replica.ts';

type Result = NonNullable<ReadmitReply['result']>;
type Asked = Pick<RaftReplica, 'readmit' | 'leader' | 'members'>;

/**
 * The answer of a server to a member that asks to be readmitted. `replica` is undefined unless the
 * server has a running one. A refusal is an answer, so it rejects only with unexpected errors.
 */
export async function answerReadmit(
  self: { readonly id: string; readonly clusterId: string },
  replica: Asked | 'damaged' | undefined,
  request: ReadmitRequest,
): Promise<ReadmitReply> {
  const { id, clusterId } = self;
  if (request.clusterId !== clusterId) {
    return {
      id,
      voters: [],
      result: { $case: 'noReplica', value: `it belongs to the cluster '${clusterId}'` },
    };
  }
  if (replica === 'damaged') {
    return { id, voters: [], result: { $case: 'noReplica', value: 'it waits for a readmission itself' } };
  }
  const members = replica?.members() ?? [];
  const voters = members
    .filter(({ voter }) => voter)
    .map((voter) => ({ id: voter.id, address: voter.address }));
  if (replica === undefined || voters.length === 0) {
    // It starts, fetches or waits for its disk, so it may soon be part of a sound majority.
    return { id, voters, result: undefined };
  }
  return { id, voters, result: await resultOf(replica, request) };
}

async function resultOf(replica: Asked, request: ReadmitRequest): Promise<Result> {
  try {
    return { $case: 'admitted', value: await replica.readmit(request) };
  } catch (error) {
    if (error instanceof MemberChangeRefusedError) return { $case: 'refused', value: error.message };
    if (error instanceof MemberChangeLaterError) return { $case: 'retry', value: error.message };
    if (!(error instanceof NotLeaderError)) throw error;
    const { id = '', address = '' } = replica.leader() ?? {};
    return { $case: 'notLeader', value: { id, address } };
  }
}
