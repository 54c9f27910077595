import { type Buffers, NO_POOL } from '../../base/buffer-pool.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import { decodeBlock, NO_WORKERS } from '../../content/block-coding.ts';
import { storedBlock } from '../../content/compressed-block.ts';
import { isInIdRange } from '../../content/id-ranges.ts';
import type { DeleteReply, RangeDigest } from '../../gen/ringfs/v1/block.ts';
import {
  type BlockEntry,
  type BlockStore,
  BlockStoreError,
  type BlockStoreStats,
  type DeleteOutcome,
  type HashedBlock,
  type IdRange,
  type StoredBlock,
} from '../../ports/block-store.ts';
import type { BlockWorkers } from '../../ports/block-workers.ts';
import type { Logger } from '../../ports/logger.ts';
import { DropGuard } from './drop-guard.ts';
import { BAD_COPIES_MAX, PUT_ROOM_ATTEMPTS_MAX } from './limits.ts';

type PutOutcome = 'new' | 'existed' | 'replaced';

/** This node's copies. Checks their hashes, and keeps bad copies from being counted. */
export class LocalBlocks {
  readonly store: BlockStore;
  readonly #workers: BlockWorkers;
  readonly #buffers: Buffers;
  readonly #logger: Logger;
  /** Copies that did not match their hash, since the start. */
  corruptFound = 0;
  /** Bad copies that were replaced because the block was put again. */
  replaced = 0;
  /** Puts that lacked space, since the start. History gives way to them. */
  refusedPuts = 0;
  /** As of the last call of `stats`. The rates of jobs follow from it. */
  storedBytes = 0;
  /** Copies that `collect` has deleted since the start. */
  readonly deleted = { blocks: 0, bytes: 0 };
  /** Copies known to be bad. They do not count, but their bytes stay until they are replaced. */
  readonly #bad = new Set<BlockId>();
  /** The put of each block that is under way. */
  readonly #putting = new Map<BlockId, Promise<PutOutcome>>();
  readonly drops = new DropGuard();

  constructor(components: {
    readonly store: BlockStore;
    readonly workers?: BlockWorkers;
    readonly buffers?: Buffers;
    readonly logger: Logger;
  }) {
    this.#workers = components.workers ?? NO_WORKERS;
    this.#buffers = components.buffers ?? NO_POOL;
    this.store = components.store;
    this.#logger = components.logger;
  }

  /** Copies that are known to be bad and not replaced yet. */
  get badCopies(): number {
    return this.#bad.size;
  }

  async stats(): Promise<BlockStoreStats> {
    const stats = await this.store.stats();
    this.storedBytes = stats.storedBytes;
    return stats;
  }

  badIds(): BlockId[] {
    return [...this.#bad];
  }

  /**
   * Another store has replaced the one that had these copies. Reads and the scrubber judge anew.
   */
  forgetBad(): void {
    this.#bad.clear();
  }

  isBad(id: BlockId): boolean {
    return this.#bad.has(id);
  }

  /**
   * For each block, whether this node has a copy that is not known to be bad. With `uploadedAt`,
   * these copies durably get at least this upload index. See `BlockStore.has` for `inFiles`.
   */
  has(ids: readonly BlockId[], uploadedAt = 0, inFiles = false): Promise<boolean[]> {
    return this.drops.use(ids, async () => {
      const present = await (uploadedAt === 0
        ? this.store.has(ids, inFiles)
        : this.store.touch(ids, uploadedAt));
      return present.map((there, i) => there && !this.#bad.has(ids[i]!));
    });
  }

  /**
   * What `has` would say of all blocks in a range. The sum is empty if the range has a bad copy, or
   * one that is being dropped. The asker then names the blocks, which ends such a drop.
   */
  digest(range: IdRange, onProgress?: () => void): Promise<RangeDigest> {
    const hasAny = (ids: Iterable<BlockId>): boolean => [...ids].some((id) => isInIdRange(range, id));
    return this.drops.use([], async () => {
      const isDropping = hasAny(this.drops.ids());
      const digest = await this.store.digest(range, onProgress);
      return isDropping || hasAny(this.#bad) ? { ...digest, sum: EMPTY_BYTES } : digest;
    });
  }

  /**
   * For each copy, whether this node has it and keeps it. That is true if the copy is not known to
   * be bad, no drop of it has begun, and its upload index is durably at least the given one.
   */
  async confirm(copies: readonly Omit<BlockEntry, 'length'>[]): Promise<boolean[]> {
    const keeps = ({ id }: { readonly id: BlockId }): boolean => !this.drops.has(id);
    const asked = copies.filter(keeps);
    const there = await this.drops.use(
      asked.map(({ id }) => id),
      async () => {
        const raised = await Promise.all(asked.map((copy) => this.#raiseIndex(copy)));
        return new Set(asked.filter((_, i) => raised[i]).map(({ id }) => id));
      },
    );
    return copies.map((copy) => there.has(copy.id) && !this.#bad.has(copy.id) && keeps(copy));
  }

  /** Resolves with false if there is no copy, or no space for the new index. */
  async #raiseIndex({ id, uploadedAt }: Omit<BlockEntry, 'length'>): Promise<boolean> {
    try {
      return (await this.store.touch([id], uploadedAt))[0] === true;
    } catch (error) {
      if (error instanceof BlockStoreError && error.code === 'no-space') return false;
      throw error;
    }
  }

  /**
   * Deletes the copy of a drop that has begun, unless the drop was given up or the upload index has
   * been raised. The delete starts synchronously. Resolves with whether the copy was deleted.
   */
  drop({ id, uploadedAt }: BlockEntry): Promise<boolean> {
    return this.drops.finish(id, async () => {
      const outcome = await this.store.delete(id, uploadedAt + 1);
      if (outcome !== 'kept') this.#bad.delete(id);
      return outcome === 'deleted';
    });
  }

  /**
   * Stores a block, durably when resolved. An existing copy is read and hashed first: a reader that
   * finds a bad copy puts the block again, and this put must replace it.
   */
  async put(block: HashedBlock | StoredBlock, uploadedAt = 0): Promise<{ existed: boolean }> {
    try {
      const outcome = await this.#putInTurn(block, uploadedAt);
      if (outcome === 'replaced') this.replaced++;
      return { existed: outcome === 'existed' };
    } catch (error) {
      if (error instanceof BlockStoreError && error.code === 'no-space') this.refusedPuts++;
      throw error;
    }
  }

  /** Replaces the copy if it is still bad. The new one gets the higher upload index of the two. */
  async replace(block: HashedBlock, uploadedAt: number): Promise<void> {
    await this.#putInTurn(block, uploadedAt);
  }

  /** Puts of one block take turns, so a bad copy is replaced only once. */
  #putInTurn(block: HashedBlock | StoredBlock, uploadedAt: number): Promise<PutOutcome> {
    const { id } = block;
    return this.drops.use([id], async () => {
      while (this.#putting.has(id)) await this.#putting.get(id)?.catch(() => {});
      const putting = this.#putWithRoom(block, uploadedAt).finally(() => this.#putting.delete(id));
      this.#putting.set(id, putting);
      return await putting;
    });
  }

  /** The node reports reclaimable space as free, so a put waits for it. */
  async #putWithRoom(block: HashedBlock | StoredBlock, uploadedAt: number): Promise<PutOutcome> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#put(block, uploadedAt);
      } catch (error) {
        const isFull = error instanceof BlockStoreError && error.code === 'no-space';
        if (!isFull || attempt >= PUT_ROOM_ATTEMPTS_MAX) throw error;
        if ((await this.store.makeRoom?.(storedBlock(block))) !== true) throw error;
      }
    }
  }

  async #put(block: HashedBlock | StoredBlock, uploadedAt: number): Promise<PutOutcome> {
    const { id } = block;
    const { existed } = await this.store.put(block, uploadedAt);
    if (existed) {
      if ((await this.verify(id)) === 'good') return 'existed';
      // The copy is not deleted first. It may be the only one, and unreadable only for a moment.
      await this.store.put(block, uploadedAt, true);
    }
    this.#bad.delete(id);
    return existed ? 'replaced' : 'new';
  }

  /**
   * Deletes copies of blocks that garbage collection marked at log index `before`. Copies with this
   * upload index or more stay.
   */
  async collect(ids: readonly BlockId[], before: number): Promise<DeleteReply> {
    const entries = await this.store.stat(ids);
    const outcomes = await Promise.all(ids.map((id) => this.store.delete(id, before)));
    ids.forEach((id, i) => {
      if (outcomes[i] !== 'kept') this.#bad.delete(id);
    });
    const bytes = entries.reduce((sum, e, i) => sum + (outcomes[i] === 'deleted' ? (e?.length ?? 0) : 0), 0);
    const count = (what: DeleteOutcome): number => outcomes.filter((outcome) => outcome === what).length;
    this.deleted.blocks += count('deleted');
    this.deleted.bytes += bytes;
    return { deleted: count('deleted'), deletedBytes: bytes, kept: count('kept') };
  }

  /** Deletes a copy that a form replaces, unless its upload index is `before` or more. */
  async dropCold(id: BlockId, before: number): Promise<void> {
    if ((await this.store.delete(id, before)) !== 'kept') this.#bad.delete(id);
  }

  /** Reads and hashes the copy. */
  async verify(id: BlockId): Promise<'good' | 'missing' | 'corrupt'> {
    const found = await this.getVerified(id);
    if (typeof found === 'string') return found;
    this.#buffers.release(found.data);
    if (found.compressed !== undefined) this.#buffers.release(found.compressed);
    return 'good';
  }

  /** The copy, if it matches its hash. */
  async getVerified(id: BlockId): Promise<HashedBlock | 'missing' | 'corrupt'> {
    try {
      const stored = await this.store.get(id);
      const block = stored && (await decodeBlock(this.#workers, stored));
      if (stored === undefined || block?.id === id) {
        this.#bad.delete(id);
        return block ?? 'missing';
      }
    } catch (error) {
      if (!(error instanceof BlockStoreError) || error.code !== 'corrupt') throw error;
    }
    if (!this.#bad.has(id)) this.#noteCorrupt(id);
    return 'corrupt';
  }

  #noteCorrupt(id: BlockId): void {
    this.corruptFound++;
    if (this.#bad.size < BAD_COPIES_MAX) this.#bad.add(id);
    this.#logger.error({ block: id }, 'stored block is corrupt');
  }
}
