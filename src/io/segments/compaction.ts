import { type Deferred, deferred, Semaphore, TaskGroup } from '../../base/async.ts';
import { MIB } from '../../base/limits.ts';
import { deadPartMin } from '../../core/space/dead-space.ts';
import { compactionRates } from '../../core/space/job-rates.ts';
import type { JobStatus } from '../../gen/ringfs/v1/block.ts';
import { Chore, UNTIL_WOKEN } from '../../ports/chore.ts';
import type { ClientWaits } from '../../ports/client-waits.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { JobPace, JobProgress } from '../../ports/long-job.ts';
import { DEAD_MIN_EAGER, type DeadSegments } from './dead-segments.ts';
import type { SegmentFiles } from './files.ts';
import { hasContent, RECORD_TOUCH, recordSize, SEGMENT_HEADER_BYTES } from './format.ts';
import type { InspectedStore } from './inspection.ts';
import { type ScannedRecord, scanSegment } from './scan.ts';
import type { SegmentUsage } from './segment-usage.ts';
import type { SegmentWriter } from './segment-writer.ts';

export interface CompactionComponents {
  readonly files: SegmentFiles;
  readonly writer: SegmentWriter;
  readonly usage: SegmentUsage;
  readonly dead: DeadSegments;
  readonly waits: ClientWaits;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly store: CompactedStore;
}

/** The part of the store that compaction uses. */
export interface CompactedStore extends Omit<InspectedStore, 'evacuate'> {
  /** Copies the record to the end of the store if the index refers to it, and tells if it did. */
  move(segment: number, record: ScannedRecord): Promise<boolean>;
  /** Bytes that compaction may write. */
  space(): Promise<number>;
  /** The part of the capacity that was free for puts at the last call of `space`. */
  freePart(): number;
  /** True if the segment is damaged and will be set aside. */
  damaged(segment: number): boolean;
}

export interface CompactionOptions {
  readonly storeId: Uint8Array;
  readonly segmentSizeBytesMax: number;
}

const PASS_INTERVAL_MS = 500;
/** With room for fewer segments, a pass is eager, and does not give way to clients. */
const LOW_SPACE_SEGMENTS = 4;
/** The moves under way share their syncs, so small records are many at a time. */
const MOVES_IN_FLIGHT_MAX = 64;
const MOVE_BYTES_IN_FLIGHT_MAX = 32 * MIB;
const ERASE_ATTEMPTS_MAX = 5;

/**
 * Frees the space of dead records. A segment without live records is deleted. If a segment has few
 * of them, they are first copied to the end of the store. The fuller the store is, the fewer dead
 * records are worth that. The segments themselves show what is left to do after a restart.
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
  readonly #pace: JobPace;
  #progress: JobProgress | undefined;
  #isLow = false;
  /** Puts wait for it. It resolves with true when a segment has been deleted. */
  #freed: Deferred<boolean> | undefined;

  constructor(components: CompactionComponents, options: CompactionOptions) {
    super(components, { intervalMs: UNTIL_WOKEN, failure: 'compaction has failed', run: () => this.#run() });
    this.#c = components;
    this.#options = options;
    this.#pace = new JobPace(components, () => compactionRates(components.usage.liveBytes));
  }

  /** Undefined unless segments are being rewritten. */
  status(): JobStatus | undefined {
    return this.#progress?.status('compaction', this.#givesWay);
  }

  override async stop(): Promise<void> {
    await super.stop();
    this.#tellPuts(false);
    await this.#turn.run(() => Promise.resolve());
  }

  /** Call when a record has died. Many calls during a long pass make one request. */
  kick(): void {
    if (this.#isWanted) return;
    this.#isWanted = true;
    void this.wake();
  }

  /** Call when the free space has been measured. Less of it makes more segments worth a rewrite. */
  spaceMeasured(): void {
    if (this.#progress === undefined && this.#c.dead.hasWork(this.#c.store.freePart())) this.kick();
  }

  /** Hurries, and resolves when a segment has been deleted. Resolves with false if none can be. */
  freeSegment(): Promise<boolean> {
    if (this.signal.aborted) return Promise.resolve(false);
    this.#freed ??= deferred();
    const { promise } = this.#freed;
    this.kick();
    return promise;
  }

  #tellPuts(hasFreed: boolean): void {
    this.#freed?.resolve(hasFreed);
    this.#freed = undefined;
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
      if (await this.#c.dead.hasDeadRecord(segment)) left.push(segment);
    }
    for (let attempt = 0; left.length > 0 && attempt < ERASE_ATTEMPTS_MAX; attempt++) {
      // A segment stays in use until its last record is committed.
      if (attempt > 0) await timers.sleep(PASS_INTERVAL_MS, this.signal);
      await this.#turn.run(() => this.#empty(left));
      left = left.filter((segment) => writer.sizes.has(segment));
    }
    return left.length;
  }

  async #empty(segments: readonly number[]): Promise<void> {
    const { writer, store, dead } = this.#c;
    // Without an active segment, no checkpoint lies behind the others.
    if (writer.active === undefined || segments.includes(writer.active)) await writer.seal();
    for (const segment of segments) {
      if (this.signal.aborted) return;
      if (dead.mayRewrite(segment, await store.space())) await this.#rewrite(segment, true);
      await this.#removeDead(deadPartMin(1));
    }
  }

  /** Each record that dies asks for a run, so the pause is a part of the run. */
  async #run(): Promise<void> {
    this.#isWanted = false;
    const asked = this.#freed;
    let pauseMs = PASS_INTERVAL_MS;
    try {
      await this.#turn.run(() => this.#passOver(false));
    } catch (error) {
      this.signal.throwIfAborted();
      this.#c.logger.warn({ err: error }, 'compaction was interrupted');
      pauseMs *= 10;
      this.kick();
    }
    if (asked === this.#freed) this.#tellPuts(false);
    await this.#c.timers.sleep(pauseMs, this.signal);
  }

  async #passOver(eager: boolean): Promise<void> {
    if (!this.#c.usage.complete) return;
    try {
      await this.#removeDead(eager ? DEAD_MIN_EAGER : deadPartMin(1));
      // Each round removes one segment and writes less than one, so the rounds are limited.
      let rounds = this.#c.writer.sizes.size + 1;
      while (rounds-- > 0 && !this.signal.aborted && (await this.#round(eager)));
    } finally {
      this.#progress = undefined;
    }
  }

  /** Rewrites the worst segment. Resolves with false if none is worth that. */
  async #round(eager: boolean): Promise<boolean> {
    const { writer, store, dead, timers } = this.#c;
    const space = await store.space();
    this.#isLow = space < LOW_SPACE_SEGMENTS * this.#options.segmentSizeBytesMax;
    const bySpace = deadPartMin(this.#freed === undefined ? store.freePart() : 0);
    const deadMin = eager || this.#isLow ? Math.min(bySpace, DEAD_MIN_EAGER) : bySpace;
    if (writer.active !== undefined && dead.isWorthSealing(writer.active, deadMin)) await writer.seal();
    const { worst, liveBytes } = dead.choose(deadMin, space);
    if (worst === undefined) return false;
    this.#progress ??= new JobProgress(timers, 0);
    this.#progress.totalBytes = this.#progress.doneBytes + liveBytes;
    await this.#rewrite(worst, false);
    await this.#removeDead(deadMin);
    return true;
  }

  /** Deletes segments without live records, except those that a start would read. */
  async #removeDead(deadMin: number): Promise<void> {
    const { writer, usage, dead } = this.#c;
    // Sealing begins a new file. A full disk has room for it only after these deletions.
    await this.#removeSealed();
    const active = writer.active;
    if (active !== undefined && usage.live(active) === 0 && dead.isWorthSealing(active, deadMin)) {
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
    this.#c.dead.unreadable.delete(segment);
    this.#tellPuts(true);
    logger.debug({ segment, bytes }, 'deleted a segment');
  }

  async #rewrite(segment: number, hurry: boolean): Promise<void> {
    const { files, logger, usage } = this.#c;
    const { signal } = this;
    const { storeId } = this.#options;
    const liveBefore = usage.live(segment);
    const file = await files.open(segment, 'read');
    const moves = new TaskGroup(MOVES_IN_FLIGHT_MAX);
    const memory = new Semaphore(MOVE_BYTES_IN_FLIGHT_MAX);
    try {
      const options = { storeId, segment, from: SEGMENT_HEADER_BYTES, verifyContent: false };
      await scanSegment(file, options, async (record) => {
        // Delete records are not copied. If a start still finds the deleted put, the node only has
        // one more unreferenced copy.
        if (!hasContent(record.type) && record.type !== RECORD_TOUCH) return;
        if (signal.aborted) return;
        const bytes = recordSize(record.type, record);
        const move = async (): Promise<void> => {
          if (!signal.aborted && (await this.#c.store.move(segment, record))) await this.#moved(bytes, hurry);
        };
        await moves.start(() => memory.run(move, bytes));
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
    this.#c.dead.unreadable.set(segment, left);
    logger.error({ segment, liveBefore, left }, 'a segment has unreadable records: it is kept');
  }

  get #givesWay(): boolean {
    return !this.#isLow && this.#freed === undefined && this.#pace.isSlowed;
  }

  /** Compaction has no limit until clients wait longer: it must keep up with the deletes. */
  async #moved(bytes: number, hurry: boolean): Promise<void> {
    if (this.#progress !== undefined) this.#progress.doneBytes += bytes;
    if (hurry || this.#isLow || this.#freed !== undefined) return;
    await this.#pace.take(this.#givesWay ? bytes : 0, this.signal);
  }
}
