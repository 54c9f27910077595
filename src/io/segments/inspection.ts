import { equalBytes } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import type { Logger } from '../../ports/logger.ts';
import { ifGone } from '../os/system-errors.ts';
import type { BlockIndex, IndexEntry } from './block-index.ts';
import { headerBytesOf, type SegmentFiles, sizesOf, withSegment } from './files.ts';
import { decodeSegmentHeader } from './format.ts';
import { leastEndOf, type SegmentUsage } from './segment-usage.ts';
import type { SegmentWriter } from './segment-writer.ts';
import { isOfProcess } from './store-error.ts';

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

/** Segments that an inspection opens without a suspicion. 20 TB have their turns in three days. */
export const INSPECTED_SEGMENTS = 16;

/** `missing`: there is no file. Files with other damage are set aside. */
type Damage = 'missing' | 'header' | 'short' | 'unreadable';

/**
 * Finds segments whose file is damaged: it is gone, too short, or has no header of this store.
 * Their good records are copied to the end of the store. Then the file is set aside, because its
 * damage may spread.
 *
 * An inspection opens only a few segments in turn, and the suspect ones. It opens all if it finds
 * new damage, because the cause may have hit others too.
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
  /** Segments that the scrubber has read, or whose reads have failed, since the last inspection. */
  readonly #suspects = new Set<number>();
  /** The last segment that has had its turn. */
  #turn = 0;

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

  suspect(segment: number): void {
    this.#suspects.add(segment);
  }

  /**
   * The entries of these blocks, but none for a block whose file is gone or too short. The next
   * inspection opens such a file. Throws disk errors.
   */
  async entriesInFiles(ids: readonly BlockId[]): Promise<(IndexEntry | undefined)[]> {
    const { index, files } = this.#c;
    const entries = await index.getMany(ids);
    const size = (segment: number): Promise<number> => files.size(segment).catch(ifGone(0));
    const sizes = await sizesOf(
      { size },
      entries.flatMap((entry) => entry?.segment ?? []),
    );
    for (const [at, entry] of entries.entries()) {
      if (entry === undefined) continue;
      const { segment } = entry;
      if (leastEndOf(entry) <= sizes.get(segment)!) continue;
      // Compaction may have moved the block meanwhile.
      const [now] = await index.getMany([ids[at]!]);
      entries[at] = now?.segment === segment ? undefined : now;
      if (now?.segment === segment) this.suspect(segment);
    }
    return entries;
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
    const ends = new Map([...usage.referenced()].map(({ segment, end }) => [segment, end]));
    const missing = [...ends.keys()].filter((segment) => !writer.sizes.has(segment));
    const all = [...writer.sizes.keys()];
    const later = all.filter((segment) => segment > this.#turn);
    const inTurn = new Set([...later, ...all.slice(0, INSPECTED_SEGMENTS)].slice(0, INSPECTED_SEGMENTS));
    this.#turn = [...inTurn].at(-1) ?? 0;
    const isShort = (segment: number): boolean => writer.sizes.get(segment)! < (ends.get(segment) ?? 0);
    const due = new Set(
      all.filter((n) => inTurn.has(n) || this.#suspects.has(n) || this.#known.has(n) || isShort(n)),
    );
    this.#suspects.clear();
    const found = await this.#damagedOf([...due], ends);
    const isNew = [...found.keys()].some((segment) => !this.#reported.has(segment));
    const others = await this.#damagedOf(isNew ? all.filter((segment) => !due.has(segment)) : [], ends);
    return new Map([...missing.map((segment) => [segment, 'missing'] as const), ...found, ...others]);
  }

  /** `ends`: the end of the last live record of each segment. */
  async #damagedOf(
    segments: readonly number[],
    ends: ReadonlyMap<number, number>,
  ): Promise<Map<number, Damage>> {
    const { usage } = this.#c;
    const damaged = new Map<number, Damage>();
    for (const segment of segments) {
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
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 'missing';
      if (isOfProcess(error)) throw error;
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
