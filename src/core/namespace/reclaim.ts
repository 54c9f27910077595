import { BLOCK_ID_BYTES, BLOCK_SIZE_BYTES_MAX } from '../../base/limits.ts';
import { addSaturating } from '../../base/saturate.ts';
import type { CondemnBlocks, DropBlocks, MarkBlocks } from '../../gen/ringfs/v1/namespace.ts';
import { blockKey, condemnedKey, RECLAIM_KEY } from './keys.ts';
import { done, refused } from './outcome.ts';
import { BLOCK, CONDEMNED, RECLAIM } from './rows.ts';
import { endForms } from './tiers/forms.ts';
import type { ApplyOutcome, Rows } from './types.ts';

/**
 * Garbage collection of blocks: the part of the state machine. docs/internals/garbage.md has the
 * terms and the proof.
 *
 * Each copy and each commit carries an upload index: the highest log index that the client knew
 * when it put the block. Once a condemned block is marked at index D, copies with an upload index
 * below D may be deleted, at any time and by any node. From then on, only commits with an upload
 * index of at least D revive the block. When the row is dropped, D is merged into the floor: the
 * highest mark of all dropped rows. The floor takes the place of D for blocks without a row.
 */

/** Condemns blocks that have copies but no row. The value is the number of blocks condemned now. */
export function condemnBlocks(rows: Rows, index: number, { copies }: CondemnBlocks): ApplyOutcome {
  if (
    !copies.every(
      ({ blockId, length }) => blockId.length === BLOCK_ID_BYTES && length <= BLOCK_SIZE_BYTES_MAX,
    )
  ) {
    return refused(index, 'EINVAL', 'not a block');
  }
  rows.require([RECLAIM_KEY, ...copies.map(({ blockId }) => blockKey(blockId))]);
  // The block may have had a row before. Then some of its copies may have been deleted already.
  const fence = rows.read(RECLAIM_KEY, RECLAIM)?.floor ?? 0;
  let condemned = 0;
  for (const { blockId, length } of copies) {
    const key = blockKey(blockId);
    if (rows.read(key, BLOCK) !== undefined) continue;
    rows.write(key, BLOCK, { refs: 0, length, condemnedAt: index, version: index, fence });
    rows.knownAbsent(condemnedKey(index, blockId));
    rows.write(condemnedKey(index, blockId), CONDEMNED, { length });
    condemned++;
  }
  return done(index, condemned);
}

/**
 * Marks condemned blocks. Skips blocks that were revived meanwhile or are already marked. The value
 * is the number of blocks marked now.
 */
export function markBlocks(rows: Rows, index: number, { blocks }: MarkBlocks): ApplyOutcome {
  if (!blocks.every(({ blockId }) => blockId.length === BLOCK_ID_BYTES)) {
    return refused(index, 'EINVAL', 'not a block id');
  }
  rows.require(blocks.flatMap((b) => [blockKey(b.blockId), condemnedKey(b.condemnedAt, b.blockId)]));
  const marked: Uint8Array[] = [];
  for (const { blockId, condemnedAt } of blocks) {
    const row = rows.read(blockKey(blockId), BLOCK);
    if (row === undefined || row.condemnedAt === 0 || row.condemnedAt !== condemnedAt) continue;
    const key = condemnedKey(condemnedAt, blockId);
    if ((rows.read(key, CONDEMNED)?.markedAt ?? 0) !== 0) continue;
    rows.write(blockKey(blockId), BLOCK, { ...row, version: index, fence: index });
    rows.write(key, CONDEMNED, { length: row.length, markedAt: index });
    marked.push(blockId);
  }
  endForms(rows, marked);
  return done(index, marked.length);
}

/**
 * Drops the rows of marked blocks. Skips blocks that were revived meanwhile, or condemned and
 * marked again. The value is the number of rows dropped now.
 */
export function dropBlocks(rows: Rows, index: number, { blocks }: DropBlocks): ApplyOutcome {
  if (!blocks.every(({ blockId }) => blockId.length === BLOCK_ID_BYTES)) {
    return refused(index, 'EINVAL', 'not a block id');
  }
  rows.require([RECLAIM_KEY, ...blocks.map(({ blockId }) => blockKey(blockId))]);
  const before = rows.read(RECLAIM_KEY, RECLAIM);
  let floor = before?.floor ?? 0;
  let dropped = 0;
  let bytes = 0;
  for (const { blockId, markedAt } of blocks) {
    const row = rows.read(blockKey(blockId), BLOCK);
    if (row === undefined || row.condemnedAt === 0 || markedAt === 0 || row.fence !== markedAt) continue;
    const key = condemnedKey(row.condemnedAt, blockId);
    // The fence alone is not enough: condemnBlocks sets one before the block is marked.
    if (rows.read(key, CONDEMNED)?.markedAt !== markedAt) continue;
    rows.del(blockKey(blockId));
    rows.del(key);
    floor = Math.max(floor, markedAt);
    dropped++;
    bytes += row.length;
  }
  if (dropped > 0) {
    const droppedBlocks = addSaturating(before?.droppedBlocks ?? 0, dropped);
    const droppedBytes = addSaturating(before?.droppedBytes ?? 0, bytes);
    rows.write(RECLAIM_KEY, RECLAIM, { floor, droppedBlocks, droppedBytes, version: index });
  }
  return done(index, dropped);
}
