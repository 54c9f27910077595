import type { DeleteBlocks } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { BlockContext } from '../context.ts';
import { blockIdFromWire } from '../wire.ts';

/** Deletes copies that garbage collection has marked. Copies that were put since then stay. */
export async function deleteBlocks(context: BlockContext, request: DeleteBlocks): Promise<ReplyBody> {
  const { blockIds, before } = request;
  const ids = blockIds.map(blockIdFromWire);
  context.tiers?.forget(ids);
  return { $case: 'delete', value: await context.local.collect(ids, before) };
}
