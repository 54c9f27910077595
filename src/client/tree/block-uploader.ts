import { forEachLimited } from '../../base/async.ts';
import type { BlockId } from '../../base/ids.ts';
import { LruMap } from '../../base/lru-map.ts';
import { extentsByBlock } from '../../content/used-ranges.ts';
import type { Extent, Op } from '../../gen/ringfs/v1/namespace.ts';
import { BlocksMissing, type MetaService } from '../../ports/meta-service.ts';

/** Blocks that are known to be in the ring. The files of a pack are near each other in a tree. */
const STORED_BLOCKS_MAX = 65_536;
const COMMIT_TRIES_MAX = 3;

export interface BlockUploaderComponents {
  readonly meta: MetaService;
  readonly uid: number;
  readonly inFlightMax: number;
  /** Puts the block of an extent once more. Resolves with an index that was known before. */
  readonly putAgain: (id: BlockId, extent: Extent) => Promise<number>;
  readonly signal?: AbortSignal;
}

/**
 * Commits operations whose blocks come from another place, and were put ahead. The leader refuses a
 * commit if the garbage collection may have taken a block since. All its blocks are then put again.
 */
export class BlockUploader {
  readonly #c: BlockUploaderComponents;
  /** An index that was known before the block was put, or was found to have references. */
  readonly #stored = new LruMap<BlockId, Promise<number>>(STORED_BLOCKS_MAX);

  constructor(components: BlockUploaderComponents) {
    this.#c = components;
  }

  has(id: BlockId): boolean {
    return this.#stored.get(id) !== undefined;
  }

  /** Remembers a put that has begun, and returns it. */
  track(id: BlockId, put: Promise<number>): Promise<number> {
    this.#stored.set(id, put);
    return put;
  }

  /** Waits for the puts of these blocks. A forgotten one counts as older than any collection. */
  async uploadedAt(ids: Iterable<BlockId>): Promise<number> {
    const indexes = await Promise.all([...ids].map((id) => this.#stored.get(id) ?? Promise.resolve(0)));
    return Math.min(this.#c.meta.seenIndex(), ...indexes);
  }

  /** `extents` name the tracked blocks. */
  async commit(ops: readonly Op[], extents: readonly Extent[]): ReturnType<MetaService['commit']> {
    const { meta, uid, inFlightMax, putAgain, signal } = this.#c;
    const blocks = extentsByBlock(extents);
    for (let tries = 1; ; tries++) {
      const uploadedAt = await this.uploadedAt(blocks.keys());
      signal?.throwIfAborted();
      try {
        return await meta.commit(ops, { uploadedAt, uid });
      } catch (error) {
        if (!(error instanceof BlocksMissing) || tries === COMMIT_TRIES_MAX) throw error;
      }
      await forEachLimited([...blocks], inFlightMax, async ([id, [extent]]) => {
        await this.track(id, putAgain(id, extent!));
      });
    }
  }
}
