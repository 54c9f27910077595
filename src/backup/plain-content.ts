import { concatBytes, EMPTY_BYTES, fromHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { PACKED_FILE_BYTES_MAX } from '../base/limits.ts';
import { LruMap } from '../base/lru-map.ts';
import { hashBlock } from '../content/block-hash.ts';
import { ContentCipher } from '../content/content-cipher.ts';
import { blockOf, inlineExtent } from '../content/extents.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { ContentKey } from '../ports/transport-keys.ts';
import type { Repository } from './repository.ts';

/** The files of a pack are near each other in a tree, but they fill several commits. */
const CACHED_PACKS_MAX = 4;

/** Makes the block that a client of the cluster would make of this content. */
export type Encrypt = (content: Uint8Array) => HashedBlock;

export function encryptingWith({ secret }: ContentKey): Encrypt {
  const cipher = new ContentCipher(secret);
  return (content) => hashBlock(cipher.encrypt(content));
}

export interface PlainContentComponents {
  readonly repository: Repository;
  readonly encrypt: Encrypt;
  /** Checks the block of an extent, and reads it unless it is `known`. */
  readonly blockOf: (
    extent: Extent,
    path: Uint8Array,
    known: HashedBlock | undefined,
  ) => Promise<HashedBlock>;
}

/** Extents of one operation, in their order. */
interface Taken {
  readonly extents: readonly Extent[];
  readonly path: Uint8Array;
  /** The extents are all of a small file, which becomes sealed pieces. */
  readonly seals: boolean;
}

/** Gets what takes the place of the extents of one commit. */
export interface Rewriter {
  seal(extents: readonly Extent[], content: Uint8Array): void;
  move(block: HashedBlock, places: ReadonlyMap<Extent, Extent>): void;
}

/**
 * Rewrites the inline and packed content of a plain backup for an encrypted cluster. A pack cannot
 * be encrypted as a whole: the leader could then neither hide nor erase the bytes of one file.
 */
export class PlainContent {
  readonly #c: PlainContentComponents;
  /** By their first extents. */
  readonly #taken = new WeakMap<Extent, Taken>();
  readonly #packs = new LruMap<BlockId, HashedBlock>(CACHED_PACKS_MAX);

  constructor(components: PlainContentComponents) {
    this.#c = components;
  }

  /** Takes the extents of one operation that `rewrite` will replace, and returns the others. */
  take(all: readonly Extent[], path: Uint8Array, seals: boolean): Extent[] {
    const isTaken = ({ inline, packable }: Extent): boolean =>
      seals || inline.length > 0 || packable === true;
    const extents = all.filter(isTaken);
    if (extents.length > 0) this.#taken.set(extents[0]!, { extents, path, seals });
    return all.filter((extent) => !isTaken(extent));
  }

  /** `all` are the extents of one commit. Throws DamageError and ObjectStoreError. */
  async rewrite(all: readonly Extent[], rewriter: Rewriter): Promise<void> {
    const taken = all.flatMap((extent) => this.#taken.get(extent) ?? []);
    const inSmallBlocks = taken
      .flatMap(({ extents }) => extents)
      .filter(({ blockLength }) => blockLength <= PACKED_FILE_BYTES_MAX);
    const small = await this.#c.repository.smallBlocks(
      new Set(inSmallBlocks.flatMap((extent) => blockOf(extent) ?? [])),
    );
    for (const { extents, path, seals } of taken) {
      const bytes: Uint8Array[] = [];
      for (const extent of extents) bytes.push(await this.#bytesOf(extent, path, small));
      if (seals) rewriter.seal(extents, concatBytes(bytes));
      else this.#move(extents, concatBytes(bytes), rewriter);
    }
  }

  /** The extents fit one block, because an operation has few, and none is longer than 32 KiB. */
  #move(extents: readonly Extent[], content: Uint8Array, rewriter: Rewriter): void {
    const block = this.#c.encrypt(content);
    const place = { blockId: fromHex(block.id), blockLength: block.data.length };
    const places = new Map<Extent, Extent>();
    let blockOffset = 0;
    for (const extent of extents) {
      const { offset, length } = extent;
      places.set(extent, { ...inlineExtent(offset, EMPTY_BYTES), ...place, length, blockOffset });
      blockOffset += length;
    }
    rewriter.move(block, places);
  }

  async #bytesOf(
    extent: Extent,
    path: Uint8Array,
    small: ReadonlyMap<BlockId, HashedBlock>,
  ): Promise<Uint8Array> {
    const id = blockOf(extent);
    if (id === undefined) return extent.inline;
    const block = await this.#c.blockOf(extent, path, small.get(id) ?? this.#packs.get(id));
    if (!small.has(id)) this.#packs.set(id, block);
    return block.data.subarray(extent.blockOffset, extent.blockOffset + extent.length);
  }
}
