import type { LocateBlocks, LocateReply } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { BlockContext } from '../context.ts';
import { blockIdFromWire } from '../wire.ts';

/** Tells a client on this machine where copies lie. Leaves out those that are known to be bad. */
export async function locate(
  { local, rateLimiter }: BlockContext,
  request: LocateBlocks,
): Promise<ReplyBody> {
  rateLimiter.clientServed();
  const ids = request.blockIds.map(blockIdFromWire);
  const places = await Promise.all(
    ids.map(async (id) => (local.isBad(id) ? undefined : local.store.place(id))),
  );
  const copies: LocateReply['copies'] = places.flatMap((place, at) => (place ? [{ at, place }] : []));
  return { $case: 'locate', value: { copies } };
}
