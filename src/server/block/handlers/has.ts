import type { HasBlocks } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { BlockContext } from '../context.ts';
import { blockIdFromWire } from '../wire.ts';

export async function has(context: BlockContext, request: HasBlocks): Promise<ReplyBody> {
  const ids = request.blockIds.map(blockIdFromWire);
  const present = await context.local.has(ids, request.uploadedAt);
  return { $case: 'has', value: { present } };
}
