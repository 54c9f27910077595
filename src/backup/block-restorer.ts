import { forEachLimited, TaskGroup } from '../base/async.ts';
import type { BlockId } from '../base/ids.ts';
import { LruMap } from '../base/lru-map.ts';
import { extentsSentBy } from '../core/namespace/operations.ts';
import type { Extent, Op } from '../gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import { BlocksMissing, type MetaService } from '../ports/meta-service.ts';
import { DamageError } from './backup-error.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';
import { idOf, type Repository } from './repository.ts';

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

/** Puts the blocks of a backup into the ring, ahead of the commits that name them. */
export class BlockRestorer {
  uncommittedBytes = 0;
  readonly #c: BlockRestorerComponents;
  readonly #puts = new TaskGroup(BLOCKS_IN_FLIGHT_MAX);
  /** The index that was known before each put. */
  readonly #stored = new LruMap<BlockId, number>(STORED_BLOCKS_MAX);

  constructor(components: BlockRestorerComponents) {
    this.#c = components;
  }

  /** Resolves when its block is on its way. `path` is for the text of an error. */
  async prepare(extent: Extent, path: Uint8Array): Promise<void> {
    if (extent.blockId.length === 0 || this.#stored.get(idOf(extent.blockId)) !== undefined) return;
    this.uncommittedBytes += extent.blockLength;
    await this.#puts.start(() =>
      this.#put(extent).catch((error: unknown) => {
        throw error instanceof DamageError
          ? new DamageError(`${Buffer.from(path)}: ${error.message}`)
          : error;
      }),
    );
  }

  async commit(ops: readonly Op[]): ReturnType<MetaService['commit']> {
    const { present, uid } = this.#c;
    const extents = new Map(ops.flatMap(extentsSentBy).map((extent) => [idOf(extent.blockId), extent]));
    extents.delete('' as BlockId);
    await this.#puts.finish();
    this.uncommittedBytes = 0;
    for (let tries = 1; ; tries++) {
      const uploadedAt = Math.min(
        present.seenIndex(),
        ...[...extents.keys()].map((id) => this.#stored.get(id) ?? 0),
      );
      try {
        return await present.commit(ops, { uploadedAt, uid });
      } catch (error) {
        if (!(error instanceof BlocksMissing) || tries === COMMIT_TRIES_MAX) throw error;
      }
      await forEachLimited([...extents.values()], BLOCKS_IN_FLIGHT_MAX, (extent) => this.#put(extent));
    }
  }

  async #put({ blockId, blockLength }: Extent): Promise<void> {
    const { repository, present, put } = this.#c;
    this.#stored.set(idOf(blockId), present.seenIndex());
    const block = await repository.block(idOf(blockId));
    if (block.data.length !== blockLength) {
      throw new DamageError(`the block ${block.id} has another length than its file says`);
    }
    await put(block);
  }
}
