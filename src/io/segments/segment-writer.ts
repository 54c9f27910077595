import { assert } from '../../base/assert.ts';
import { Semaphore } from '../../base/async.ts';
import { totalLength } from '../../base/bytes.ts';
import type { StoredBlock } from '../../ports/block-store.ts';
import type { Logger } from '../../ports/logger.ts';
import type { SegmentFile, SegmentFiles } from './files.ts';
import {
  alignUp,
  encodeRecordHeader,
  encodeSegmentHeader,
  PAGE_BYTES,
  RECORD_ALIGNMENT,
  type RecordHeader,
  type RecordPosition,
  recordSize,
  SEGMENT_HEADER_BYTES,
} from './format.ts';

export interface SegmentWriterOptions {
  readonly storeId: Uint8Array;
  readonly clusterId: string;
  readonly nodeId: string;
  readonly segmentSizeBytesMax: number;
  /** Number of the newest segment. 0 if there is none. */
  readonly lastSegment: number;
  /** Such records are written one at a time, and smaller ones pass them. */
  readonly largeRecordBytesMin: number;
  /** Whether a large record gets pages of its own, so that one direct write takes all of it. */
  readonly padsRecords: () => boolean;
}

/** A record that was written to its file. It may not be synced yet. */
export interface WrittenRecord extends RecordPosition {
  /** Behind its padding. */
  readonly end: number;
}

/** How a committed record changes the counters of the store. */
export interface RecordEffect {
  readonly blocks: number;
  readonly bytes: number;
}

/** All records before `position` are released. The counters include exactly these records. */
export interface CommittedPrefix {
  readonly position: RecordPosition | undefined;
  readonly blocks: number;
  readonly storedBytes: number;
}

interface TrackedRecord {
  readonly record: WrittenRecord;
  released: boolean;
  effect: RecordEffect | undefined;
}

interface OpenSegment {
  readonly number: number;
  readonly file: SegmentFile;
  /** Offset of the next record. */
  tail: number;
  /** End of the last record that was written completely. */
  goodEnd: number;
  writing: number;
  /** Records that the committer has not released yet. */
  unreleased: number;
  state: 'open' | 'torn' | 'sealed';
  /** The error of a failed sync. Every later sync of the segment fails with it. */
  syncFailure: Error | undefined;
  onIdle: (() => void) | undefined;
}

const PADDING = new Uint8Array(PAGE_BYTES);

/**
 * Appends records to the segments. Offsets are assigned synchronously, and writes run concurrently.
 * After a failed write, the segment is cut back to its last complete record before the next append.
 *
 * A large record gets its offset only when the large one before it has been written. So a small
 * record waits for at most one large one, and records still reach the file in the order of their
 * offsets.
 */
export class SegmentWriter {
  readonly #files: SegmentFiles;
  readonly #logger: Logger;
  readonly #options: SegmentWriterOptions;
  readonly #segments = new Map<number, OpenSegment>();
  /** Records after the committed prefix, in the order of their positions. */
  readonly #tracked = new Map<WrittenRecord, TrackedRecord>();
  #prefix: CommittedPrefix;
  #active: OpenSegment | undefined;
  #lastSegment: number;
  #turning: Promise<void> | undefined;
  /** Bytes of each segment file. */
  readonly #sizes: Map<number, number>;
  #fileBytes: number;
  readonly #largeTurn = new Semaphore(1);

  constructor(
    components: { readonly files: SegmentFiles; readonly logger: Logger },
    options: SegmentWriterOptions,
    recovered: {
      readonly sizes: ReadonlyMap<number, number>;
      readonly blocks: number;
      readonly storedBytes: number;
    },
  ) {
    this.#files = components.files;
    this.#logger = components.logger;
    this.#options = options;
    this.#lastSegment = options.lastSegment;
    this.#sizes = new Map(recovered.sizes);
    this.#fileBytes = [...this.#sizes.values()].reduce((sum, size) => sum + size, 0);
    this.#prefix = { position: undefined, blocks: recovered.blocks, storedBytes: recovered.storedBytes };
  }

  /** Bytes in all segment files, and of the records that wait for their turn. */
  get fileBytes(): number {
    return this.#fileBytes;
  }

  /** Size of each segment file, by number. */
  get sizes(): ReadonlyMap<number, number> {
    return this.#sizes;
  }

  /** True while records of the segment are being written or committed, or may still be appended. */
  inUse(segment: number): boolean {
    return this.#segments.has(segment);
  }

  /** The highest number that a segment has had. */
  get lastSegment(): number {
    return this.#lastSegment;
  }

  get active(): number | undefined {
    return this.#active?.number;
  }

  /** Begins a new segment for all further records. */
  async seal(): Promise<void> {
    const active = this.#active;
    if (active?.tail === SEGMENT_HEADER_BYTES) return;
    if (active?.state === 'open') active.state = 'sealed';
    await this.#turnOnce();
  }

  /** Call after the file has been deleted. */
  removed(segment: number): void {
    assert(!this.inUse(segment), 'a segment that is deleted is not written to');
    this.#grow(segment, -(this.#sizes.get(segment) ?? 0));
    this.#sizes.delete(segment);
  }

  /** Continues at the end of an existing segment. */
  async resume(tail: RecordPosition): Promise<void> {
    assert(this.#active === undefined, 'resume a fresh writer');
    const file = await this.#files.open(tail.segment, 'append');
    this.#active = openSegment(tail.segment, file, tail.offset);
    this.#segments.set(tail.segment, this.#active);
    this.#prefix = { ...this.#prefix, position: tail };
  }

  /** Writes a record. The caller releases it once it is committed or given up. */
  async append(header: RecordHeader, block?: StoredBlock): Promise<WrittenRecord> {
    const size = recordSize(header.type, header);
    if (size < this.#options.largeRecordBytesMin) return await this.#append(header, block, RECORD_ALIGNMENT);
    // The space of the record is taken already.
    this.#fileBytes += size;
    return await this.#largeTurn.run(() => {
      this.#fileBytes -= size;
      return this.#append(header, block, this.#options.padsRecords() ? PAGE_BYTES : RECORD_ALIGNMENT);
    });
  }

  /** The record begins and ends at a multiple of `alignment`. */
  async #append(
    fields: RecordHeader,
    block: StoredBlock | undefined,
    alignment: number,
  ): Promise<WrittenRecord> {
    const size = alignUp(recordSize(fields.type, fields), alignment);
    let segment = this.#withRoom(size, alignment);
    while (segment === undefined) {
      await this.#turnOnce();
      segment = this.#withRoom(size, alignment);
    }
    // No await between the read of the tail and its change.
    const offset = alignUp(segment.tail, alignment);
    const record: WrittenRecord = { segment: segment.number, offset, end: offset + size };
    this.#grow(segment.number, record.end - segment.tail);
    segment.tail = record.end;
    segment.writing++;
    segment.unreleased++;
    this.#tracked.set(record, { record, released: false, effect: undefined });
    const header = encodeRecordHeader(this.#options.storeId, record, fields);
    const parts = block === undefined ? [header] : [header, block.leafHashes, block.bytes];
    const padding = size - totalLength(parts);
    try {
      await segment.file.write([...parts, PADDING.subarray(0, padding)], offset);
      segment.goodEnd = Math.max(segment.goodEnd, record.end);
      return record;
    } catch (error) {
      if (segment.state === 'open') segment.state = 'torn';
      this.release(record, undefined);
      throw error;
    } finally {
      segment.writing--;
      if (segment.writing === 0) segment.onIdle?.();
    }
  }

  /**
   * Makes all records of this segment durable. After a failure, nothing more is appended to it, and
   * records that were written meanwhile fail too.
   */
  async sync(segment: number): Promise<void> {
    const open = this.#segments.get(segment);
    assert(open !== undefined, 'a segment with unreleased records is open');
    if (open.syncFailure !== undefined) throw open.syncFailure;
    try {
      await open.file.sync();
    } catch (error) {
      // The kernel may have dropped the dirty pages, and the next sync would report success.
      open.state = 'sealed';
      open.syncFailure = error as Error;
      throw error;
    }
  }

  /** The record is committed with this effect, or given up. Only the first call counts. */
  release(record: WrittenRecord, effect: RecordEffect | undefined): void {
    const tracked = this.#tracked.get(record);
    if (tracked === undefined || tracked.released) return;
    tracked.released = true;
    tracked.effect = effect;
    this.#advancePrefix();
    const segment = this.#segments.get(record.segment);
    assert(segment !== undefined, 'segment of an unreleased record');
    segment.unreleased--;
    if (segment !== this.#active && segment.unreleased === 0) this.#forget(segment);
  }

  get prefix(): CommittedPrefix {
    // If no record is under way, everything before a new segment is committed.
    const active = this.#active;
    const { position } = this.#prefix;
    if (active !== undefined && this.#tracked.size === 0 && (position?.segment ?? 0) < active.number) {
      this.#prefix = {
        ...this.#prefix,
        position: { segment: active.number, offset: SEGMENT_HEADER_BYTES },
      };
    }
    return this.#prefix;
  }

  async close(): Promise<void> {
    await this.#turning?.catch(() => {});
    const closed = [...this.#segments.values()].map(({ file }) => file.close());
    this.#segments.clear();
    this.#active = undefined;
    await Promise.all(closed);
  }

  #advancePrefix(): void {
    for (const { record, released, effect } of this.#tracked.values()) {
      if (!released) return;
      this.#tracked.delete(record);
      // The place of a record that was given up may be written again: do not move the position.
      if (effect === undefined) continue;
      this.#prefix = {
        position: { segment: record.segment, offset: record.end },
        blocks: this.#prefix.blocks + effect.blocks,
        storedBytes: this.#prefix.storedBytes + effect.bytes,
      };
    }
  }

  #withRoom(size: number, alignment: number): OpenSegment | undefined {
    const active = this.#active;
    if (active?.state !== 'open') return undefined;
    const fits = alignUp(active.tail, alignment) + size <= this.#options.segmentSizeBytesMax;
    return fits || active.tail === SEGMENT_HEADER_BYTES ? active : undefined;
  }

  #grow(segment: number, bytes: number): void {
    this.#sizes.set(segment, (this.#sizes.get(segment) ?? 0) + bytes);
    this.#fileBytes += bytes;
  }

  #turnOnce(): Promise<void> {
    this.#turning ??= this.#turn().finally(() => {
      this.#turning = undefined;
    });
    return this.#turning;
  }

  async #turn(): Promise<void> {
    const active = this.#active;
    if (active?.state === 'torn') await this.#mend(active);
    else await this.#rotate();
  }

  /**
   * Cuts a torn segment behind its last complete record. A failed record before that stays as a
   * gap, which scans skip.
   */
  async #mend(segment: OpenSegment): Promise<void> {
    if (segment.writing > 0) {
      await new Promise<void>((resolve) => {
        segment.onIdle = resolve;
      });
      segment.onIdle = undefined;
    }
    try {
      await segment.file.truncate(segment.goodEnd);
      this.#grow(segment.number, segment.goodEnd - segment.tail);
      segment.tail = segment.goodEnd;
      if (segment.state === 'torn') segment.state = 'open';
    } catch (error) {
      this.#logger.error(
        { err: error, segment: segment.number },
        'a torn segment could not be cut: it is sealed',
      );
      segment.state = 'sealed';
    }
  }

  async #rotate(): Promise<void> {
    const number = this.#lastSegment + 1;
    const file = await this.#files.create(number);
    // The number is used up even if the next steps fail.
    this.#lastSegment = number;
    try {
      const { storeId, clusterId, nodeId } = this.#options;
      await file.write([encodeSegmentHeader({ segment: number, storeId, clusterId, nodeId })], 0);
      await file.sync();
    } catch (error) {
      await file.close();
      // Otherwise each attempt would leave one more file on a full disk.
      await this.#files.remove(number).catch(() => {});
      throw error;
    }
    const old = this.#active;
    this.#grow(number, SEGMENT_HEADER_BYTES);
    this.#active = openSegment(number, file, SEGMENT_HEADER_BYTES);
    this.#segments.set(number, this.#active);
    if (old !== undefined && old.unreleased === 0 && old.writing === 0) this.#forget(old);
  }

  #forget(segment: OpenSegment): void {
    this.#segments.delete(segment.number);
    segment.file.close().catch((error: unknown) => {
      this.#logger.warn({ err: error, segment: segment.number }, 'closing a segment failed');
    });
  }
}

function openSegment(number: number, file: SegmentFile, tail: number): OpenSegment {
  return {
    number,
    file,
    tail,
    goodEnd: tail,
    writing: 0,
    unreleased: 0,
    state: 'open',
    syncFailure: undefined,
    onIdle: undefined,
  };
}
