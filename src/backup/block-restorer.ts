import { defined } from '../base/assert.ts';
import { forEachLimited, TaskGroup } from '../base/async.ts';
import { fromHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { LruMap } from '../base/lru-map.ts';
import { extentsByBlock, type UsedRanges } from '../content/used-ranges.ts';
import { extentsSentBy } from '../core/namespace/operations.ts';
import type { Extent, Op } from '../gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import { BlocksMissing, type MetaService } from '../ports/meta-service.ts';
import { DamageError } from './backup-error.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';
import { idOf, type Repository } from './repository.ts';
import { isLoose, type Packs, packsOf } from './restored-packs.ts';

/** Blocks that are known to be in the ring. The files of a pack are near each other in a tree. */
const STORED_BLOCKS_MAX = 65_536;
const COMMIT_TRIES_MAX = 3;

export interface BlockRestorerComponents {
  readonly repository: Repository;
  readonly present: MetaService;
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
  /** The ring gets only these ranges of these blocks. It must be set before the first `prepare`. */
  usedRanges: ReadonlyMap<BlockId, UsedRanges> = new Map();
  readonly #c: BlockRestorerComponents;
  readonly #puts = new TaskGroup(BLOCKS_IN_FLIGHT_MAX);
  /** The index that was known before each put. */
  readonly #stored = new LruMap<BlockId, number>(STORED_BLOCKS_MAX);
  /** The blocks that the ring has got in place of those in `usedRanges`. */
  readonly #trimmed = new Map<BlockId, Pick<Extent, 'blockId' | 'blockLength'>>();
  /** The extents whose commit will put them into a pack, with the paths of their files. */
  readonly #loose = new WeakMap<Extent, Uint8Array>();

  constructor(components: BlockRestorerComponents) {
    this.#c = components;
  }

  /** Resolves when the blocks of one operation are on their way. `path` is for an error's text. */
  async prepare(extents: readonly Extent[], path: Uint8Array): Promise<void> {
    for (const [id, uses] of extentsByBlock(extents)) {
      if (isLoose(uses)) for (const extent of uses) this.#loose.set(extent, path);
      else if (this.#stored.get(id) === undefined) {
        this.uncommittedBytes += uses[0]!.blockLength;
        await this.#puts.start(() => naming(path, this.#put(uses[0]!)));
      }
    }
  }

  async commit(ops: readonly Op[]): ReturnType<MetaService['commit']> {
    const { present, put, uid } = this.#c;
    const all = ops.flatMap(extentsSentBy);
    const others = extentsByBlock(all.filter((extent) => !this.#loose.has(extent)));
    await this.#puts.finish();
    const packs = await this.#packsOf(all.filter((extent) => this.#loose.has(extent)));
    this.uncommittedBytes = 0;
    const placed = ops.map((op) => this.#placed(op, packs));
    for (let tries = 1; ; tries++) {
      const uploadedAt = Math.min(
        present.seenIndex(),
        ...[...others.keys()].map((id) => this.#stored.get(id) ?? 0),
      );
      await forEachLimited(packs.blocks, BLOCKS_IN_FLIGHT_MAX, put);
      try {
        return await present.commit(placed, { uploadedAt, uid });
      } catch (error) {
        if (!(error instanceof BlocksMissing) || tries === COMMIT_TRIES_MAX) throw error;
      }
      await forEachLimited([...others.values()], BLOCKS_IN_FLIGHT_MAX, (uses) => this.#put(uses[0]!));
    }
  }

  async #packsOf(loose: readonly Extent[]): Promise<Packs> {
    const byBlock = extentsByBlock(loose);
    const found = await this.#c.repository.smallBlocks(byBlock.keys());
    const blocks: HashedBlock[] = [];
    for (const [id, [extent]] of byBlock) {
      blocks.push(await naming(this.#loose.get(extent!)!, this.#blockOf(extent!, found.get(id))));
    }
    return packsOf(blocks);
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

  async #put(extent: Extent): Promise<void> {
    const { repository, present, put } = this.#c;
    const id = idOf(extent.blockId);
    this.#stored.set(id, present.seenIndex());
    const whole = await this.#blockOf(extent);
    const used = this.usedRanges.get(id);
    if (used === undefined) return await put(whole);
    const block = repository.blockOf(used.trim(repository.contentOf(whole)));
    this.#trimmed.set(id, { blockId: fromHex(block.id), blockLength: block.data.length });
    await put(block);
  }

  async #blockOf({ blockId, blockLength }: Extent, known?: HashedBlock): Promise<HashedBlock> {
    const block = known ?? (await this.#c.repository.block(idOf(blockId)));
    if (block.data.length !== blockLength) {
      throw new DamageError(`the block ${block.id} has another length than its file says`);
    }
    return block;
  }
}
