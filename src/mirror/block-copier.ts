import { Semaphore } from '../base/async.ts';
import { FsError } from '../base/errno.ts';
import type { BlockId } from '../base/ids.ts';
import { LruMap } from '../base/lru-map.ts';
import type { RateLimiter } from '../base/rate-limiter.ts';
import { blockOf } from '../content/extents.ts';
import { extentsSentBy } from '../core/namespace/operations.ts';
import type { Extent, Op } from '../gen/ringfs/v1/namespace.ts';
import { BlockLost } from '../ports/block-service.ts';
import { BlocksMissing, type MetaService } from '../ports/meta-service.ts';
import { BLOCKS_IN_FLIGHT_MAX, COMMIT_TRIES_MAX, STORED_BLOCKS_MAX } from './limits.ts';
import { type Site, unlessLost } from './site.ts';

export interface BlockCopierComponents {
  readonly from: Site;
  readonly to: Site;
  readonly bandwidth: RateLimiter;
  readonly signal: AbortSignal;
}

function byBlock(extents: readonly Extent[]): Map<BlockId, Extent> {
  return new Map(
    extents.flatMap((extent) => (extent.blockId.length > 0 ? [[blockOf(extent)!, extent]] : [])),
  );
}

/** Puts the blocks that the standby lacks into its ring, ahead of the commits that name them. */
export class BlockCopier {
  blocks = 0;
  readonly #c: BlockCopierComponents;
  readonly #inFlight = new Semaphore(BLOCKS_IN_FLIGHT_MAX);
  /**
   * An index that was known before the block was put, or before it was found to have references.
   */
  readonly #stored = new LruMap<BlockId, Promise<number>>(STORED_BLOCKS_MAX);

  /** Blocks that neither side has. */
  readonly #lost = new Set<BlockId>();

  constructor(components: BlockCopierComponents) {
    this.#c = components;
  }

  /**
   * Resolves when a commit may name these extents, with one whose block is lost if there is any.
   */
  async prepare(extents: readonly Extent[]): Promise<Extent | undefined> {
    const { to, bandwidth, signal } = this.#c;
    const blocks = byBlock(extents);
    const unknown = [...blocks].filter(([id]) => this.#stored.get(id) === undefined);
    const askedAt = to.meta.seenIndex();
    const ids = unknown.map(([, { blockId }]) => blockId);
    const known = ids.length === 0 ? Promise.resolve([]) : to.meta.mirror.knownBlocks(ids, signal);
    for (const [at, [id, extent]] of unknown.entries()) {
      const stored = known.then(async (found) =>
        found[at] === true && (await this.#isOnStandby(id)) ? askedAt : this.#copy(id, extent),
      );
      this.#stored.set(id, stored);
    }
    const inline = extents.reduce((sum, extent) => sum + extent.inline.length, 0);
    await Promise.all([bandwidth.take(inline, signal, 'end'), this.#uploadedAt(blocks.keys())]);
    return [...blocks].find(([id]) => this.#lost.has(id))?.[1];
  }

  async commit(ops: readonly Op[]): ReturnType<MetaService['commit']> {
    const { to, signal } = this.#c;
    const blocks = byBlock(ops.flatMap(extentsSentBy));
    for (let tries = 1; ; tries++) {
      const uploadedAt = await this.#uploadedAt(blocks.keys());
      signal.throwIfAborted();
      try {
        return await to.meta.commit(ops, { uploadedAt, uid: 0 });
      } catch (error) {
        if (!(error instanceof BlocksMissing) || tries === COMMIT_TRIES_MAX) throw error;
      }
      for (const [id, extent] of blocks) this.#stored.set(id, this.#copyAgain(id, extent));
    }
  }

  /** `prepare` has told of no loss, so a commit must not pass over one now. */
  async #copyAgain(id: BlockId, extent: Extent): Promise<number> {
    const wasLost = this.#lost.has(id);
    const uploadedAt = await this.#copy(id, extent);
    if (!wasLost && this.#lost.has(id)) throw new BlockLost(id);
    return uploadedAt;
  }

  async #uploadedAt(ids: Iterable<BlockId>): Promise<number> {
    const indexes = await Promise.all([...ids].map((id) => this.#stored.get(id) ?? Promise.resolve(0)));
    return Math.min(this.#c.to.meta.seenIndex(), ...indexes);
  }

  /** A row does not prove that the ring still has the block. An undo has nowhere else to get it. */
  async #isOnStandby(id: BlockId): Promise<boolean> {
    const { from, to, signal } = this.#c;
    if (from === to) return true;
    return await this.#inFlight.run(async () => {
      signal.throwIfAborted();
      return (await unlessLost(to.blocks.getStored(id))) !== undefined;
    });
  }

  #copy(id: BlockId, { blockId, blockLength }: Extent): Promise<number> {
    const { from, to, bandwidth, signal } = this.#c;
    return this.#inFlight.run(async () => {
      signal.throwIfAborted();
      await bandwidth.take(blockLength, signal, 'end');
      const block = await unlessLost(from.blocks.getStored(id));
      if (block === undefined) {
        const [isInUse] = await from.meta.mirror.knownBlocks([blockId], signal);
        if (isInUse !== true) throw new FsError('EAGAIN', `the block ${id} was deleted during the delta`);
        this.#lost.add(id);
        return to.meta.seenIndex();
      }
      if (block.data.length !== blockLength) {
        throw new FsError('EIO', `the block ${id} has another length than its file says`);
      }
      const uploadedAt = to.meta.seenIndex();
      await to.blocks.putStored(block);
      this.blocks++;
      return uploadedAt;
    });
  }
}
