import type { BlockId } from '../../../base/ids.ts';
import { takesBlocks } from '../../../core/namespace/block-nodes.ts';
import { BlockErrorCode, type ConfirmReplicas } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { BlockContext } from '../context.ts';
import { OwnersInOrder } from '../owners-in-order.ts';
import { BlockRequestError, blockIdFromWire } from '../wire.ts';

/**
 * Says which blocks this node owns, has and keeps. The asking node drops its own copies once all
 * owners have confirmed theirs, see ExcessReplicas.
 */
export async function confirm(
  context: BlockContext,
  request: ConfirmReplicas,
  progress?: () => void,
): Promise<ReplyBody> {
  const { nodeId, ring, registry, local, replicas } = context;
  const { blockIds, uploadedAt, read } = request;
  if (uploadedAt.length !== blockIds.length || read.length !== blockIds.length) {
    throw new BlockRequestError(BlockErrorCode.INVALID, 'the lists have different lengths');
  }
  const { own } = registry;
  if (!ring.joined || own === undefined || !takesBlocks(own)) {
    throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, 'copies on this node do not count now');
  }
  const ids = blockIds.map(blockIdFromWire);
  const owners = new OwnersInOrder(ring, replicas);
  const owned: boolean[] = [];
  for (const id of ids) owned.push((await owners.of(id)).some((member) => member.nodeId === nodeId));
  // Only owned copies: this call raises their upload indexes, which costs a write for each.
  const copies = ids.flatMap((id, i) => (owned[i] ? [{ id, uploadedAt: uploadedAt[i]! }] : []));
  const kept = await local.confirm(copies);
  let next = 0;
  const confirmed = owned.map((isOwned) => isOwned && kept[next++] === true);
  // One at a time, so that reads of clients are not delayed much.
  for (const [i, id] of ids.entries()) {
    if (!confirmed[i] || !read[i]) continue;
    confirmed[i] = await isGood(context, id);
    progress?.();
  }
  return { $case: 'confirm', value: { confirmed } };
}

async function isGood({ gets, local, repair }: BlockContext, id: BlockId): Promise<boolean> {
  const state = await gets.run(() => local.verify(id));
  // The asking node keeps its copy now, so healing can fetch that one.
  if (state === 'corrupt') void repair.heal(id);
  return state === 'good';
}
