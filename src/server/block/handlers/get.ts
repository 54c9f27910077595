import type { Wait } from '../../../base/async.ts';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import { bytesAskedFor } from '../../../content/compressed-block.ts';
import { BlockErrorCode, type GetBlock, type GetReply } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import { BlockStoreError } from '../../../ports/block-store.ts';
import type { ReplyMemory } from '../../../ports/rpc.ts';
import type { BlockContext } from '../context.ts';
import { BlockRequestError, blockIdFromWire } from '../wire.ts';
import { sampleRead } from './locate.ts';

/** The reader checks the hashes. A check here too would cost a second pass over every byte. */
export function get(
  context: BlockContext,
  request: GetBlock,
  progress?: () => void,
  memory?: ReplyMemory,
): Promise<ReplyBody> {
  const { tiers } = context;
  const id = blockIdFromWire(request.blockId);
  // Other nodes ask for copies only.
  return tiers?.mayHaveForms === true && request.withUploadedAt !== true
    ? getCopyOrForm(context, id, request, () => tiers.get(id, request, progress), memory)
    : getCopy(context, id, request, memory);
}

async function getCopyOrForm(
  context: BlockContext,
  id: BlockId,
  request: GetBlock,
  getForm: () => Promise<GetReply | undefined>,
  memory?: ReplyMemory,
): Promise<ReplyBody> {
  // The reader has no other node to ask, so a bad copy would hide the form.
  if (request.forwarded === true || request.again === true) {
    await context.gets.run(() => context.local.verify(id), 1, memory?.wait);
  }
  try {
    return await getCopy(context, id, request, memory);
  } catch (error) {
    const value = lacksCopy(error) ? await getForm() : undefined;
    // A drain may have brought a copy since.
    return value === undefined ? await getCopy(context, id, request, memory) : { $case: 'get', value };
  }
}

const lacksCopy = (error: unknown): boolean =>
  (error instanceof BlockRequestError && error.code === BlockErrorCode.NOT_FOUND) ||
  (error instanceof BlockStoreError && error.code === 'corrupt');

async function getCopy(
  context: BlockContext,
  id: BlockId,
  request: GetBlock,
  memory?: ReplyMemory,
): Promise<ReplyBody> {
  // No healing here: it asks other nodes with this same request, and nodes without a good copy
  // would ask each other without end. The scrubber tries again.
  if (context.local.isBad(id)) throw new BlockStoreError('corrupt', `block ${id} is damaged`);
  if (request.place === true) return await placeOf(context, id);
  // Other nodes ask for the upload index, clients do not.
  const served = request.withUploadedAt === true ? undefined : context.waits.begin('get');
  const readCopy = (): Promise<GetReply> => read(context, id, request, memory?.wait);
  const value = await (memory?.produce(bytesAskedFor(request), readCopy) ?? readCopy());
  if (memory === undefined) served?.(value.data.length);
  // Repair can fill the network too, so the time of a get includes that of its reply.
  memory?.afterSent(() => {
    served?.(value.data.length);
    context.buffers.release(value.data);
  });
  return { $case: 'get', value };
}

async function placeOf(context: BlockContext, id: BlockId): Promise<ReplyBody> {
  const place = await context.local.store.place(id);
  if (place === undefined) throw noCopy();
  void sampleRead(context, id);
  return { $case: 'get', value: { data: EMPTY_BYTES, place } };
}

const noCopy = (): Error =>
  new BlockRequestError(BlockErrorCode.NOT_FOUND, 'this node has no copy of the block');

/** If the copy turns out to be damaged, begins to replace it. */
async function read(
  { local, gets, repair }: BlockContext,
  id: BlockId,
  { withUploadedAt, leaves }: GetBlock,
  wait: Wait | undefined,
): Promise<GetReply> {
  if (!gets.tryAcquire()) await gets.acquire(1, wait);
  try {
    if (leaves !== undefined) {
      const part = await local.store.getLeaves(id, leaves);
      if (part === undefined) throw noCopy();
      return part;
    }
    const [entry] = withUploadedAt === true ? await local.store.stat([id]) : [];
    const stored = await local.store.get(id);
    if (stored === undefined) throw noCopy();
    return { data: stored.bytes, length: stored.length, uploadedAt: entry?.uploadedAt };
  } catch (error) {
    if (error instanceof BlockStoreError && error.code === 'corrupt') void repair.heal(id);
    throw error;
  } finally {
    gets.release();
  }
}
