import { EMPTY_BYTES, toHex } from '../../../base/bytes.ts';
import { asFsError, FsError } from '../../../base/errno.ts';
import type { BlockId } from '../../../base/ids.ts';
import { isPacked, storedLength } from '../../../core/namespace/extents.ts';
import type { Chunk, Extent } from '../../../gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../../../ports/block-service.ts';

/** The stored bytes of an extent in a pack. Throws FsError EIO, ETIMEDOUT. */
export async function readPacked(
  blocks: BlockService,
  extent: Extent,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const [{ blockId, blockOffset }, length] = [extent, storedLength(extent)];
  const data = await blocks.read(toHex(blockId) as BlockId, { offset: blockOffset, length }, signal);
  // The length of a block in the rows is only the word of a client.
  if (data.length !== length) throw new FsError('EIO', 'an extent reaches beyond the end of its pack');
  return data;
}

/**
 * The same chunk with inline bytes in place of each reference to a pack. A client can read each
 * block whose name it knows, and a pack may have files that the client may not read. Packs that
 * pass `mayName` stay. Throws FsError ETIMEDOUT while block nodes are away, and EIO if a pack is
 * lost.
 */
export async function withoutPacks(
  blocks: BlockService,
  chunk: Chunk,
  signal: AbortSignal,
  mayName?: (pack: Uint8Array) => Promise<boolean>,
): Promise<Chunk> {
  const inlined = async (extent: Extent): Promise<Extent> => {
    if (!isPacked(extent) || (await mayName?.(extent.blockId)) === true) return extent;
    const inline = await readPacked(blocks, extent, signal).catch((cause: unknown) => {
      signal.throwIfAborted();
      const code = asFsError(cause).code === 'ETIMEDOUT' ? 'ETIMEDOUT' : 'EIO';
      // The cause may name the pack. Only the log gets it.
      throw new FsError(code, 'the pack of this file cannot be read', { cause });
    });
    return { ...extent, blockId: EMPTY_BYTES, blockOffset: 0, blockLength: 0, inline };
  };
  return { ...chunk, extents: await Promise.all(chunk.extents.map(inlined)) };
}
