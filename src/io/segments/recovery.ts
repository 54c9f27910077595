import { equalBytes, toHex } from '../../base/bytes.ts';
import { BlockStoreError } from '../../ports/block-store.ts';
import type { Logger } from '../../ports/logger.ts';
import { BadSectors } from './bad-sectors.ts';
import type { BlockIndex, Checkpoint } from './block-index.ts';
import { type SegmentFile, type SegmentFiles, sizesOf } from './files.ts';
import { type RecordPosition, SEGMENT_HEADER_BYTES } from './format.ts';
import { Replay } from './replay.ts';
import { scanSegment } from './scan.ts';
import { type Headers, neededHeaders, readHeaders, storeIdOf } from './segment-headers.ts';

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

/** A rebuild of the index reads the header of each record, which can take hours. */
export interface RecoveryControl {
  /** Ends the recovery with its reason. The next recovery goes on with a rebuild that has begun. */
  readonly signal?: AbortSignal;
  /** Gets the progress, in bytes of the segments. */
  readonly onRebuilt?: (doneBytes: number, totalBytes: number) => void;
}

export interface RecoveryComponents extends RecoveryControl {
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
  const sizes = await sizesOf(files, numbers);
  const start = checkpoint ?? (await beginRebuild(components, storeId, numbers.length));
  const plan = { storeId, sizes, headers, badSectors, start, isRebuild: checkpoint === undefined };
  const replay = replayOf(components, plan);
  // A crash can tear any of the records that were written last, so their content is checked. To
  // read all content would take hours, and the scrubber does it later.
  const verifyFrom =
    checkpoint?.position.segment ??
    firstOfLast(sizes, owner.rebuildVerifyBytes ?? REBUILD_VERIFY_BYTES_DEFAULT);
  const tail = await replaySegments(components, replay, plan, verifyFrom);
  const unread = plan.isRebuild && numbers[0]! < verifyFrom;
  await badSectors.confirm(files);
  const { blocks, storedBytes } = replay;
  if (tail !== undefined) {
    await index.setCheckpoint({ storeId, position: tail, counters: { blocks, storedBytes } });
  } else if (plan.isRebuild) {
    await index.apply([], 'none');
  }
  const damaged = [...headers.keys()]
    .filter((segment) => headers.get(segment) === undefined || badSectors.has(segment))
    .filter((segment) => sizes.get(segment)! > SEGMENT_HEADER_BYTES);
  return { storeId, tail, blocks, storedBytes, sizes, lastSegment, unread, damaged };
}

interface Plan {
  readonly storeId: Uint8Array;
  /** Bytes of each segment, in the order of their numbers. */
  readonly sizes: Map<number, number>;
  readonly headers: Headers;
  readonly badSectors: BadSectors;
  /** Undefined: the replay begins with the first record. */
  readonly start: Checkpoint | undefined;
  readonly isRebuild: boolean;
}

/** Returns the place where an interrupted rebuild goes on. Without one, it empties the index. */
async function beginRebuild(
  { index, logger }: RecoveryComponents,
  storeId: Uint8Array,
  segments: number,
): Promise<Checkpoint | undefined> {
  const begun = await index.rebuildPosition();
  if (begun?.segments === segments && equalBytes(begun.storeId, storeId)) {
    logger.warn({ segments, ...begun.position }, 'going on with the rebuild of the block index');
    return begun;
  }
  logger.warn({ segments }, 'block index is missing or stale: rebuilding it');
  await index.clear();
  return undefined;
}

function replayOf({ index, signal, onRebuilt }: RecoveryComponents, plan: Plan): Replay {
  const { storeId, sizes, badSectors, isRebuild } = plan;
  const bytesBefore = new Map<number, number>();
  let totalBytes = 0;
  for (const [segment, size] of sizes) {
    if (!isRebuild && segment < plan.start!.position.segment) continue;
    bytesBefore.set(segment, totalBytes);
    totalBytes += size;
  }
  const replay: Replay = new Replay(index, {
    counters: plan.start?.counters,
    isExact: isRebuild,
    store: async (changes, position) => {
      signal?.throwIfAborted();
      onRebuilt?.(bytesBefore.get(position.segment)! + position.offset, totalBytes);
      if (!isRebuild) return await index.apply(changes);
      const counters = { blocks: replay.blocks, storedBytes: replay.storedBytes };
      // Only the end of a recovery confirms a bad sector, so the next one must read it again.
      await index.apply(
        changes,
        badSectors.isEmpty ? { storeId, position, counters, segments: sizes.size } : 'none',
      );
    },
  });
  return replay;
}

/** Adds all records after the start to the index. Returns the place of the next record. */
async function replaySegments(
  components: RecoveryComponents,
  replay: Replay,
  plan: Plan,
  verifyFrom: number,
): Promise<RecordPosition | undefined> {
  const { files, logger } = components;
  const { storeId, sizes, headers, badSectors } = plan;
  const numbers = [...sizes.keys()];
  const start = plan.start?.position ?? { segment: 0, offset: 0 };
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
  return tail;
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
