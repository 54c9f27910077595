import { isSameLineage, type Lineage } from '../core/namespace/cluster-copies.ts';
import type { ServerStatus } from '../gen/ringfs/v1/admin.ts';
import { callAdmin } from '../io/grpc/admin-client.ts';
import { isSlow } from '../io/grpc/connection-problem.ts';

const ASK_TIMEOUT_MS = 3_000;

/** Tests replace it. */
export interface StatusCalls {
  fetchStatus(address: string, timeoutMs: number): Promise<ServerStatus>;
}

export const STATUS_CALLS: StatusCalls = {
  fetchStatus: (address, timeoutMs) => callAdmin(address, 'status', {}, timeoutMs),
};

interface Answers {
  readonly statuses: readonly ServerStatus[];
  /** The reasons of the servers that do not answer. */
  readonly failures: readonly string[];
}

/** Asks all servers at once. */
export async function askServers(
  addresses: readonly string[],
  calls: StatusCalls = STATUS_CALLS,
): Promise<Answers> {
  const answers = await Promise.allSettled(
    addresses.map((address) => calls.fetchStatus(address, ASK_TIMEOUT_MS)),
  );
  return {
    statuses: answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : [])),
    failures: answers.flatMap((a) => (a.status === 'rejected' ? [(a.reason as Error).message] : [])),
  };
}

/** Like `askServers`. If none answers and some are only slow, it waits for the first of those. */
export async function askPatiently(
  addresses: readonly string[],
  timeoutMs: number,
  calls: StatusCalls = STATUS_CALLS,
): Promise<Answers> {
  const answers = await askServers(addresses, calls);
  if (answers.statuses.length > 0 || timeoutMs <= ASK_TIMEOUT_MS) return answers;
  const slow = addresses.filter((_, at) => isSlow(answers.failures[at]!));
  return await Promise.any(
    slow.map((address) => calls.fetchStatus(address, timeoutMs - ASK_TIMEOUT_MS)),
  ).then(
    (status) => ({ statuses: [status], failures: [] }),
    () => answers,
  );
}

interface Leader {
  readonly id: string;
  readonly address: string;
  readonly cluster?: Lineage | undefined;
}

/** Whether two leaders cannot be of one cluster: their histories differ, or one is a clone. */
export function leadsAnother(a: Leader, b: Leader): boolean {
  if (a.id === b.id && a.address !== b.address) return true;
  return a.cluster !== undefined && b.cluster !== undefined && !isSameLineage(a.cluster, b.cluster);
}

/**
 * Of two leaders of one cluster, the deposed one has the lower term. A copy of the cluster has
 * terms of its own, so the server that was named first decides which cluster is meant.
 */
export function leaderAmong(statuses: readonly ServerStatus[]): ServerStatus | undefined {
  const all = statuses.filter((status) => status.raft?.role === 'leader');
  const leaders = all.filter((leader) => !leadsAnother(leader, all[0]!));
  return leaders.sort((a, b) => (b.raft?.term ?? 0) - (a.raft?.term ?? 0))[0];
}

/** Addresses of the metadata servers that these servers know. */
export function membersKnownTo(statuses: readonly ServerStatus[]): readonly string[] {
  const addresses = statuses.flatMap((status) => status.metaMembers.map((member) => member.address));
  return [...new Set(addresses)].filter((address) => address !== '');
}
