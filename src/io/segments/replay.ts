import { assert, defined } from '../../base/assert.ts';
import type { BlockId } from '../../base/ids.ts';
import type { BlockCounters, BlockIndex, IndexChange, IndexEntry } from './block-index.ts';
import type { SegmentFile } from './files.ts';
import {
  hasContent,
  RECORD_DELETE,
  RECORD_MOVE,
  RECORD_PUT,
  RECORD_TOUCH,
  type RecordPosition,
  recordSize,
} from './format.ts';
import { contentIsGood, type ScannedRecord } from './scan.ts';
import { confirmRecords, isUnconfirmed } from './unconfirmed-records.ts';

/** Records that are applied to the index in one batch. It limits the memory of a rebuild. */
const REPLAY_BATCH_RECORDS = 512;

export interface ReplayOptions {
  /** They count the records before the first replayed one. Undefined: there are none. */
  readonly counters: BlockCounters | undefined;
  /** The index has exactly the records before the first replayed one. Otherwise it may be ahead. */
  readonly isExact: boolean;
  /** Stores a batch. `end` is the position behind its last record. */
  readonly store: (changes: readonly IndexChange[], end: RecordPosition) => Promise<void>;
}

interface ReplayedSegment {
  readonly segment: number;
  readonly file: SegmentFile;
  /** Its records may be torn or not yet durable. The scan has checked their content. */
  readonly isRecent: boolean;
}

/** Applies scanned records to the index in batches, and keeps exact counters. */
export class Replay {
  blocks: number;
  storedBytes: number;
  readonly #whole: boolean;
  readonly #store: ReplayOptions['store'];
  readonly #index: BlockIndex;
  #batch: ScannedRecord[] = [];
  #current: ReplayedSegment | undefined;

  constructor(index: BlockIndex, { counters, isExact, store }: ReplayOptions) {
    this.#index = index;
    this.#whole = isExact;
    this.#store = store;
    this.blocks = counters?.blocks ?? 0;
    this.storedBytes = counters?.storedBytes ?? 0;
  }

  begin(segment: ReplayedSegment): void {
    assert(this.#batch.length === 0, 'flushed before the next segment');
    this.#current = segment;
  }

  async add(record: ScannedRecord): Promise<void> {
    this.#batch.push(record);
    if (this.#batch.length >= REPLAY_BATCH_RECORDS) await this.flush();
  }

  async flush(): Promise<void> {
    const batch = this.#batch;
    this.#batch = [];
    const last = batch.at(-1);
    if (last === undefined) return;
    const ids = [...new Set(batch.map(({ id }) => id))];
    const entries = await this.#index.getMany(ids);
    const indexed = new Map<BlockId, IndexEntry | undefined>(ids.map((id, i) => [id, entries[i]]));
    const { segment, file, isRecent } = defined(this.#current, 'the segment that is replayed');
    if (isRecent) {
      await confirmRecords(
        file,
        batch.filter((record) => isUnconfirmed(record, segment, indexed.get(record.id))),
      );
    }
    const changed = new Map<BlockId, IndexEntry | undefined>();
    for (const record of batch) {
      const seen = changed.has(record.id);
      const known = seen ? changed.get(record.id) : indexed.get(record.id);
      // The index is ahead and the block is deleted later, or its put record is lost.
      if (record.type === RECORD_TOUCH && known === undefined) continue;
      // A torn copy must not replace an earlier good one.
      const replaces = hasContent(record.type) && known !== undefined;
      if (replaces && !isRecent && !(await contentIsGood(file, record))) continue;
      changed.set(record.id, this.#replayed(record, segment, known, seen));
    }
    const changes = [...changed].map(([id, entry]) => ({ id, entry }));
    await this.#store(changes, { segment, offset: last.offset + recordSize(last.type, last) });
  }

  /**
   * The entry of the block after this record. `seen`: `known` comes from this replay, not from an
   * index that may be ahead.
   */
  #replayed(
    { type, offset, length, compressedLength, uploadedAt }: ScannedRecord,
    segment: number,
    known: IndexEntry | undefined,
    seen: boolean,
  ): IndexEntry | undefined {
    const entry = { segment, offset, length, compressedLength, uploadedAt, touchSegment: 0 };
    switch (type) {
      case RECORD_PUT:
        // An entry at or after this record is of an index that is ahead: count the block now.
        if (known === undefined || !isBefore(known, entry)) this.#count(1, length);
        return entry;
      case RECORD_MOVE:
        // The put record has counted the block. In a replay of all records, it may be gone.
        if (this.#whole && known === undefined) this.#count(1, length);
        return entry;
      case RECORD_TOUCH:
        if (known === undefined || uploadedAt <= known.uploadedAt) return known;
        return { ...known, uploadedAt, touchSegment: segment };
      case RECORD_DELETE:
        // A delete record is only written for an existing block. So a missing entry means that the
        // index is ahead. In a replay of all records, it means that the segment with the put record
        // was deleted earlier.
        if (known !== undefined || !(this.#whole || seen)) this.#count(-1, -length);
        return undefined;
    }
  }

  #count(blocks: number, bytes: number): void {
    this.blocks = Math.max(0, this.blocks + blocks);
    this.storedBytes = Math.max(0, this.storedBytes + bytes);
  }
}

function isBefore(a: RecordPosition, b: RecordPosition): boolean {
  return a.segment < b.segment || (a.segment === b.segment && a.offset < b.offset);
}
