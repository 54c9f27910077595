import { unreachable } from '../../../base/assert.ts';
import type { BlockId } from '../../../base/ids.ts';
import { blockOf } from '../../../content/extents.ts';
import { chunkOf } from '../../../core/namespace/extents.ts';
import { extentsSentBy, hasSubject } from '../../../core/namespace/operations.ts';
import type { Attr, Extent, Op } from '../../../gen/ringfs/v1/namespace.ts';

/** A block is sparse if a chunk uses less than this part of it. */
export const USED_PART_MAX = 1 / 2;
/** The same if other chunks or files refer to it too. A copy frees nothing while they do. */
const USED_PART_MAX_SHARED = 1 / 8;

/** The extents of one chunk that lie in one block. */
export interface BlockUse {
  readonly extents: Extent[];
  readonly length: number;
  usedBytes: number;
}

/**
 * The blocks of a chunk whose used bytes are worth a copy, the least used first. `references`
 * counts the extents in all files. Packs are left to the leader.
 */
export function sparseBlocks(
  extents: readonly Extent[],
  unusedBytesMin: number,
  references: ReadonlyMap<BlockId, number> = new Map(),
): BlockUse[] {
  const uses = new Map<BlockId, BlockUse>();
  for (const extent of extents) {
    const id = blockOf(extent);
    if (id === undefined || extent.packable === true) continue;
    const use = uses.get(id) ?? { extents: [], length: extent.blockLength, usedBytes: 0 };
    uses.set(id, use);
    use.extents.push(extent);
    use.usedBytes += extent.length;
  }
  const sparse = [...uses].filter(([id, { extents: own, length, usedBytes }]) => {
    const part = (references.get(id) ?? 0) > own.length ? USED_PART_MAX_SHARED : USED_PART_MAX;
    return usedBytes < length * part && length - usedBytes >= unusedBytesMin;
  });
  return sparse.map(([, use]) => use).sort((a, b) => a.usedBytes - b.usedBytes);
}

/** What a commit may have done to the blocks of a file. */
export interface Cut {
  /** Chunks that may now use only a part of a block. */
  readonly chunks: readonly number[];
  /** At most this many bytes of the file were removed or replaced. */
  readonly bytes: number;
}

/** `before` is undefined if the file is not open. Undefined: nothing was removed or replaced. */
export function cutOf(ops: readonly Op[], before: Attr | undefined, after: Attr): Cut | undefined {
  let written = 0;
  const edges: number[] = [];
  for (const op of ops) {
    const { body } = op;
    if (!hasSubject(body, 'inode') || body.value.ino !== after.ino) continue;
    for (const { length } of extentsSentBy(op)) written += length;
    switch (body.$case) {
      case 'writeExtents':
        if (body.value.keepTimes || before === undefined) break;
        for (const { offset, length } of body.value.extents) edges.push(offset, offset + length);
        break;
      case 'copyRange':
        written += Math.min(body.value.length, Math.max(0, after.size - body.value.offset));
        edges.push(body.value.offset, body.value.offset + body.value.length);
        break;
      case 'fallocate':
        if (body.value.punch) edges.push(body.value.offset, body.value.offset + body.value.length);
        break;
      case 'setAttr':
        if (body.value.size !== undefined) edges.push(body.value.size);
        break;
      case 'appendExtents':
      case 'setXattr':
      case 'removeXattr':
        break;
      default:
        unreachable(body);
    }
  }
  const bytes = (before?.allocatedBytes ?? Number.POSITIVE_INFINITY) + written - after.allocatedBytes;
  if (edges.length === 0 || bytes <= 0 || after.allocatedBytes === 0) return undefined;
  return { chunks: [...new Set(edges.map((edge) => chunkOf(Math.min(edge, after.size - 1))))], bytes };
}
