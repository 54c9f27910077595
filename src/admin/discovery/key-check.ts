import { EMPTY_BYTES } from '../../base/bytes.ts';
import { ERRNO } from '../../base/errno.ts';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import { metaConnector } from '../../io/grpc/connectors.ts';
import { refusedKeyError } from '../no-servers.ts';

/** A server that is slower leaves the question to the command. */
const ASK_TIMEOUT_MS = 2_000;

/**
 * Throws CliError if the leader refuses the key of a client that this process has. The certificate
 * of a revoked client still opens connections, so no other call would name the cause.
 */
export async function checkClientKey(addresses: readonly string[]): Promise<void> {
  const reason = await refusal(addresses).catch(() => undefined);
  if (reason !== undefined) throw refusedKeyError(reason.replace(/^EACCES: /, ''));
}

/** Only the leader is asked, because a follower may not know a new client yet. */
async function refusal(addresses: readonly string[]): Promise<string | undefined> {
  const connection = await metaConnector().connect(await Promise.any(addresses.map(leaderKnownAt)), {});
  try {
    const hello = { session: 0, nonce: EMPTY_BYTES, client: 'key check', clusterId: '', observer: true };
    const reply = await connection.call({ $case: 'hello', value: hello }, { silenceMs: ASK_TIMEOUT_MS });
    return reply.$case === 'error' && reply.value.errno === ERRNO.EACCES ? reply.value.message : undefined;
  } finally {
    connection.close();
  }
}

/** Rejects if the server does not answer, or knows no leader. */
async function leaderKnownAt(address: string): Promise<string> {
  const { raft, metaMembers } = await callAdmin(address, 'status', {}, ASK_TIMEOUT_MS);
  const leader =
    raft?.role === 'leader' ? address : metaMembers.find(({ id }) => id === raft?.leaderId)?.address;
  if (leader === undefined) throw new Error(`${address} knows no leader`);
  return leader;
}
