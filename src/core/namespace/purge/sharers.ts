import { EMPTY_BYTES, toBinary } from '../../../base/bytes.ts';
import type { Extent } from '../../../gen/ringfs/v1/namespace.ts';
import { isCutPiece, isPacked, storedLength } from '../extents.ts';
import { numberOfKey, TABLE } from '../keys.ts';
import { rowHash } from '../row-hash.ts';
import { CHUNK } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { allChunks, isWhole, type Piece, rowsOfInode } from './scans.ts';

/** Finds content of purged versions that stays, because other rows have it too. */

/** Pieces by the `toBinary` of their block. */
class BlockPieces {
  readonly #pieces = new Map<string, Piece[]>();

  add(extent: Extent): void {
    const [{ blockId, blockOffset }, length] = [extent, storedLength(extent)];
    const pieces = this.of(blockId);
    if (!pieces.some((known) => known.blockOffset === blockOffset && known.length === length)) {
      pieces.push({ blockOffset, length });
    }
    this.#pieces.set(toBinary(blockId), pieces);
  }

  of(blockId: Uint8Array): Piece[] {
    return this.#pieces.get(toBinary(blockId)) ?? [];
  }

  /** A pack can be rewritten without its other bytes. Any other block stays whole. */
  areKeptBy(extent: Extent): boolean {
    const overlaps = ({ blockOffset, length }: Piece): boolean =>
      blockOffset < extent.blockOffset + storedLength(extent) && extent.blockOffset < blockOffset + length;
    return this.of(extent.blockId).some((piece) => !isPacked(extent) || overlaps(piece));
  }
}

/** Shorter content is equal by chance too often, such as a number in a lock file. */
const INLINE_BYTES_MIN = 8;

/**
 * The content of the purged versions. Uploads in parts, clones and restores copy inline content.
 */
export class PurgedContent {
  isEmpty = true;
  readonly #blocks = new BlockPieces();
  readonly #inlineHashes: Set<number> | undefined;

  constructor({ withInline }: { readonly withInline: boolean }) {
    this.#inlineHashes = withInline ? new Set() : undefined;
  }

  add(chunk: Uint8Array): void {
    for (const extent of CHUNK.decode(chunk).extents) {
      this.isEmpty = false;
      if (extent.blockId.length > 0) this.#blocks.add(extent);
      else if (extent.length >= INLINE_BYTES_MIN) {
        this.#inlineHashes?.add(rowHash(EMPTY_BYTES, extent.inline));
      }
    }
  }

  isKeptBy(chunk: Uint8Array): boolean {
    return CHUNK.decode(chunk).extents.some((extent) =>
      extent.blockId.length > 0
        ? this.#blocks.areKeptBy(extent)
        : this.#inlineHashes?.has(rowHash(EMPTY_BYTES, extent.inline)) === true,
    );
  }
}

/**
 * Up to `limit` inodes that keep some of the content. Of `files`, only the present content of the
 * file `present` counts. It reads all chunks.
 */
export async function sharersOf(
  source: RowSource,
  content: PurgedContent,
  { files, present }: { readonly files: ReadonlySet<number>; readonly present: number | undefined },
  limit: number,
): Promise<Set<number>> {
  const sharers = new Set<number>();
  if (content.isEmpty) return sharers;
  for await (const page of allChunks(source)) {
    for (const [key, value] of page) {
      const ino = numberOfKey(key);
      const isPresent = ino === present && key[0] === TABLE.chunk;
      if ((files.has(ino) && !isPresent) || sharers.has(ino)) continue;
      if (!content.isKeptBy(value)) continue;
      sharers.add(ino);
      if (sharers.size === limit) return sharers;
    }
  }
  return sharers;
}

/** Whether a present file keeps a block or piece of which it has overwritten or cut off a part. */
export async function hasOverwrittenBytes(source: RowSource, ino: number): Promise<boolean> {
  const pieces = new BlockPieces();
  const blocks = new Map<string, Extent>();
  for await (const [, value] of rowsOfInode(source, TABLE.chunk, ino)) {
    const { extents } = CHUNK.decode(value);
    if (extents.some(isCutPiece)) return true;
    for (const extent of extents.filter((each) => each.blockId.length > 0 && !isPacked(each))) {
      pieces.add(extent);
      blocks.set(toBinary(extent.blockId), extent);
    }
  }
  return [...blocks.values()].some(({ blockId, blockLength }) => !isWhole(pieces.of(blockId), blockLength));
}
