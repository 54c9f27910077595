import type { BlockId } from '../../../base/ids.ts';
import type { LocateBlocks, LocateReply } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { BlockContext } from '../context.ts';
import { blockIdFromWire } from '../wire.ts';

/** Tells a client on this machine where copies lie. Leaves out those that are known to be bad. */
export async function locate(context: BlockContext, request: LocateBlocks): Promise<ReplyBody> {
  const { local } = context;
  const ids = request.blockIds.map(blockIdFromWire);
  const places = await Promise.all(
    ids.map(async (id) => (local.isBad(id) ? undefined : local.store.place(id))),
  );
  const copies: LocateReply['copies'] = places.flatMap((place, at) => (place ? [{ at, place }] : []));
  if (copies[0] !== undefined) void sampleRead(context, ids[copies[0].at]!);
  return { $case: 'locate', value: { copies } };
}

/**
 * A client on this machine reads the files by itself, so this node does not see how long it waits.
 * While jobs run, the node therefore times a read of a block that the client wants. Never rejects.
 */
export async function sampleRead({ local, waits, buffers }: BlockContext, id: BlockId): Promise<void> {
  if (!waits.takeSample()) return;
  const served = waits.begin('sample');
  const leaves = await local.store
    .getLeaves(id, { first: 0, count: 1, withHashes: false })
    .catch(() => undefined);
  if (leaves === undefined) return;
  served(0);
  buffers.release(leaves.data);
}
