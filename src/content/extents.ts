import { EMPTY_BYTES, toHex } from '../base/bytes.ts';
import { FsError } from '../base/errno.ts';
import type { BlockId } from '../base/ids.ts';
import type { Pins } from '../base/pins.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import type { BlockReader } from '../ports/block-service.ts';

/** Bytes of a file, as a view. They must not be changed. */
export interface Piece {
  readonly offset: number;
  readonly data: Uint8Array;
}

export function inlineExtent(offset: number, inline: Uint8Array): Extent {
  const { length } = inline;
  return {
    offset,
    length,
    blockId: EMPTY_BYTES,
    blockOffset: 0,
    blockLength: 0,
    inline,
    packable: undefined,
  };
}

/** Undefined for inline content. */
export const blockOf = ({ blockId }: Extent): BlockId | undefined =>
  blockId.length === 0 ? undefined : (toHex(blockId) as BlockId);

/** Callers take missing bytes for a hole. So a short read must fail. */
function complete(data: Uint8Array, id: BlockId, length: number): Uint8Array {
  if (data.length === length) return data;
  throw new FsError('EIO', `a read of ${length} bytes of block ${id} returned ${data.length}`);
}

/**
 * The bytes of the extents, as views into their blocks. The blocks are read in parallel. Throws EIO
 * if a block lacks bytes of an extent.
 */
export async function fetchExtents(
  core: { readonly blocks: BlockReader },
  extents: readonly Extent[],
  signal?: AbortSignal,
  pins?: Pins,
): Promise<Piece[]> {
  const only = extents.length === 1 ? extents[0]! : undefined;
  const onlyBlock = only && blockOf(only);
  if (only !== undefined && onlyBlock !== undefined) {
    const range = { offset: only.blockOffset, length: only.length };
    const data = await core.blocks.read(onlyBlock, range, signal, pins);
    return [{ offset: only.offset, data: complete(data, onlyBlock, only.length) }];
  }
  // One read for each block, from the first needed byte to the last one.
  const blocks = extents.map(blockOf);
  const needed = new Map<BlockId, { readonly from: number; readonly to: number }>();
  extents.forEach(({ blockOffset, length }, at) => {
    const block = blocks[at];
    if (!block) return;
    const { from, to } = needed.get(block) ?? { from: blockOffset, to: 0 };
    needed.set(block, { from: Math.min(from, blockOffset), to: Math.max(to, blockOffset + length) });
  });
  const content = new Map<BlockId, { readonly from: number; readonly data: Uint8Array }>();
  await Promise.all(
    [...needed].map(async ([id, { from, to }]) => {
      const data = await core.blocks.read(id, { offset: from, length: to - from }, signal, pins);
      content.set(id, { from, data: complete(data, id, to - from) });
    }),
  );
  return extents.map(({ offset, length, blockOffset, inline }, at) => {
    const block = blocks[at];
    if (!block) return { offset, data: inline };
    const { from, data } = content.get(block)!;
    return { offset, data: data.subarray(blockOffset - from, blockOffset - from + length) };
  });
}
