import { Semaphore, TaskGroup } from '../../base/async.ts';
import { Chore, UNTIL_WOKEN } from '../../ports/chore.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { type SegmentFiles, withSegment } from './files.ts';
import { hasContent, RECORD_TOUCH, recordSize, SEGMENT_HEADER_BYTES } from './format.ts';
import type { InspectedStore } from './inspection.ts';
import { type ScannedRecord, scanSegment } from './scan.ts';
import type { SegmentUsage } from './segment-usage.ts';
import type { SegmentWriter } from './segment-writer.ts';

export interface CompactionComponents {
  readonly files: SegmentFiles;
  readonly writer: SegmentWriter;
  readonly usage: SegmentUsage;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly store: CompactedStore;
}

/** The part of the store that compaction uses. */
export interface CompactedStore extends Omit<InspectedStore, 'evacuate'> {
  /** Copies the record to the end of the store if the index refers to it. */
  move(segment: number, record: ScannedRecord): Promise<void>;
  /** Bytes that compaction may write. */
  space(): Promise<number>;
  /** True if the segment is damaged and will be set aside. */
  damaged(segment: number): boolean;
  /** True while puts or gets are under way. */
  busy(): boolean;
}

export interface CompactionOptions {
  readonly storeId: Uint8Array;
  readonly segmentSizeBytesMax: number;
}

/** Least dead part of a segment that is worth a rewrite. */
const DEAD_MIN = 0.5;
/** The same while space is short, or for `reclaim`. */
const DEAD_MIN_EAGER = 0.1;
/** The active segment is sealed only if its dead bytes are at least this part of a full segment. */
const ACTIVE_DEAD_MIN = 0.25;
const ACTIVE_DEAD_MIN_EAGER = 1 / 64;
const PASS_INTERVAL_MS = 500;
/** Rate of copying while puts or gets are under way, unless space is short. */
const BUSY_BYTES_PER_SECOND = 16 * 1024 * 1024;
const MOVES_IN_FLIGHT_MAX = 8;
const ERASE_ATTEMPTS_MAX = 5;
/** Padding is less than two pages for each record of 1 MiB or more. */
const PADDING_PART_MAX = 1 / 64;

/**
 * Frees the space of dead records. A segment without live records is deleted. If a segment has few
 * of them, they are first copied to the end of the store.
 *
 * A file is deleted only if the index on disk does not refer to it, no start would read records
 * from it, and no read uses it.
 */
export class Compaction extends Chore {
  readonly #c: CompactionComponents;
  readonly #options: CompactionOptions;
  /** One pass runs at a time. */
  readonly #turn = new Semaphore(1);
  #isWanted = false;
  /** Segments with unreadable records, and their live bytes. Skipped until these change. */
  readonly #unreadable = new Map<number, number>();

  constructor(components: CompactionComponents, options: CompactionOptions) {
    super(components, { intervalMs: UNTIL_WOKEN, failure: 'compaction has failed', run: () => this.#run() });
    this.#c = components;
    this.#options = options;
  }

  override async stop(): Promise<void> {
    await super.stop();
    await this.#turn.run(() => Promise.resolve());
  }

  /** Call when a record has died. Many calls during a long pass make one request. */
  kick(): void {
    if (this.#isWanted) return;
    this.#isWanted = true;
    void this.wake();
  }

  /** Runs a pass that also rewrites segments with few dead records. Throws errors of the disk. */
  reclaim(): Promise<void> {
    return this.#turn.run(() => this.#passOver(true));
  }

  /**
   * Rewrites all segments that have a dead record now. Returns the number of those that are left.
   * Throws errors of the disk.
   */
  async erase(): Promise<number> {
    const { writer, usage, timers } = this.#c;
    if (!usage.complete) return writer.sizes.size;
    let left: number[] = [];
    for (const segment of [...writer.sizes.keys()]) {
      if (await this.#hasDeadRecord(segment)) left.push(segment);
    }
    for (let attempt = 0; left.length > 0 && attempt < ERASE_ATTEMPTS_MAX; attempt++) {
      // A segment stays in use until its last record is committed.
      if (attempt > 0) await timers.sleep(PASS_INTERVAL_MS, this.signal);
      await this.#turn.run(() => this.#empty(left));
      left = left.filter((segment) => writer.sizes.has(segment));
    }
    return left.length;
  }

  /** The index does not tell padding from dead records. The headers in the file do. */
  async #hasDeadRecord(segment: number): Promise<boolean> {
    const { files, writer } = this.#c;
    const [dead, size] = [this.#dead(segment), writer.sizes.get(segment) ?? 0];
    if (dead <= 0 || dead > size * PADDING_PART_MAX) return dead > 0;
    const options = {
      storeId: this.#options.storeId,
      segment,
      from: SEGMENT_HEADER_BYTES,
      verifyContent: false,
    };
    try {
      const scanned = await withSegment(files, segment, (file) => scanSegment(file, options, async () => {}));
      return scanned.paddingBytes !== dead || scanned.goodEnd !== size;
    } catch {
      return writer.sizes.has(segment); // the rewrite reports the error
    }
  }

  async #empty(segments: readonly number[]): Promise<void> {
    const { writer, store } = this.#c;
    // Without an active segment, no checkpoint lies behind the others.
    if (writer.active === undefined || segments.includes(writer.active)) await writer.seal();
    for (const segment of segments) {
      if (this.signal.aborted) return;
      if (this.#mayRewrite(segment, await store.space())) await this.#rewrite(segment, true);
      await this.#removeDead(false);
    }
  }

  /** Each record that dies asks for a run, so the pause is a part of the run. */
  async #run(): Promise<void> {
    this.#isWanted = false;
    let pauseMs = PASS_INTERVAL_MS;
    try {
      await this.#turn.run(() => this.#passOver(false));
    } catch (error) {
      this.signal.throwIfAborted();
      this.#c.logger.warn({ err: error }, 'compaction was interrupted');
      pauseMs *= 10;
      this.kick();
    }
    await this.#c.timers.sleep(pauseMs, this.signal);
  }

  async #passOver(eager: boolean): Promise<void> {
    const { usage, writer } = this.#c;
    if (!usage.complete) return;
    await this.#removeDead(eager);
    // Each round removes one segment and writes less than one, so the number of rounds is limited.
    for (let rounds = writer.sizes.size + 1; rounds > 0 && !this.signal.aborted; rounds--) {
      const space = await this.#c.store.space();
      const low = space < 4 * this.#options.segmentSizeBytesMax;
      await this.#sealActive(eager || low);
      const segment = this.#worst(eager || low ? DEAD_MIN_EAGER : DEAD_MIN, space);
      if (segment === undefined) break;
      await this.#rewrite(segment, eager || low);
      await this.#removeDead(eager);
    }
  }

  /** Deletes segments without live records, except those that a start would read. */
  async #removeDead(eager: boolean): Promise<void> {
    const { writer, usage } = this.#c;
    // Sealing begins a new file. A full disk has room for it only after these deletions.
    await this.#removeSealed();
    const active = writer.active;
    if (active !== undefined && usage.live(active) === 0 && this.#isWorthSealing(active, eager)) {
      await writer.seal();
      await this.#removeSealed();
    }
  }

  async #removeSealed(): Promise<void> {
    const { writer, usage } = this.#c;
    const dead = [...writer.sizes.keys()].filter(
      (n) => !writer.inUse(n) && usage.live(n) === 0 && !this.#c.store.damaged(n),
    );
    if (dead.length === 0) return;
    const replayFrom = await this.#c.store.checkpoint();
    for (const segment of dead) {
      if (segment >= replayFrom || this.signal.aborted) continue;
      await this.#remove(segment);
    }
  }

  async #remove(segment: number): Promise<void> {
    const { files, writer, usage, logger, store } = this.#c;
    await store.retireReaders(segment);
    const bytes = writer.sizes.get(segment) ?? 0;
    await files.remove(segment);
    // A read with an old index entry may have opened the file meanwhile. It would keep the space.
    await store.retireReaders(segment);
    writer.removed(segment);
    usage.removed(segment);
    this.#unreadable.delete(segment);
    logger.debug({ segment, bytes }, 'deleted a segment');
  }

  #isWorthSealing(active: number, eager: boolean): boolean {
    const part = eager ? ACTIVE_DEAD_MIN_EAGER : ACTIVE_DEAD_MIN;
    return this.#dead(active) >= part * this.#options.segmentSizeBytesMax;
  }

  async #sealActive(eager: boolean): Promise<void> {
    const { writer } = this.#c;
    const active = writer.active;
    if (active === undefined) return;
    const part = this.#dead(active) / (writer.sizes.get(active) ?? 1);
    if (part >= (eager ? DEAD_MIN_EAGER : DEAD_MIN) && this.#isWorthSealing(active, eager)) {
      await writer.seal();
    }
  }

  #dead(segment: number): number {
    return (this.#c.writer.sizes.get(segment) ?? 0) - SEGMENT_HEADER_BYTES - this.#c.usage.live(segment);
  }

  /** The segment with the largest dead part, of those whose live records fit into `space`. */
  #worst(deadMin: number, space: number): number | undefined {
    const { writer } = this.#c;
    let worst: number | undefined;
    let part = deadMin;
    for (const [segment, size] of writer.sizes) {
      if (!this.#mayRewrite(segment, space)) continue;
      const dead = this.#dead(segment) / size;
      if (dead < part) continue;
      part = dead;
      worst = segment;
    }
    return worst;
  }

  #mayRewrite(segment: number, space: number): boolean {
    const { writer, usage, store } = this.#c;
    const live = usage.live(segment);
    if (store.damaged(segment) || writer.inUse(segment)) return false;
    return live > 0 && live + SEGMENT_HEADER_BYTES <= space && this.#unreadable.get(segment) !== live;
  }

  async #rewrite(segment: number, hurry: boolean): Promise<void> {
    const { files, logger, usage } = this.#c;
    const { signal } = this;
    const { storeId } = this.#options;
    const liveBefore = usage.live(segment);
    const file = await files.open(segment, 'read');
    const moves = new TaskGroup(MOVES_IN_FLIGHT_MAX);
    try {
      const options = { storeId, segment, from: SEGMENT_HEADER_BYTES, verifyContent: false };
      await scanSegment(file, options, async (record) => {
        // Delete records are not copied. If a start still finds the deleted put, the node only has
        // one more unreferenced copy.
        if (!hasContent(record.type) && record.type !== RECORD_TOUCH) return;
        if (signal.aborted) return;
        await moves.start(() => this.#c.store.move(segment, record));
        await this.#throttle(recordSize(record.type, record), hurry);
      });
    } catch (error) {
      // A bad sector would end each pass at this segment. So it is kept, like a damaged record.
      if (moves.hasFailed || (error as NodeJS.ErrnoException).code !== 'EIO') throw error;
      logger.error({ err: error, segment }, 'a segment cannot be read');
    } finally {
      await moves.finish().finally(() => file.close());
    }
    const left = usage.live(segment);
    if (left === 0 || signal.aborted) return;
    this.#unreadable.set(segment, left);
    logger.error({ segment, liveBefore, left }, 'a segment has unreadable records: it is kept');
  }

  async #throttle(bytes: number, hurry: boolean): Promise<void> {
    if (hurry || !this.#c.store.busy()) return;
    await this.#c.timers.sleep((bytes * 1000) / BUSY_BYTES_PER_SECOND, this.signal);
  }
}
