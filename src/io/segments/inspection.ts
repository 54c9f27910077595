import { equalBytes } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import type { Logger } from '../../ports/logger.ts';
import type { BlockIndex, IndexEntry } from './block-index.ts';
import { headerBytesOf, type SegmentFiles, withSegment } from './files.ts';
import { decodeSegmentHeader } from './format.ts';
import type { SegmentUsage } from './segment-usage.ts';
import type { SegmentWriter } from './segment-writer.ts';

export interface InspectionComponents {
  readonly files: SegmentFiles;
  readonly index: BlockIndex;
  readonly writer: SegmentWriter;
  readonly usage: SegmentUsage;
  readonly logger: Logger;
  readonly store: InspectedStore;
}

/** The part of the store that an inspection uses. */
export interface InspectedStore {
  /**
   * Copies the block, or only its touch record, to the end of the store, unless the entry has
   * changed. Resolves with false if the content is not good.
   */
  evacuate(id: BlockId, entry: IndexEntry, what: 'block' | 'touch'): Promise<boolean>;
  /** Makes the index durable. A start reads no record of a segment before the returned one. */
  checkpoint(): Promise<number>;
  /** Closes the segment for reads. Resolves when the last read has ended. */
  retireReaders(segment: number): Promise<void>;
}

/** See StoreInspection. */
export interface LostBlocks {
  readonly lost: readonly BlockId[];
  readonly more: boolean;
}

/** A segment that was set aside stays so long, for an operator who wants to examine it. */
export const QUARANTINE_MS = 7 * 24 * 3_600_000;

/** `missing`: there is no file. Files with other damage are set aside. */
type Damage = 'missing' | 'header' | 'short' | 'unreadable';

/**
 * Finds segments whose file is damaged: it is gone, too short, or has no header of this store.
 * Their good records are copied to the end of the store. Then the file is set aside, because its
 * damage may spread.
 *
 * Damage within a record is not noticed here. The scrubber finds it.
 */
export class Inspection {
  readonly #c: InspectionComponents;
  readonly #storeId: Uint8Array;
  /** Segments that will be set aside. Compaction must not delete them once they are empty. */
  readonly #known: Set<number>;
  /** Segments whose damage was logged. */
  readonly #reported = new Set<number>();

  constructor(
    components: InspectionComponents,
    options: {
      readonly storeId: Uint8Array;
      /** Damaged segments that recovery found, so that compaction does not delete them. */
      readonly damaged: readonly number[];
    },
  ) {
    this.#c = components;
    this.#storeId = options.storeId;
    this.#known = new Set(options.damaged);
  }

  isDamaged(segment: number): boolean {
    return this.#known.has(segment);
  }

  /** Empties damaged segments. The caller runs one inspection at a time. Throws disk errors. */
  async run(limit: number): Promise<LostBlocks> {
    const { writer, logger } = this.#c;
    const damaged = await this.#damaged();
    if (damaged.size === 0) {
      // No entry refers to a segment in quarantine, so all their blocks have been replaced.
      await this.#c.files.expireQuarantine?.(QUARANTINE_MS);
      return { lost: [], more: false };
    }
    for (const [segment, damage] of damaged) {
      if (!this.#reported.has(segment)) {
        logger.error({ segment, damage }, 'a segment is damaged: its good records are copied');
      }
      this.#reported.add(segment);
      this.#known.add(segment);
    }
    const { active } = writer;
    // Only with a new active segment can a checkpoint lie behind all damaged ones.
    if (active === undefined || damaged.has(active)) await writer.seal();
    const { lost, more } = await this.#evacuate(damaged, limit);
    if (!more) await this.#setAside(damaged);
    return { lost, more };
  }

  async #damaged(): Promise<Map<number, Damage>> {
    const { writer, usage } = this.#c;
    const damaged = new Map<number, Damage>();
    const ends = new Map([...usage.referenced()].map(({ segment, end }) => [segment, end]));
    for (const segment of ends.keys()) if (!writer.sizes.has(segment)) damaged.set(segment, 'missing');
    for (const segment of [...writer.sizes.keys()]) {
      // A damaged segment may have no live records any more.
      const end = ends.get(segment) ?? (this.#known.has(segment) ? 0 : undefined);
      const damage = await this.#damageOf(segment, end);
      // Compaction may have emptied and deleted the segment meanwhile.
      if (usage.live(segment) === 0 && !this.#known.has(segment)) continue;
      if (damage !== undefined) damaged.set(segment, damage);
      // Recovery has met a bad sector behind the header.
      else if (this.#known.has(segment)) damaged.set(segment, 'unreadable');
    }
    return damaged;
  }

  /** `end`: end of the last live record. Without one, the state of the file does not matter. */
  async #damageOf(segment: number, end: number | undefined): Promise<Damage | undefined> {
    if (end === undefined) return undefined;
    try {
      return await withSegment(this.#c.files, segment, async (file) => {
        if ((await file.size()) < end) return 'short';
        const header = decodeSegmentHeader(await headerBytesOf(file));
        const own = header !== undefined && header.segment === segment;
        return own && equalBytes(header.storeId, this.#storeId) ? undefined : 'header';
      });
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT') return 'missing';
      if (code === 'EMFILE' || code === 'ENFILE' || code === 'ENOMEM') throw error;
      this.#c.logger.error({ err: error, segment }, 'a segment cannot be read');
      return 'unreadable';
    }
  }

  async #evacuate(damaged: ReadonlyMap<number, Damage>, limit: number): Promise<LostBlocks> {
    const lost: BlockId[] = [];
    for await (const entry of this.#c.index.entries()) {
      const what = damaged.has(entry.segment)
        ? 'block'
        : damaged.has(entry.touchSegment)
          ? 'touch'
          : undefined;
      if (what === undefined) continue;
      if (lost.length >= limit) return { lost, more: true };
      if (!(await this.#c.store.evacuate(entry.id, entry, what))) lost.push(entry.id);
    }
    return { lost, more: false };
  }

  async #setAside(damaged: ReadonlyMap<number, Damage>): Promise<void> {
    const { files, writer, usage, store, logger } = this.#c;
    const replayFrom = await store.checkpoint();
    for (const [segment, damage] of damaged) {
      // The segment is still written to, or a start would read it. Set it aside later.
      if (writer.inUse(segment) || (damage !== 'missing' && segment >= replayFrom)) continue;
      // The errors may end, and these may be the only copies. They stay until repair replaces them.
      if (damage === 'unreadable' && usage.live(segment) > 0) continue;
      await store.retireReaders(segment);
      if (damage !== 'missing') {
        await files.quarantine(segment);
        logger.error({ segment, damage }, 'a damaged segment was set aside');
        this.#known.delete(segment);
      }
      if (writer.sizes.has(segment)) writer.removed(segment);
    }
  }
}
