import { EMPTY_BYTES, toHex } from '../base/bytes.ts';
import { FsError } from '../base/errno.ts';
import type { BlockId } from '../base/ids.ts';
import type { Pins } from '../base/pins.ts';
import { storedLength, storedRange } from '../core/namespace/extents.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import { type BlockName, type BlockReader, sealedPackName } from '../ports/block-service.ts';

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
    sealed: undefined,
  };
}

/** Undefined for inline content. */
export const blockOf = ({ blockId }: Extent): BlockId | undefined =>
  blockId.length === 0 ? undefined : (toHex(blockId) as BlockId);

/** The name under which the block of an extent is read. Undefined for inline content. */
export function nameOf(extent: Extent): BlockName | undefined {
  const id = blockOf(extent);
  return id && extent.sealed ? sealedPackName(id) : id;
}

/** The content of an extent, from the bytes that it keeps. Throws FsError EIO. */
export function contentIn(
  { sealing }: BlockReader,
  { sealed, length }: Extent,
  stored: Uint8Array,
): Uint8Array {
  if (sealed === undefined) return stored;
  const content = sealing?.open(stored).subarray(sealed.skip, sealed.skip + length);
  if (content?.length === length) return content;
  throw new FsError('EIO', 'a sealed extent has no content');
}

/** Callers take missing bytes for a hole. So a short read must fail. */
function complete(data: Uint8Array, id: BlockName, length: number): Uint8Array {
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
  const onlyBlock = only && nameOf(only);
  if (only !== undefined && onlyBlock !== undefined) {
    const range = { offset: only.blockOffset, length: storedLength(only) };
    const data = await core.blocks.read(onlyBlock, range, signal, pins);
    return [
      { offset: only.offset, data: contentIn(core.blocks, only, complete(data, onlyBlock, range.length)) },
    ];
  }
  // One read for each block, from the first needed byte to the last one.
  const blocks = extents.map(nameOf);
  const needed = new Map<BlockName, { readonly from: number; readonly to: number }>();
  extents.forEach((extent, at) => {
    const { blockOffset, length } = storedRange(extent);
    const block = blocks[at];
    if (!block) return;
    const { from, to } = needed.get(block) ?? { from: blockOffset, to: 0 };
    needed.set(block, { from: Math.min(from, blockOffset), to: Math.max(to, blockOffset + length) });
  });
  const content = new Map<BlockName, { readonly from: number; readonly data: Uint8Array }>();
  await Promise.all(
    [...needed].map(async ([id, { from, to }]) => {
      const data = await core.blocks.read(id, { offset: from, length: to - from }, signal, pins);
      content.set(id, { from, data: complete(data, id, to - from) });
    }),
  );
  return extents.map((extent, at) => {
    const [{ offset, blockOffset, inline }, block] = [extent, blocks[at]];
    if (!block) return { offset, data: contentIn(core.blocks, extent, inline) };
    const { from, data } = content.get(block)!;
    const stored = data.subarray(blockOffset - from, blockOffset - from + storedLength(extent));
    return { offset, data: contentIn(core.blocks, extent, stored) };
  });
}
