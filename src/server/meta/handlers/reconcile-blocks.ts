import type { ReconcileBlocks, ReconcileBlocksReply } from '../../../gen/ringfs/v1/meta.ts';
import type { LeaderContext } from '../context.ts';

/**
 * Condemns copies of a block node that have no row and are old enough. Throws what propose throws.
 */
export async function reconcileBlocks(
  ctx: LeaderContext,
  { copies }: ReconcileBlocks,
): Promise<ReconcileBlocksReply> {
  const condemned = (await ctx.lead.garbage?.reconcile(copies)) ?? 0;
  ctx.lead.check();
  return { condemned };
}
