import { defined } from '../base/assert.ts';
import { forEachLimited, TaskGroup } from '../base/async.ts';
import { concatBytes, fromHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { PACK_BYTES_MAX, PACKED_FILE_BYTES_MAX } from '../base/limits.ts';
import { BlockUploader } from '../client/tree/block-uploader.ts';
import { hashBlock } from '../content/block-hash.ts';
import { extentsByBlock, type UsedRanges, usesWholeBlock } from '../content/used-ranges.ts';
import { extentsSentBy } from '../core/namespace/operations.ts';
import type { Extent, Op } from '../gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { MetaService } from '../ports/meta-service.ts';
import { DamageError } from './backup-error.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';
import { idOf, type Repository } from './repository.ts';

export interface BlockRestorerComponents {
  readonly repository: Repository;
  readonly present: MetaService;
  /** As it is, without encrypting it. */
  readonly put: (block: HashedBlock) => Promise<void>;
  readonly uid: number;
}

/**
 * The backup of a part of the tree has a block for each small file. A restore joins these blocks to
 * packs again, because a put costs a sync on each owner. See docs/internals/packs.md.
 */

/** Whether the block of these extents of one file is all of a small file, and may join a pack. */
const isLoose = (extents: readonly Extent[]): boolean =>
  extents[0]!.blockLength <= PACKED_FILE_BYTES_MAX &&
  extents.every(({ packable }) => packable === true) &&
  usesWholeBlock(extents);

interface Packs {
  readonly blocks: HashedBlock[];
  /** Where each of the loose blocks begins. */
  readonly places: Map<BlockId, Pick<Extent, 'blockId' | 'blockOffset' | 'blockLength'>>;
}

function packsOf(loose: readonly HashedBlock[]): Packs {
  const packs: Packs = { blocks: [], places: new Map() };
  let [members, bytes] = [[] as HashedBlock[], 0];
  const close = (): void => {
    const pack = hashBlock(concatBytes(members.map(({ data }) => data)));
    const blockId = fromHex(pack.id);
    let blockOffset = 0;
    for (const { id, data } of members) {
      packs.places.set(id, { blockId, blockOffset, blockLength: bytes });
      blockOffset += data.length;
    }
    packs.blocks.push(pack);
    [members, bytes] = [[], 0];
  };
  for (const block of loose) {
    if (bytes + block.data.length > PACK_BYTES_MAX) close();
    members.push(block);
    bytes += block.data.length;
  }
  if (members.length > 0) close();
  return packs;
}

/** The error names the file. */
const naming = <T>(path: Uint8Array, work: Promise<T>): Promise<T> =>
  work.catch((error: unknown) => {
    throw error instanceof DamageError ? new DamageError(`${Buffer.from(path)}: ${error.message}`) : error;
  });

/** Puts the blocks of a backup into the ring, ahead of the commits that name them. */
export class BlockRestorer {
  uncommittedBytes = 0;
  /** The ring gets only these ranges of these blocks. It must be set before the first `prepare`. */
  usedRanges: ReadonlyMap<BlockId, UsedRanges> = new Map();
  readonly #c: BlockRestorerComponents;
  readonly #puts = new TaskGroup(BLOCKS_IN_FLIGHT_MAX);
  readonly #uploader: BlockUploader;
  /** The blocks that the ring has got in place of those in `usedRanges`. */
  readonly #trimmed = new Map<BlockId, Pick<Extent, 'blockId' | 'blockLength'>>();
  /** The extents whose commit will put them into a pack, with the paths of their files. */
  readonly #loose = new WeakMap<Extent, Uint8Array>();
  /** The packs of a coming commit, by its first loose extent. */
  readonly #packsAhead = new WeakMap<Extent, Promise<Packs>>();
  /** The packs of the commit under way. The leader may ask for them again. */
  #packs: readonly HashedBlock[] = [];

  constructor(components: BlockRestorerComponents) {
    this.#c = components;
    const { present: meta, uid } = components;
    const putAgain = (id: BlockId, extent: Extent): Promise<number> => {
      const pack = this.#packs.find((each) => each.id === id);
      return pack === undefined ? this.#put(id, extent) : this.#putPack(pack);
    };
    this.#uploader = new BlockUploader({ meta, uid, inFlightMax: BLOCKS_IN_FLIGHT_MAX, putAgain });
  }

  /** Resolves when the blocks of one operation are on their way. `path` is for an error's text. */
  async prepare(extents: readonly Extent[], path: Uint8Array): Promise<void> {
    for (const [id, uses] of extentsByBlock(extents)) {
      if (isLoose(uses)) for (const extent of uses) this.#loose.set(extent, path);
      else if (!this.#uploader.has(id)) {
        this.uncommittedBytes += uses[0]!.blockLength;
        await this.#puts.start(() => naming(path, this.#uploader.track(id, this.#put(id, uses[0]!))));
      }
    }
  }

  /** Begins to put the packs of the next commit, which will have the extents of `ops`. */
  prepareCommit(ops: readonly Op[]): void {
    this.uncommittedBytes = 0;
    const loose = ops.flatMap(extentsSentBy).filter((extent) => this.#loose.has(extent));
    if (loose.length === 0) return;
    const packs = this.#putPacks(loose);
    // The commit throws it.
    packs.catch(() => undefined);
    this.#packsAhead.set(loose[0]!, packs);
  }

  /** One commit at a time. If it has small files, `prepareCommit` must have got it. */
  async commit(ops: readonly Op[]): ReturnType<MetaService['commit']> {
    const all = ops.flatMap(extentsSentBy);
    const first = all.find((extent) => this.#loose.has(extent));
    const packs = first ? await defined(this.#packsAhead.get(first), 'the packs of a commit') : packsOf([]);
    if (first) this.#packsAhead.delete(first);
    await this.#puts.finish();
    this.#packs = packs.blocks;
    const placed = ops.map((op) => this.#placed(op, packs));
    // A trimmed block is tracked under its name in the backup.
    const tracked = placed
      .flatMap(extentsSentBy)
      .map((extent, at) => (this.#loose.has(all[at]!) ? extent : all[at]!));
    return await this.#uploader.commit(placed, tracked);
  }

  async #putPacks(loose: readonly Extent[]): Promise<Packs> {
    const byBlock = extentsByBlock(loose);
    const found = await this.#c.repository.smallBlocks(byBlock.keys());
    const blocks: HashedBlock[] = [];
    for (const [id, [extent]] of byBlock) {
      blocks.push(await naming(this.#loose.get(extent!)!, this.#blockOf(extent!, found.get(id))));
    }
    const packs = packsOf(blocks);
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

  /** The same operation with the blocks that the ring has. */
  #placed(op: Op, packs: Packs): Op {
    const { body } = op;
    if (body?.$case !== 'writeExtents') return op;
    const extents = body.value.extents.map((extent): Extent => {
      const id = idOf(extent.blockId);
      if (this.#loose.has(extent)) {
        const start = defined(packs.places.get(id), 'the place of a small file');
        return { ...extent, ...start, blockOffset: start.blockOffset + extent.blockOffset };
      }
      const blockOffset = this.usedRanges.get(id)?.placeOf(extent);
      if (blockOffset === undefined) return extent;
      return { ...extent, ...defined(this.#trimmed.get(id), 'a trimmed block'), blockOffset };
    });
    return { body: { ...body, value: { ...body.value, extents } } };
  }

  /** Resolves with the index that was known before. */
  async #put(id: BlockId, extent: Extent): Promise<number> {
    const { repository, present, put } = this.#c;
    const uploadedAt = present.seenIndex();
    let block = await this.#blockOf(extent);
    const used = this.usedRanges.get(id);
    if (used !== undefined) {
      block = repository.blockOf(used.trim(repository.contentOf(block)));
      this.#trimmed.set(id, { blockId: fromHex(block.id), blockLength: block.data.length });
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
