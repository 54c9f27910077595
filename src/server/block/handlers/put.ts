import { decodeBlock } from '../../../content/block-coding.ts';
import { receivedContent } from '../../../content/compressed-block.ts';
import { BlockErrorCode, type PutBlock } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { ReplyMemory } from '../../../ports/rpc.ts';
import type { BlockContext } from '../context.ts';
import { BlockRequestError, blockIdFromWire } from '../wire.ts';

/** Stores a block. For a client (`replicate`), this node also sends it to the other owners. */
export async function put(
  context: BlockContext,
  request: PutBlock,
  progress?: () => void,
  memory?: ReplyMemory,
): Promise<ReplyBody> {
  const id = blockIdFromWire(request.blockId);
  const { uploadedAt = 0 } = request;
  const block = await decodeBlock(context.workers, receivedContent(request));
  if (block?.id !== id) {
    throw new BlockRequestError(BlockErrorCode.INVALID, 'the content does not have this hash');
  }
  const free = (): void => {
    context.free?.(block.data);
    if (block.compressed !== undefined) context.free?.(block.compressed);
  };
  if (request.replicate) {
    context.rateLimiter.clientServed();
    if (!context.ring.joined) {
      throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, 'this node has not joined the ring');
    }
    const through = request.asCopies === true ? undefined : context.tiers?.put(block, progress, memory?.wait);
    const written = through && (await through);
    if (written !== undefined) return { $case: 'put', value: { durableCopies: 1, ...written } };
    const upload = { block, uploadedAt, progress, onUnused: free };
    return { $case: 'put', value: await context.replication.put(upload, memory?.wait) };
  }
  const { existed } = await context.copyBytes.run(
    () => context.local.put(block, uploadedAt),
    block.data.length,
    memory?.wait,
  );
  free();
  return { $case: 'put', value: { durableCopies: 1, existed } };
}
