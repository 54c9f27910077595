import { knownBlocks as readKnownBlocks } from '../../../core/namespace/read.ts';
import type { KnownBlocksReply, KnownBlocksRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { LeaderContext } from '../requests/context.ts';

/**
 * Tells which blocks have references already, so that the client need not upload them. It is a
 * hint: a commit that relies on it is checked again.
 */
export async function knownBlocks(
  ctx: LeaderContext,
  request: KnownBlocksRequest,
): Promise<KnownBlocksReply> {
  const { blockIds } = request;
  await ctx.replica.readBarrier();
  const known = await readKnownBlocks(ctx.replica.state, blockIds);
  ctx.lead.check();
  return { known };
}
