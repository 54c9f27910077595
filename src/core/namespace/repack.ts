import { equalBytes } from '../../base/bytes.ts';
import { BLOCK_ID_BYTES, BLOCK_SIZE_BYTES_MAX } from '../../base/limits.ts';
import type { Extent, MovedFile, MovedRange, Repack } from '../../gen/ringfs/v1/namespace.ts';
import { applyBlockDelta, staleBlocks } from './blocks.ts';
import { addToCounters } from './counters.ts';
import { ExtentDelta, isPacked, storedRange } from './extents.ts';
import { holdKey } from './history/keys.ts';
import { blockKey, COUNTERS_KEY, chunkKey, HISTORY_KEY, inodeKey, RECLAIM_KEY } from './keys.ts';
import { done, refused } from './outcome.ts';
import { BLOCK, CHUNK } from './rows.ts';
import type { ApplyOutcome, Rows } from './types.ts';

/**
 * Makes files refer to a new pack. The value is the number of these files.
 *
 * Blocks never change. So an extent within a moved range has the same bytes in the new pack, even
 * if its file has changed since the leader read it. For the same reason no version changes, and no
 * delegation is recalled.
 */
export function repack(rows: Rows, index: number, command: Repack): ApplyOutcome {
  const { blockId, blockLength, files } = command;
  const refusal = packRefusal(
    rows,
    index,
    command,
    files.flatMap(({ ranges }) => ranges),
  );
  if (refusal !== undefined) return refusal;
  // A copy, because a view would keep the memory of the whole command.
  const pack = { blockId: blockId.slice(), blockLength };
  const repacked = files.filter((file) => moveFile(rows, index, file, pack)).map(({ ino }) => ino);
  return { ...done(index, repacked.length), repacked };
}

/** Undefined if extents may refer to the new pack. */
export function packRefusal(
  rows: Rows,
  index: number,
  { blockId, blockLength, uploadedAt }: Omit<Repack, 'files'>,
  ranges: readonly MovedRange[],
): ApplyOutcome | undefined {
  const fits = ranges.every((range) => range.newOffset + range.length <= blockLength);
  if (blockId.length !== BLOCK_ID_BYTES || blockLength > BLOCK_SIZE_BYTES_MAX || !fits) {
    return refused(index, 'EINVAL', 'not a pack of these ranges');
  }
  if ((rows.read(blockKey(blockId), BLOCK)?.length ?? blockLength) !== blockLength) {
    return refused(index, 'EINVAL', 'wrong length of the block');
  }
  if (staleBlocks(rows, [blockId], uploadedAt).length === 0) return undefined;
  return refused(index, 'EAGAIN', 'the pack may have been deleted since its upload');
}

/** The keys of the rows that `repack` reads. */
export function repackKeys({ blockId, files }: Repack): Uint8Array[] {
  const ofFiles = files.flatMap(({ ino, ranges }) => [
    chunkKey(ino, 0),
    inodeKey(ino),
    ...ranges.flatMap((range) => [blockKey(range.blockId), holdKey(ino, range.blockId)]),
  ]);
  return [COUNTERS_KEY, HISTORY_KEY, RECLAIM_KEY, blockKey(blockId), ...ofFiles];
}

/** Returns false if the file has no extent in the ranges any more. */
function moveFile(
  rows: Rows,
  index: number,
  { ino, ranges }: MovedFile,
  pack: Pick<Extent, 'blockId' | 'blockLength'>,
): boolean {
  const chunk = rows.read(chunkKey(ino, 0), CHUNK);
  if (chunk === undefined) return false;
  const { extents, delta } = movedExtents(chunk.extents, ranges, pack);
  if (delta.blocks.size === 0) return false;
  rows.write(chunkKey(ino, 0), CHUNK, { ...chunk, extents });
  addToCounters(rows, index, { blockBytes: applyBlockDelta(rows, index, ino, delta) });
  return true;
}

export function movedExtents(
  before: readonly Extent[],
  ranges: readonly MovedRange[],
  pack: Pick<Extent, 'blockId' | 'blockLength'>,
): { readonly extents: Extent[]; readonly delta: ExtentDelta } {
  const delta = new ExtentDelta();
  const extents = before.map((extent) => {
    const range = isPacked(extent) ? ranges.find((each) => contains(each, extent)) : undefined;
    if (range === undefined) return extent;
    const moved = {
      ...extent,
      ...pack,
      blockOffset: range.newOffset + extent.blockOffset - range.blockOffset,
    };
    delta.remove(extent);
    delta.add(moved);
    return moved;
  });
  return { extents, delta };
}

function contains(range: MovedRange, extent: Extent): boolean {
  const { blockOffset, length } = storedRange(extent);
  const isWithin =
    range.blockOffset <= blockOffset && blockOffset + length <= range.blockOffset + range.length;
  return isWithin && equalBytes(range.blockId, extent.blockId);
}
