import { defined } from '../base/assert.ts';
import { forEachLimited } from '../base/async.ts';
import { EMPTY_BYTES, fromHex } from '../base/bytes.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../ports/block-service.ts';
import type { KeptBlocks, MetaService } from '../ports/meta-service.ts';
import { type PlannedBlock, wholeBlock } from './block-cutter.ts';

export interface BlockTarget {
  readonly meta: Pick<MetaService, 'seenIndex'>;
  readonly blocks: BlockService;
}

/**
 * Blocks on their way into a commit. All new content reaches the block ring through this class.
 * The proof in docs/internals/garbage.md needs its order: note the index, put the blocks, and only
 * then name them in extents.
 */
export class BlockUpload {
  /** The highest log index that was known before the first put. The commit must carry it. */
  readonly uploadedAt: number;
  readonly #blocks: BlockService;
  readonly #planned: PlannedBlock[];
  /** Of the durable blocks, by index of `#planned`. They stay when other blocks fail. */
  readonly #stored: ({ readonly blockId: Uint8Array; readonly blockLength: number } | undefined)[] = [];

  constructor({ meta, blocks }: BlockTarget, planned: readonly PlannedBlock[]) {
    this.uploadedAt = meta.seenIndex();
    this.#blocks = blocks;
    this.#planned = [...planned];
  }

  /** Indexes of the blocks that are not stored yet. */
  get missing(): number[] {
    return [...this.#planned.keys()].filter((index) => this.#stored[index] === undefined);
  }

  /** Stores one block, and returns the bytes of its content. Throws FsError. */
  async put(index: number, signal?: AbortSignal): Promise<number> {
    const { data, extents } = defined(this.#planned[index], 'a planned block');
    const blockId = fromHex(await this.#blocks.put(data, signal));
    this.#stored[index] = {
      blockId,
      blockLength: this.#blocks.encryptedLength?.(data.length) ?? data.length,
    };
    // The writer has its own reference to the bytes. A packed block would be in memory twice.
    this.#planned[index] = { data: EMPTY_BYTES, extents };
    return data.length;
  }

  /** All blocks must be stored. */
  extents(): Extent[] {
    return this.#planned.flatMap(({ extents }, index) => {
      const { blockId, blockLength } = defined(this.#stored[index], 'a stored block');
      return extents.map(({ offset, length, blockOffset }) => {
        return {
          offset,
          length,
          blockId,
          blockOffset,
          blockLength,
          inline: EMPTY_BYTES,
          packable: undefined,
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
  { atOnce = 1, signal }: { readonly atOnce?: number; readonly signal?: AbortSignal } = {},
): Promise<Stored> {
  const upload = new BlockUpload(target, planned);
  await forEachLimited(upload.missing, atOnce, async (index) => void (await upload.put(index, signal)));
  return { extents: upload.extents(), uploadedAt: upload.uploadedAt };
}

/** Stores the content of several files as one block. Throws FsError. */
export async function storePack(
  target: BlockTarget,
  data: Uint8Array,
  signal: AbortSignal,
): Promise<Pick<Extent, 'blockId' | 'blockLength'> & Pick<Stored, 'uploadedAt'>> {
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
