import { assert, defined } from '../../base/assert.ts';
import { forEachLimited } from '../../base/async.ts';
import { equalBytes, toHex } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import { BlockStoreError } from '../../ports/block-store.ts';
import type { Logger } from '../../ports/logger.ts';
import { BadSectors } from './bad-sectors.ts';
import type { BlockIndex, Checkpoint, IndexEntry } from './block-index.ts';
import type { SegmentFile, SegmentFiles } from './files.ts';
import {
  hasContent,
  RECORD_DELETE,
  RECORD_MOVE,
  RECORD_PUT,
  RECORD_TOUCH,
  type RecordPosition,
  SEGMENT_HEADER_BYTES,
} from './format.ts';
import { contentIsGood, type ScannedRecord, scanSegment } from './scan.ts';
import { type Headers, neededHeaders, readHeaders, storeIdOf } from './segment-headers.ts';
import { confirmRecords, isUnconfirmed } from './unconfirmed-records.ts';

/** The state of the store after a recovery. */
export interface RecoveredStore {
  /** Undefined for a new store. */
  readonly storeId: Uint8Array | undefined;
  /** Place of the next record, at the end of the last segment. Undefined: begin a new segment. */
  readonly tail: RecordPosition | undefined;
  readonly blocks: number;
  readonly storedBytes: number;
  /** Bytes of each segment file. */
  readonly sizes: ReadonlyMap<number, number>;
  readonly lastSegment: number;
  /** The index was built again from headers, and most of the content was not read. */
  readonly unread: boolean;
  /** Segments with records, and with a bad sector or without a readable header. */
  readonly damaged: readonly number[];
}

export interface RecoveryComponents {
  readonly files: SegmentFiles;
  readonly index: BlockIndex;
  readonly logger: Logger;
}

export interface RecoveryOptions {
  readonly clusterId: string;
  readonly nodeId: string;
  /** Content at the end of the segments that a rebuild of the index hashes. Default 512 MiB. */
  readonly rebuildVerifyBytes?: number;
}

/** Records that are applied to the index in one batch. It limits the memory of a rebuild. */
const REPLAY_BATCH_RECORDS = 512;
/** A disk orders the seeks of calls that wait together. */
const SIZES_IN_FLIGHT_MAX = 16;
/** More than all puts that can be under way when the power fails. */
const REBUILD_VERIFY_BYTES_DEFAULT = 512 * 1024 * 1024;

/**
 * Brings the index up to date with the segments. Reads the records after its checkpoint, or all
 * records if the index is gone or belongs to another store. Cuts the torn tail of the last segment.
 */
export async function recoverStore(
  components: RecoveryComponents,
  owner: RecoveryOptions,
): Promise<RecoveredStore> {
  const { files, index, logger } = components;
  const badSectors = new BadSectors();
  const numbers = await files.list();
  await index.findSummary();
  const saved = await index.checkpoint();
  const headers = await neededHeaders(numbers, saved, (some) =>
    readHeaders(components, some, { owner, badSectors }),
  );
  const known = storeIdOf(headers);
  // Numbers are never used again, because the index may still refer to a segment that is gone.
  const quarantined = (await files.quarantined()).map(({ segment }) => segment);
  const lastSegment = Math.max(numbers.at(-1) ?? 0, ...quarantined, saved?.position.segment ?? 0);
  const nothing = { tail: undefined, blocks: 0, storedBytes: 0, lastSegment, unread: false, damaged: [] };
  if (numbers.length === 0) {
    if (saved !== undefined && saved.counters.blocks > 0) {
      logger.error(saved.counters, 'there are no segments for the index: all blocks of this node are lost');
    }
    return { ...nothing, ...saved?.counters, storeId: saved?.storeId, sizes: new Map() };
  }
  const storeId = known ?? saved?.storeId;
  if (storeId === undefined) {
    // A header is durable before any record, so these are files of an interrupted first start.
    const sizes = await sizesOf(files, numbers);
    if ([...sizes.values()].some((size) => size > SEGMENT_HEADER_BYTES)) {
      throw new BlockStoreError(
        'corrupt',
        'no segment has a readable header, and the index does not say to which store they belong: ' +
          'check the disk, then move the segments and block/index away; ' +
          'the other nodes send their copies again',
      );
    }
    await index.clear();
    return { ...nothing, storeId, sizes };
  }
  const checkpoint = usableCheckpoint(components, saved, storeId);
  if (checkpoint === undefined) {
    logger.warn({ segments: numbers.length }, 'block index is missing or stale: rebuilding it');
    await index.clear();
  }
  const replay = new Replay(index, checkpoint);
  const { sizes, tail, unread } = await replaySegments(components, replay, {
    storeId,
    numbers,
    headers,
    badSectors,
    checkpoint,
    rebuildVerifyBytes: owner.rebuildVerifyBytes ?? REBUILD_VERIFY_BYTES_DEFAULT,
  });
  await badSectors.confirm(files);
  const { blocks, storedBytes } = replay;
  if (tail !== undefined) {
    await index.setCheckpoint({ storeId, position: tail, counters: { blocks, storedBytes } });
  }
  const damaged = [...headers.keys()]
    .filter((segment) => headers.get(segment) === undefined || badSectors.has(segment))
    .filter((segment) => sizes.get(segment)! > SEGMENT_HEADER_BYTES);
  return { storeId, tail, blocks, storedBytes, sizes, lastSegment, unread, damaged };
}

/** Adds all records after the checkpoint to the index. */
async function replaySegments(
  components: RecoveryComponents,
  replay: Replay,
  plan: {
    readonly storeId: Uint8Array;
    readonly numbers: readonly number[];
    readonly headers: Headers;
    readonly badSectors: BadSectors;
    readonly checkpoint: Checkpoint | undefined;
    readonly rebuildVerifyBytes: number;
  },
): Promise<Pick<RecoveredStore, 'sizes' | 'tail' | 'unread'>> {
  const { files, logger } = components;
  const { storeId, numbers, headers, badSectors, checkpoint } = plan;
  const sizes = await sizesOf(files, numbers);
  const start = checkpoint?.position ?? { segment: 0, offset: 0 };
  // A crash can tear any of the records that were written last, so their content is checked. To
  // read all content would take hours, and the scrubber does it later.
  const verifyFrom = checkpoint === undefined ? firstOfLast(sizes, plan.rebuildVerifyBytes) : start.segment;
  const last = numbers.at(-1)!;
  let tail: RecordPosition | undefined;
  for (const segment of numbers.filter((number) => number >= start.segment)) {
    const verifyContent = segment >= verifyFrom;
    const mode = segment === last || verifyContent ? 'append' : 'read';
    const file = badSectors.tolerate(segment, await files.open(segment, mode));
    try {
      const from = segment === start.segment ? start.offset : SEGMENT_HEADER_BYTES;
      replay.begin({ segment, file, isRecent: verifyContent });
      const result = await scanSegment(file, { storeId, segment, from, verifyContent }, (record) =>
        replay.add(record),
      );
      await replay.flush();
      if (result.damagedBytes > 0) {
        logger.warn({ segment, bytes: result.damagedBytes }, 'segment has a damaged region');
      }
      // Nothing is appended to a segment without a header, or one that was cut off. Then the store
      // begins a new one.
      const whole = headers.get(segment) !== undefined && sizes.get(segment)! >= result.goodEnd;
      // A bad sector may hide acknowledged records, so it is no torn tail.
      if (segment === last && whole && !badSectors.has(segment)) {
        const end = await cutTail(components, file, segment, result.goodEnd);
        sizes.set(segment, result.goodEnd);
        // An older program must be able to read the whole segment, or to refuse it.
        if (headers.get(segment)?.isOld === false) tail = end;
      }
    } finally {
      await file.close();
    }
  }
  return { sizes, tail, unread: numbers[0]! < verifyFrom && checkpoint === undefined };
}

/** The first of the last segments that have `bytes` together. 0: all segments. Infinity: none. */
function firstOfLast(sizes: ReadonlyMap<number, number>, bytes: number): number {
  let left = bytes;
  let first = Number.POSITIVE_INFINITY;
  for (const [segment, size] of [...sizes].reverse()) {
    if (left <= 0) return first;
    left -= size;
    first = segment;
  }
  return 0;
}

async function sizesOf(files: SegmentFiles, numbers: readonly number[]): Promise<Map<number, number>> {
  const sizes = new Map(numbers.map((segment) => [segment, 0]));
  await forEachLimited(numbers, SIZES_IN_FLIGHT_MAX, async (segment) =>
    sizes.set(segment, await files.size(segment)),
  );
  return sizes;
}

/**
 * The checkpoint, if it belongs to this store. It is valid even if its segment is gone or cut off:
 * all records before it are in the index. So the blocks that the files have lost are known.
 */
function usableCheckpoint(
  { logger }: RecoveryComponents,
  checkpoint: Checkpoint | undefined,
  storeId: Uint8Array,
): Checkpoint | undefined {
  if (checkpoint === undefined || equalBytes(checkpoint.storeId, storeId)) return checkpoint;
  logger.warn(
    { index: toHex(checkpoint.storeId), segments: toHex(storeId) },
    'block index is of another store',
  );
  return undefined;
}

/** Cuts a segment behind its last good record. Nothing behind it was ever acknowledged. */
async function cutTail(
  { logger }: RecoveryComponents,
  file: SegmentFile,
  segment: number,
  goodEnd: number,
): Promise<RecordPosition> {
  const size = await file.size();
  if (size > goodEnd) {
    logger.warn(
      { segment, offset: goodEnd, bytes: size - goodEnd },
      'cutting the torn tail of the last segment',
    );
    await file.truncate(goodEnd);
    await file.sync();
  }
  return { segment, offset: goodEnd };
}

interface ReplayedSegment {
  readonly segment: number;
  readonly file: SegmentFile;
  /** Its records may be torn or not yet durable. The scan has checked their content. */
  readonly isRecent: boolean;
}

/** Applies scanned records to the index in batches, and keeps exact counters. */
class Replay {
  blocks: number;
  storedBytes: number;
  /** True if all records are replayed into an empty index. Otherwise the index may be ahead. */
  readonly #whole: boolean;
  readonly #index: BlockIndex;
  #batch: ScannedRecord[] = [];
  #current: ReplayedSegment | undefined;

  constructor(index: BlockIndex, checkpoint: Checkpoint | undefined) {
    this.#index = index;
    this.#whole = checkpoint === undefined;
    this.blocks = checkpoint?.counters.blocks ?? 0;
    this.storedBytes = checkpoint?.counters.storedBytes ?? 0;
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
    if (batch.length === 0) return;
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
    await this.#index.apply([...changed].map(([id, entry]) => ({ id, entry })));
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
