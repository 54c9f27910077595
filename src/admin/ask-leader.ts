import { CallUnknown } from '../io/grpc/admin-client.ts';
import { CliError } from '../text/cli-error.ts';
import type { ClusterClient } from './cluster-client.ts';

const CALL_TIMEOUT_MS = 10_000;

type Answer<T> =
  | { readonly $case: 'done'; readonly value: T }
  | { readonly $case: 'refused'; readonly value: string }
  | { readonly $case: 'notLeader' }
  | undefined;

/** Sends a request that earlier releases may lack, until a leader answers. Throws CliError. */
export function askLeader<T>(
  cluster: ClusterClient,
  request: (leader: string, timeoutMs: number) => Promise<Answer<T>>,
): Promise<T> {
  return cluster.ask(async (leader) => {
    const answer = await request(leader, CALL_TIMEOUT_MS).catch((error: unknown) => {
      if (!(error instanceof CallUnknown)) throw error;
      throw new CliError(
        `the leader at ${leader} is of an earlier release, and does not know this request`,
        'upgrade all servers, and then run: ringfs cluster upgrade',
      );
    });
    if (answer?.$case === 'refused') throw new CliError(answer.value);
    return answer?.$case === 'done' ? { done: answer.value } : { retry: 'the leader has changed' };
  });
}
