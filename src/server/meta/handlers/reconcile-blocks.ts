import type { ReconcileBlocks, ReconcileBlocksReply } from '../../../gen/ringfs/v1/meta.ts';
import type { LeaderContext } from '../requests/context.ts';
import { checkHistory } from './hello.ts';

/**
 * Condemns copies of a block node that have no row and are old enough. Throws what
 * `checkHistory` and propose throw.
 */
export async function reconcileBlocks(
  ctx: LeaderContext,
  { copies }: ReconcileBlocks,
): Promise<ReconcileBlocksReply> {
  await checkHistory(ctx, await ctx.cluster());
  const condemned = (await ctx.lead.garbage?.reconcile(copies)) ?? 0;
  ctx.lead.check();
  return { condemned };
}
