import { BULK_BYTES_MIN } from '../../../base/limits.ts';
import { decodeBlock } from '../../../content/block-coding.ts';
import { provesBlock } from '../../../content/block-hash.ts';
import { receivedContent, storedBlock } from '../../../content/compressed-block.ts';
import { BlockErrorCode, type PutBlock } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { HashedBlock } from '../../../ports/block-store.ts';
import type { ReplyMemory } from '../../../ports/rpc.ts';
import { ContentCheck } from '../content-check.ts';
import type { BlockContext } from '../context.ts';
import { BlockRequestError, blockIdFromWire, wrongContent } from '../wire.ts';

/** Stores a block. For a client (`replicate`), this node also sends it to the other owners. */
export async function put(
  context: BlockContext,
  request: PutBlock,
  progress?: () => void,
  memory?: ReplyMemory,
): Promise<ReplyBody> {
  if (request.replicate) {
    const [served, bytes] = [context.waits.begin('put'), request.data.length];
    const reply = await putForClient(context, request, progress, memory);
    served(bytes);
    return reply;
  }
  const block = await checked(context, request);
  if (block === undefined) throw wrongContent();
  // The sender takes this report for a confirmation of the content. No report may come before it.
  if (block.data.length >= BULK_BYTES_MIN) progress?.();
  const { existed } = await context.copyBytes.run(
    () => context.local.put(block, request.uploadedAt),
    block.data.length,
    memory?.wait,
  );
  freeDecompressed(context, block);
  context.buffers.release(request.data);
  return { $case: 'put', value: { durableCopies: 1, existed } };
}

async function putForClient(
  context: BlockContext,
  request: PutBlock,
  progress?: () => void,
  memory?: ReplyMemory,
): Promise<ReplyBody> {
  if (!context.ring.joined) {
    throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, 'this node has not joined the ring');
  }
  const id = blockIdFromWire(request.blockId);
  const { uploadedAt = 0, leafHashes } = request;
  const content = receivedContent(request);
  const tiers = request.asCopies !== true && context.tiers?.writesThrough ? context.tiers : undefined;
  const upload = { uploadedAt, progress, onUnused: () => context.buffers.release(request.data) };
  if (tiers === undefined && leafHashes !== undefined && provesBlock(id, content.length, leafHashes)) {
    const check = new ContentCheck(async () => {
      const block = await checked(context, request);
      if (block !== undefined) freeDecompressed(context, block);
      return block !== undefined;
    });
    const block = { id, leafHashes, ...content };
    return { $case: 'put', value: await context.replication.put({ ...upload, block, check }, memory?.wait) };
  }
  const hashed = await checked(context, request);
  if (hashed === undefined) throw wrongContent();
  const written = await tiers?.put(hashed, progress, memory?.wait);
  if (written !== undefined) return { $case: 'put', value: { durableCopies: 1, ...written } };
  const [block, check] = [storedBlock(hashed), new ContentCheck()];
  freeDecompressed(context, hashed);
  return { $case: 'put', value: await context.replication.put({ ...upload, block, check }, memory?.wait) };
}

/** Undefined if the content has another hash. */
async function checked({ workers }: BlockContext, request: PutBlock): Promise<HashedBlock | undefined> {
  const block = await decodeBlock(workers, receivedContent(request));
  return block?.id === blockIdFromWire(request.blockId) ? block : undefined;
}

function freeDecompressed({ buffers }: BlockContext, { data, compressed }: HashedBlock): void {
  if (compressed !== undefined) buffers.release(data);
}
