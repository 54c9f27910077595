import { PACKED_FILE_BYTES_MAX, PACKED_FILE_BYTES_MIN } from '../../base/limits.ts';
import { type Pack, packReferences } from '../../content/small-files.ts';
import { endOf } from '../../core/namespace/extents.ts';
import { extentsSentBy, withExtents } from '../../core/namespace/operations.ts';
import type { Extent, Op } from '../../gen/ringfs/v1/namespace.ts';
import { BlocksMissing, type MetaService } from '../../ports/meta-service.ts';
import type { Commit } from './op-queue.ts';

/**
 * Each metadata server would write the inline content of a copy to its log and to its rows. So the
 * small files of a commit share a pack. See docs/internals/packs.md.
 */

export const belongsInPack = (extent: Extent): boolean =>
  extent.inline.length >= PACKED_FILE_BYTES_MIN && endOf(extent) <= PACKED_FILE_BYTES_MAX;

export interface PackStore {
  /** Undefined, at once or later, if the bytes of these extents stay inline. Never rejects. */
  store(extents: readonly Extent[]): Promise<Pack | undefined> | undefined;
}

type Send = (ops: readonly Op[], uploadedAt?: number) => ReturnType<MetaService['commit']>;

/**
 * Packs the inline content of copies of the past. Each commit is also valid without its pack, so a
 * full or slow ring fails no restore.
 */
export class PastPacks {
  readonly #packer: PackStore;
  readonly #send: Send;
  /**
   * An index that was known before any extent was read. Each block of the past had references
   * then. With the later index of a pack, a commit could refer to a block that was collected since.
   */
  readonly #readAt: number;
  /** Garbage collection has passed `#readAt`, so the leader takes no new block with that index. */
  #isOverdue = false;

  constructor(packer: PackStore, send: Send, readAt: number) {
    this.#packer = packer;
    this.#send = send;
    this.#readAt = readAt;
  }

  /** See `OpQueueOptions.prepare`. */
  readonly prepare = (drafts: readonly Op[]): Commit => {
    const all = drafts.flatMap(extentsSentBy);
    const hasBlocks = all.some(({ blockId }) => blockId.length > 0);
    const storing = hasBlocks && this.#isOverdue ? undefined : this.#packer.store(all.filter(belongsInPack));
    return async (ops) => {
      const pack = await storing;
      if (pack === undefined) return await this.#send(ops);
      const refer = packReferences(pack);
      const packed = withExtents(ops, (extents) =>
        extents.map((extent) => (belongsInPack(extent) ? refer({ ...extent, packable: true }) : extent)),
      );
      try {
        return await this.#send(packed, hasBlocks ? this.#readAt : pack.uploadedAt);
      } catch (error) {
        if (!(error instanceof BlocksMissing)) throw error;
        this.#isOverdue = true;
        return await this.#send(ops);
      }
    };
  };
}
