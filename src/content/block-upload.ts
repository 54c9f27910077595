import { defined } from '../base/assert.ts';
import { deferred, forEachLimited } from '../base/async.ts';
import { EMPTY_BYTES, fromHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../ports/block-service.ts';
import type { KeptBlocks, MetaService } from '../ports/meta-service.ts';
import { type PlannedBlock, wholeBlock } from './block-cutter.ts';

export interface BlockTarget {
  readonly meta: Pick<MetaService, 'seenIndex'>;
  readonly blocks: Pick<BlockService, 'put' | 'encryptedLength' | 'sealing'>;
}

/**
 * Blocks on their way into a commit. All new content reaches the block ring through this class.
 * The proof in docs/internals/garbage.md needs its order: note the index, put the blocks, and only
 * then send extents that name them.
 */
export class BlockUpload {
  /** The highest log index that was known before the first put. The commit must carry it. */
  readonly uploadedAt: number;
  readonly #blocks: BlockTarget['blocks'];
  readonly #planned: PlannedBlock[];
  /** By index of `#planned`, as far as they are known. */
  readonly #ids: (BlockId | undefined)[] = [];
  readonly #lengths: number[];
  /** Indexes of the durable blocks. They stay when other blocks fail. */
  readonly #stored = new Set<number>();
  readonly #named = deferred();
  #unnamed: number;

  constructor({ meta, blocks }: BlockTarget, planned: readonly PlannedBlock[]) {
    this.uploadedAt = meta.seenIndex();
    this.#blocks = blocks;
    this.#planned = [...planned];
    this.#lengths = planned.map(({ data }) => blocks.encryptedLength?.(data.length) ?? data.length);
    this.#unnamed = planned.length;
  }

  /** Indexes of the blocks that are not stored yet. */
  get missing(): number[] {
    return [...this.#planned.keys()].filter((index) => !this.#stored.has(index));
  }

  /** Whether all blocks have their identifiers. */
  get isNamed(): boolean {
    return this.#unnamed === 0;
  }

  /** Resolves when the last block gets its identifier. A put that fails may give none. */
  get named(): Promise<void> {
    return this.#named.promise;
  }

  /** The content of the blocks that are not stored yet. All blocks must be named. */
  unstored(): [BlockId, Uint8Array][] {
    return this.missing.map((index) => [this.#idOf(index), this.#planned[index]!.data]);
  }

  #idOf(index: number): BlockId {
    return defined(this.#ids[index], 'a named block');
  }

  #name(index: number, id: BlockId): void {
    if (this.#ids[index] === undefined && --this.#unnamed === 0) this.#named.resolve();
    this.#ids[index] = id;
  }

  /** Stores one block, and returns the bytes of its content. Throws FsError. */
  async put(index: number, signal?: AbortSignal): Promise<number> {
    const { data, extents } = defined(this.#planned[index], 'a planned block');
    this.#name(index, await this.#blocks.put(data, signal, (id) => this.#name(index, id)));
    this.#stored.add(index);
    // The writer has its own reference to the bytes. A packed block would be in memory twice.
    this.#planned[index] = { data: EMPTY_BYTES, extents };
    return data.length;
  }

  /** All blocks must be named. */
  extents(): Extent[] {
    return this.#planned.flatMap(({ extents }, index) => {
      const [blockId, blockLength] = [fromHex(this.#idOf(index)), this.#lengths[index]!];
      return extents.map(({ offset, length, blockOffset }) => {
        return {
          offset,
          length,
          blockId,
          blockOffset,
          blockLength,
          inline: EMPTY_BYTES,
          packable: undefined,
          sealed: undefined,
        };
      });
    });
  }
}

export interface Stored {
  readonly extents: Extent[];
  /** See BlockUpload. */
  readonly uploadedAt: number;
}

/** A whole upload, with `atOnce` blocks at a time. Throws FsError. */
export async function storeBlocks(
  target: BlockTarget,
  planned: readonly PlannedBlock[],
  { atOnce = 1, signal }: { readonly atOnce?: number; readonly signal?: AbortSignal | undefined } = {},
): Promise<Stored> {
  const upload = new BlockUpload(target, planned);
  await forEachLimited(upload.missing, atOnce, (index) => upload.put(index, signal));
  return { extents: upload.extents(), uploadedAt: upload.uploadedAt };
}

/**
 * Stores the inline bytes of several files as one block. In an encrypted cluster, these must be
 * sealed pieces, because the block is stored as it is. Throws FsError.
 */
export async function storePack(
  { meta, blocks }: BlockTarget,
  data: Uint8Array,
  signal?: AbortSignal,
): Promise<Pick<Extent, 'blockId' | 'blockLength'> & Pick<Stored, 'uploadedAt'>> {
  const target = { meta, blocks: blocks.sealing ? { put: blocks.sealing.putPack } : blocks };
  const { extents, uploadedAt } = await storeBlocks(target, [wholeBlock(data)], { signal });
  const { blockId, blockLength } = defined(extents[0], 'the extent of a pack');
  return { blockId, blockLength, uploadedAt };
}

/** Blocks that were put for a commit, and whose `contents` are still in memory. */
export function keptBlocks(target: BlockTarget, bytes: number, contents: KeptBlocks['contents']): KeptBlocks {
  const uploadAgain = async (): Promise<number> =>
    (
      await storeBlocks(
        target,
        contents().map((data) => wholeBlock(data)),
      )
    ).uploadedAt;
  return { bytes, contents, uploadAgain };
}
