import { fromHex } from '../../../base/bytes.ts';
import { BLOCK_IDS_PER_CALL_MAX } from '../../../base/limits.ts';
import {
  type BlockIdRange,
  CopyState,
  type DeleteBlocks,
  type DigestRanges,
  type HasBlocks,
  type ListBlocks,
  type RangeDigest,
  type VerifyBlocks,
} from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { IdRange } from '../../../ports/block-store.ts';
import type { ReplyMemory } from '../../../ports/rpc.ts';
import type { BlockContext } from '../context.ts';
import { blockIdFromWire } from '../wire.ts';

/** The requests with which servers and fsck look after the copies of this node. */

const rangeFromWire = ({ after, until }: BlockIdRange): IdRange => ({
  after: after.length === 0 ? undefined : blockIdFromWire(after),
  until: until.length === 0 ? undefined : blockIdFromWire(until),
});

export async function has(context: BlockContext, request: HasBlocks): Promise<ReplyBody> {
  const ids = request.blockIds.map(blockIdFromWire);
  const present = await context.local.has(ids, request.uploadedAt, request.inFiles);
  return { $case: 'has', value: { present } };
}

export async function list(context: BlockContext, request: ListBlocks): Promise<ReplyBody> {
  const { after, until } = rangeFromWire(request);
  const limit = Math.min(request.limit || BLOCK_IDS_PER_CALL_MAX, BLOCK_IDS_PER_CALL_MAX);
  const entries = await context.local.store.list(after, until, limit);
  return {
    $case: 'list',
    value: {
      blockIds: entries.map((entry) => fromHex(entry.id)),
      lengths: entries.map((entry) => entry.length),
      uploadedAt: entries.map((entry) => entry.uploadedAt),
      end: entries.length < limit,
    },
  };
}

export async function digests(
  { local }: BlockContext,
  { ranges }: DigestRanges,
  progress?: () => void,
): Promise<ReplyBody> {
  const found: RangeDigest[] = [];
  for (const range of ranges) found.push(await local.digest(rangeFromWire(range), progress));
  return { $case: 'digests', value: { digests: found } };
}

const STATES = { good: CopyState.GOOD, missing: CopyState.MISSING, corrupt: CopyState.CORRUPT } as const;

/** Reads and hashes copies for `ringfs fsck`. One at a time, so that clients are not held up. */
export async function verify(
  context: BlockContext,
  request: VerifyBlocks,
  progress?: () => void,
  memory?: ReplyMemory,
): Promise<ReplyBody> {
  const { gets, local, repair } = context;
  const states: CopyState[] = [];
  for (const id of request.blockIds.map(blockIdFromWire)) {
    if (request.heal) await repair.heal(id);
    states.push(STATES[await gets.run(() => local.verify(id), 1, memory?.wait)]);
    progress?.();
  }
  return { $case: 'verify', value: { states } };
}

/** Deletes copies that garbage collection has marked. Copies that were put since then stay. */
export async function deleteBlocks(context: BlockContext, request: DeleteBlocks): Promise<ReplyBody> {
  const { blockIds, before } = request;
  const ids = blockIds.map(blockIdFromWire);
  context.tiers?.forget(ids);
  return { $case: 'delete', value: await context.local.collect(ids, before) };
}
