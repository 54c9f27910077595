import { HELLO_TIMEOUT_MS } from '../../../base/limits.ts';
import { knownLevel, LEVEL, LEVEL_MIN, releaseRefusal } from '../../../core/namespace/level.ts';
import type { HelloReply, MetaReply, MetaRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { RpcConnection } from '../../../ports/rpc.ts';
import { isUnknownRequest } from './request-errors.ts';

/** A server knows the level of its cluster, so only a low level leaves its release in doubt. */
export const mayBeOutdated = ({ clusterId, cluster }: HelloReply): boolean =>
  clusterId !== '' && knownLevel(cluster) < LEVEL_MIN;

/**
 * Why the server is too old for this release, or undefined. RingFS 0.4.0 tells no highest level,
 * but it is the first release that knows this request, which has no effect here. Throws RpcError.
 */
export async function serverRefusal(
  connection: RpcConnection<MetaRequest, MetaReply>,
  address: string,
): Promise<string | undefined> {
  const probe = { $case: 'releasesFinished', value: { id: 0 } } as const;
  const reply = await connection.call(probe, { silenceMs: HELLO_TIMEOUT_MS });
  const lacksIt = reply.$case === 'error' && isUnknownRequest(reply.value);
  return releaseRefusal(`the server at ${address}`, lacksIt ? undefined : LEVEL.readmission);
}
