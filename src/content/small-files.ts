import { assert } from '../base/assert.ts';
import { EMPTY_BYTES } from '../base/bytes.ts';
import { INLINE_BYTES_MAX, SEAL_BYTES } from '../base/limits.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import type { BlockService, Sealing } from '../ports/block-service.ts';
import { inlineExtent } from './extents.ts';
import { PieceCipher } from './piece-cipher.ts';

/** `secret`: the content key. */
export function sealingWith(secret: Uint8Array, putPack: Sealing['putPack']): Sealing {
  const cipher = new PieceCipher(secret);
  return { seal: (content) => cipher.seal(content), open: (piece) => cipher.open(piece), putPack };
}

/**
 * The whole content of a small file as inline extents. They are sealed if the cluster is encrypted,
 * which needs `LEVEL.sealedPieces`. Otherwise they are views of `content`.
 */
export function smallExtents(
  { sealing }: Pick<BlockService, 'sealing'>,
  content: Uint8Array,
  isPackable = false,
): Extent[] {
  const pieces = sealing?.seal(content);
  return Array.from({ length: Math.ceil(content.length / INLINE_BYTES_MAX) }, (_, number) => {
    const offset = number * INLINE_BYTES_MAX;
    const extent = inlineExtent(
      offset,
      pieces?.[number] ?? content.subarray(offset, offset + INLINE_BYTES_MAX),
    );
    if (isPackable) extent.packable = true;
    if (pieces === undefined) return extent;
    return { ...extent, length: extent.length - SEAL_BYTES, sealed: { skip: 0, length: extent.length } };
  });
}

/** Whether the bytes of an extent are still to be moved into a pack. */
export const isWaiting = ({ packable, inline }: Extent): boolean => packable === true && inline.length > 0;

export interface Pack {
  readonly blockId: Uint8Array;
  readonly blockLength: number;
  readonly uploadedAt: number;
}

/** Turns the waiting extents of a pack into references. It must get all of them, in order. */
export function packReferences({ blockId, blockLength }: Pack): (extent: Extent) => Extent {
  let end = 0;
  return (extent) => {
    if (!isWaiting(extent)) return extent;
    const blockOffset = end;
    end += extent.inline.length;
    assert(end <= blockLength, 'the extents lie in the pack');
    return { ...extent, blockId, blockOffset, blockLength, inline: EMPTY_BYTES };
  };
}
