import { assert, defined } from '../../base/assert.ts';
import { toBinary } from '../../base/bytes.ts';
import { BLOCK_ID_BYTES } from '../../base/limits.ts';
import type { Extent } from '../../gen/ringfs/v1/namespace.ts';
import type { BlockRow, PackUse } from '../../gen/ringfs/v1/rows.ts';
import { fail } from './context.ts';
import type { ExtentDelta } from './extents.ts';
import { holdKey } from './history/keys.ts';
import { addToHistory } from './history/totals.ts';
import { blockKey, condemnedKey, RECLAIM_KEY } from './keys.ts';
import { changePackUse } from './packs.ts';
import { BLOCK, CONDEMNED, HOLD, RECLAIM } from './rows.ts';
import type { Rows } from './types.ts';

/**
 * Reference counts of blocks. A block is condemned when its last reference goes. Its row stays, and
 * is listed in the order of condemnation. A new reference revives the block, unless its copies may
 * have been deleted already (see reclaim.ts).
 */

/**
 * Changes the reference counts after a change of the file `ino`. Returns the change in the length
 * of all blocks with references. Throws EINVAL if an extent disagrees with the length of its block.
 */
export function applyBlockDelta(rows: Rows, index: number, ino: number, delta: ExtentDelta): number {
  if (delta.conflict) fail('EINVAL', 'one block with two lengths');
  if (rows.countsReferences === false || delta.blocks.size === 0) return 0;
  let bytes = 0;
  const blocks = [...delta.blocks.values()].filter(
    (block) => block.refs !== 0 || block.packedBytes !== 0 || block.packedFar,
  );
  rows.require(blocks.map((block) => blockKey(block.id)));
  if (rows.past !== undefined) {
    rows.require(blocks.flatMap(({ id, refs }) => (refs < 0 ? [holdKey(ino, id)] : [])));
  }
  for (const block of blocks) {
    const { id, length, refs } = block;
    const row = rows.read(blockKey(id), BLOCK);
    if (row !== undefined && row.length !== length) fail('EINVAL', 'wrong length of the block');
    const holds = Number(refs < 0 && rows.past?.hold(ino, id, row?.born ?? 0) === true);
    const pack = changePackUse(rows, index, ino, row?.pack, block);
    bytes += changeReferences(rows, index, { id, length, refs, holds, pack });
  }
  return bytes;
}

/** Makes all earlier versions of a file hold a block. Returns what `applyBlockDelta` returns. */
export function addHold(rows: Rows, index: number, ino: number, id: Uint8Array, length: number): number {
  const isNew = rows.read(holdKey(ino, id), HOLD) === undefined;
  rows.write(holdKey(ino, id), HOLD, { born: 0, died: index });
  if (!isNew) return 0;
  addToHistory(rows, { pastRows: 1 });
  const pack = rows.read(blockKey(id), BLOCK)?.pack;
  return changeReferences(rows, index, { id, length, refs: 0, holds: 1, pack });
}

/** Ends a hold on a block. Returns what `applyBlockDelta` returns. */
export function releaseHold(rows: Rows, index: number, id: Uint8Array): number {
  const { length, pack } = defined(rows.read(blockKey(id), BLOCK), 'the row of a held block');
  return changeReferences(rows, index, { id, length, refs: 0, holds: -1, pack });
}

interface ReferenceChange {
  readonly id: Uint8Array;
  readonly length: number;
  /** Added to the number of extents. */
  readonly refs: number;
  readonly holds: number;
  readonly pack: PackUse | undefined;
}

function changeReferences(rows: Rows, index: number, change: ReferenceChange): number {
  const { id, length, pack } = change;
  const key = blockKey(id);
  const row = rows.read(key, BLOCK);
  const before = row?.refs ?? 0;
  const refs = before + change.refs + change.holds;
  const holds = (row?.holds ?? 0) + change.holds;
  assert(refs >= holds && holds >= 0, 'a block is not released more often than referenced');
  if (row !== undefined && row.condemnedAt !== 0) rows.del(condemnedKey(row.condemnedAt, id));
  const condemnedAt = refs === 0 ? index : 0;
  if (refs === 0) {
    // Only this command writes keys with its index, so the store has no such row.
    rows.knownAbsent(condemnedKey(index, id));
    rows.write(condemnedKey(index, id), CONDEMNED, { length });
  }
  const born = before > 0 ? row?.born : rows.past && index;
  const next = { refs, length, condemnedAt, version: index, pack, born, holds: holds || undefined };
  rows.write(key, BLOCK, next);
  const held = Number(isOnlyHeld(next)) - Number(isOnlyHeld(row));
  if (held !== 0) addToHistory(rows, { heldBytes: held * length });
  return (Number(refs > 0) - Number(before > 0)) * length;
}

/** Whether only snapshots keep the block. */
export const isOnlyHeld = (row: BlockRow | undefined): boolean => row !== undefined && row.refs === row.holds;

/**
 * The blocks of `extents` that must be uploaded again, because copies with the upload index
 * `uploadedAt` may have been deleted. Only blocks without references can be among them. The state
 * before the commit decides. A block with references then keeps its copies while the commit is
 * applied.
 */
export function staleUploads(rows: Rows, extents: readonly Extent[], uploadedAt: number): Uint8Array[] {
  if (extents.length === 0) return [];
  const named = new Map<string, Uint8Array>();
  // An invalid block id is refused later, by the operation itself.
  for (const { blockId } of extents) {
    if (blockId.length === BLOCK_ID_BYTES) named.set(toBinary(blockId), blockId);
  }
  return named.size === 0 ? [] : staleBlocks(rows, [...named.values()], uploadedAt);
}

/** Like `staleUploads`, for valid identifiers. */
export function staleBlocks(rows: Rows, ids: readonly Uint8Array[], uploadedAt: number): Uint8Array[] {
  rows.require([RECLAIM_KEY, ...ids.map(blockKey)]);
  const floor = rows.read(RECLAIM_KEY, RECLAIM)?.floor ?? 0;
  return ids.filter((id) => {
    const row = rows.read(blockKey(id), BLOCK);
    if (row === undefined) return uploadedAt < floor;
    return row.refs === 0 && uploadedAt < (row.fence ?? 0);
  });
}
