import { assert, defined } from '../base/assert.ts';
import { forEachLimited, TaskGroup } from '../base/async.ts';
import { totalLength } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { BlockUploader } from '../client/tree/block-uploader.ts';
import type { Commit } from '../client/tree/op-queue.ts';
import { extentsByBlock } from '../content/used-ranges.ts';
import { extentsSentBy, withExtents } from '../core/namespace/operations.ts';
import type { Extent, Op } from '../gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import { DamageError } from './backup-error.ts';
import type { BlockUses } from './block-uses.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';
import { idOf } from './repository.ts';
import { type Packs, SmallFiles, type SmallFilesComponents } from './small-files.ts';
import { Substitutes } from './substitutes.ts';

export interface BlockRestorerComponents extends Omit<SmallFilesComponents, 'blockOf'> {
  /** As it is, without encrypting it. */
  readonly put: (block: HashedBlock) => Promise<void>;
  readonly uid: number;
}

/** The error names the file. */
const naming = <T>(path: Uint8Array, work: Promise<T>): Promise<T> =>
  work.catch((error: unknown) => {
    throw error instanceof DamageError ? new DamageError(`${Buffer.from(path)}: ${error.message}`) : error;
  });

/** Puts the blocks of a backup into the ring, ahead of the commits that name them. */
export class BlockRestorer {
  uncommittedBytes = 0;
  /** The ring gets only the used ranges of a block. It must be set before the first `prepare`. */
  uses: BlockUses | undefined;
  readonly #c: BlockRestorerComponents;
  readonly #puts = new TaskGroup(BLOCKS_IN_FLIGHT_MAX);
  readonly #uploader: BlockUploader;
  readonly #small: SmallFiles;
  readonly #substitutes: Substitutes;
  /** The packs of the commit under way. The leader may ask for them again. */
  #packs: readonly HashedBlock[] = [];

  constructor(components: BlockRestorerComponents) {
    this.#c = components;
    const { present: meta, uid } = components;
    this.#substitutes = new Substitutes(components.repository.index.listings.scratch);
    this.#small = new SmallFiles({
      ...components,
      blockOf: (extent, path, known) => naming(path, this.#blockOf(extent, known)),
    });
    const putAgain = (id: BlockId, extent: Extent): Promise<number> => {
      const pack = this.#packs.find((each) => each.id === id);
      return pack === undefined ? this.#put(id, extent) : this.#putPack(pack);
    };
    this.#uploader = new BlockUploader({ meta, uid, inFlightMax: BLOCKS_IN_FLIGHT_MAX, putAgain });
  }

  /**
   * Resolves when the blocks of one operation are on their way. `path` is for an error's text, and
   * `size` is that of the file.
   */
  async prepare(extents: readonly Extent[], path: Uint8Array, size: number): Promise<void> {
    const others = this.#small.take(extents, path, size);
    // A commit keeps the content that it has rewritten in memory.
    if (this.#c.encrypt !== undefined) this.uncommittedBytes += totalLength(extents) - totalLength(others);
    for (const [id, uses] of extentsByBlock(others)) {
      if (this.#uploader.has(id)) continue;
      this.uncommittedBytes += uses[0]!.blockLength;
      await this.#puts.start(() => naming(path, this.#uploader.track(id, this.#put(id, uses[0]!))));
    }
  }

  /** Begins to put the packs of the next commit. See `OpQueueOptions.prepare`. */
  prepareCommit(drafts: readonly Op[]): Commit {
    this.uncommittedBytes = 0;
    const packing = this.#putPacks(drafts.flatMap(extentsSentBy));
    // The commit throws it.
    packing.catch(() => undefined);
    return async (ops) => await this.commit(ops, await packing);
  }

  /** One commit at a time. Without `packs`, it must have no small files. */
  async commit(ops: readonly Op[], packs?: Packs): ReturnType<Commit> {
    await this.#puts.finish();
    this.#packs = packs?.blocks ?? [];
    // A substitute is tracked under its name in the backup.
    const tracked: Extent[] = [];
    const placed = withExtents(ops, (extents) =>
      extents.flatMap((extent) => {
        const packed = packs?.places.get(extent);
        tracked.push(...(packed ?? [extent]));
        return packed ?? this.#inRing(extent);
      }),
    );
    return await this.#uploader.commit(placed, tracked);
  }

  async #putPacks(extents: readonly Extent[]): Promise<Packs> {
    const packs = await this.#small.packsOf(extents);
    await forEachLimited(packs.blocks, BLOCKS_IN_FLIGHT_MAX, async (pack) => {
      await this.#uploader.track(pack.id, this.#putPack(pack));
    });
    return packs;
  }

  /** Resolves with the index that was known before. */
  async #putPack(pack: HashedBlock): Promise<number> {
    const uploadedAt = this.#c.present.seenIndex();
    await this.#c.put(pack);
    return uploadedAt;
  }

  /** The same extent with the block that the ring has. */
  #inRing(extent: Extent): Extent {
    const encrypts = this.#c.encrypt !== undefined;
    if (extent.blockId.length === 0) {
      assert(!encrypts, 'an encrypted cluster gets no plain bytes');
      return extent;
    }
    const id = idOf(extent.blockId);
    const used = this.uses?.rangesOf(id);
    if (used === undefined && !encrypts) return extent;
    const blockOffset = used?.placeOf(extent) ?? extent.blockOffset;
    return { ...extent, ...defined(this.#substitutes.get(id), 'a substitute'), blockOffset };
  }

  /** Resolves with the index that was known before. */
  async #put(id: BlockId, extent: Extent): Promise<number> {
    const { repository, present, put, encrypt } = this.#c;
    const uploadedAt = present.seenIndex();
    let block = await this.#blockOf(extent);
    const used = this.uses?.rangesOf(id);
    if (used !== undefined || encrypt !== undefined) {
      const whole = repository.contentOf(block);
      const content = used?.trim(whole) ?? whole;
      block = encrypt?.(content) ?? repository.blockOf(content);
      this.#substitutes.set(id, block);
    }
    await put(block);
    return uploadedAt;
  }

  async #blockOf({ blockId, blockLength }: Extent, known?: HashedBlock): Promise<HashedBlock> {
    const block = known ?? (await this.#c.repository.block(idOf(blockId)));
    if (block.data.length !== blockLength) {
      throw new DamageError(`the block ${block.id} has another length than its file says`);
    }
    return block;
  }
}
