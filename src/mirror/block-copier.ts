import { Semaphore } from '../base/async.ts';
import { FsError } from '../base/errno.ts';
import type { BlockId } from '../base/ids.ts';
import type { RateLimiter } from '../base/rate-limiter.ts';
import { BlockUploader } from '../client/tree/block-uploader.ts';
import { extentsByBlock } from '../content/used-ranges.ts';
import { extentsSentBy } from '../core/namespace/operations.ts';
import type { Extent, Op } from '../gen/ringfs/v1/namespace.ts';
import { BlockLost, unlessLost } from '../ports/block-service.ts';
import type { MetaService } from '../ports/meta-service.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';
import type { Site } from './site.ts';

export interface BlockCopierComponents {
  readonly from: Site;
  readonly to: Site;
  readonly bandwidth: RateLimiter;
  readonly signal: AbortSignal;
}

/** Puts the blocks that the standby lacks into its ring, ahead of the commits that name them. */
export class BlockCopier {
  blocks = 0;
  readonly #c: BlockCopierComponents;
  readonly #inFlight = new Semaphore(BLOCKS_IN_FLIGHT_MAX);
  readonly #uploader: BlockUploader;
  /** Blocks that neither side has. */
  readonly #lost = new Set<BlockId>();

  constructor(components: BlockCopierComponents) {
    this.#c = components;
    this.#uploader = new BlockUploader({
      meta: components.to.meta,
      uid: 0,
      inFlightMax: BLOCKS_IN_FLIGHT_MAX,
      putAgain: (id, extent) => this.#copyAgain(id, extent),
      signal: components.signal,
    });
  }

  /**
   * Resolves when a commit may name these extents, with one whose block is lost if there is any.
   */
  async prepare(extents: readonly Extent[]): Promise<Extent | undefined> {
    const { to, bandwidth, signal } = this.#c;
    const blocks = extentsByBlock(extents);
    const unknown = [...blocks].filter(([id]) => !this.#uploader.has(id));
    const askedAt = to.meta.seenIndex();
    const ids = unknown.map(([, [extent]]) => extent!.blockId);
    const known = ids.length === 0 ? Promise.resolve([]) : to.meta.mirror.knownBlocks(ids, signal);
    for (const [at, [id, [extent]]] of unknown.entries()) {
      const stored = known.then(async (found) =>
        found[at] === true && (await this.#isOnStandby(id)) ? askedAt : this.#copy(id, extent!),
      );
      void this.#uploader.track(id, stored);
    }
    const inline = extents.reduce((sum, extent) => sum + extent.inline.length, 0);
    await Promise.all([bandwidth.take(inline, signal, 'end'), this.#uploader.uploadedAt(blocks.keys())]);
    return [...blocks].find(([id]) => this.#lost.has(id))?.[1][0];
  }

  commit(ops: readonly Op[]): ReturnType<MetaService['commit']> {
    return this.#uploader.commit(ops, ops.flatMap(extentsSentBy));
  }

  /** `prepare` has told of no loss, so a commit must not pass over one now. */
  async #copyAgain(id: BlockId, extent: Extent): Promise<number> {
    const wasLost = this.#lost.has(id);
    const uploadedAt = await this.#copy(id, extent);
    if (!wasLost && this.#lost.has(id)) throw new BlockLost(id);
    return uploadedAt;
  }

  /** A row does not prove that the ring still has the block. An undo has nowhere else to get it. */
  async #isOnStandby(id: BlockId): Promise<boolean> {
    const { from, to, signal } = this.#c;
    if (from === to) return true;
    return await this.#inFlight.run(async () => {
      signal.throwIfAborted();
      return (await to.blocks.getStored(id).catch(unlessLost)) !== undefined;
    });
  }

  #copy(id: BlockId, { blockId, blockLength }: Extent): Promise<number> {
    const { from, to, bandwidth, signal } = this.#c;
    return this.#inFlight.run(async () => {
      signal.throwIfAborted();
      await bandwidth.take(blockLength, signal, 'end');
      const block = await from.blocks.getStored(id).catch(unlessLost);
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
