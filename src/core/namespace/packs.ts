import { FILES_PER_PACK_MAX } from '../../base/limits.ts';
import type { PackUse } from '../../gen/ringfs/v1/rows.ts';
import type { BlockDelta } from './extents.ts';
import { sparsePackKey } from './keys.ts';
import { SPARSE_PACK } from './rows.ts';
import type { Rows } from './types.ts';

/**
 * A pack is a block that several small files share. It lives as long as the last of them. Its row
 * tells how much of it is used, and by which files. See docs/internals/packs.md.
 */

/** Whether a pack of `length` bytes should be rewritten: less than half of it is used. */
export function isSparse(use: PackUse | undefined, length: number): boolean {
  return use !== undefined && !use.pinned && use.usedBytes * 2 < length;
}

/**
 * Returns the use of a block as a pack after a change of the file `ino`, and updates the index of
 * sparse packs. Undefined: no packable extent refers to the block.
 */
export function changePackUse(
  rows: Rows,
  index: number,
  ino: number,
  before: PackUse | undefined,
  change: BlockDelta,
): PackUse | undefined {
  const after = useAfter(ino, before, change);
  if (isSparse(after, change.length)) rows.write(sparsePackKey(change.id), SPARSE_PACK, { version: index });
  else if (isSparse(before, change.length)) rows.del(sparsePackKey(change.id));
  return after;
}

function useAfter(ino: number, before: PackUse | undefined, change: BlockDelta): PackUse | undefined {
  const usedBytes = (before?.usedBytes ?? 0) + change.packedBytes;
  if (usedBytes === 0) return undefined;
  const listed = before?.inos ?? [];
  const inos = change.packedBytes <= 0 || listed.includes(ino) ? listed : [...listed, ino];
  const pinned = before?.pinned === true || change.packedFar || inos.length > FILES_PER_PACK_MAX;
  return { usedBytes, inos: pinned ? [] : inos, pinned };
}
