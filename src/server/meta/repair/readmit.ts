import type { ReadmitReply, ReadmitRequest } from '../../../gen/ringfs/v1/admin.ts';
import { refusalOfChange } from '../raft/membership.ts';
import type { RaftReplica } from '../raft/raft-replica.ts';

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
  try {
    return { id, voters, result: { $case: 'admitted', value: await replica.readmit(request) } };
  } catch (error) {
    return { id, voters, result: refusalOfChange(error, replica.leader()) };
  }
}
