/** How a server divides its disk. docs/internals/space.md gives the reasons. */

import { MIB } from '../../base/limits.ts';

export interface DiskBudget {
  /** Size of a memtable. RocksDB allocates a little more for its log, before it writes to it. */
  readonly writeBufferBytes: number;
  /** The Raft log is compacted when it is larger. */
  readonly logBytesMax: number;
  /** Free bytes with which the stores open, take deletions and flush their memtables. */
  readonly workingBytes: number;
  /** Free bytes for a start. The reserve file keeps them while the server runs. */
  readonly startBytes: number;
  /** Size of the reserve file. */
  readonly reserveFileBytes: number;
  /** Free bytes that a server leaves for other programs and for its own log lines. */
  readonly spareBytes: number;
}

/** What the metadata of one server takes of its disk. */
export interface DiskUse {
  readonly totalBytes: number;
  /** Bytes that this process may still write to the disk. */
  readonly freeBytes: number;
  /** All files of the metadata, with the reserve file. It may be too low while much is free. */
  readonly folderBytes: number;
  /** The rows, with deleted ones whose space has not come back yet. */
  readonly stateBytes: number;
}

/**
 * Room that one mount may need for the changes that it has answered ahead of the cluster. These are
 * five batches of 512 KiB at most, and each byte of the rows counts twice.
 */
export const AHEAD_BYTES_PER_MOUNT = 5 * MIB;
/**
 * Batches share packs only while there is this much room for each mount. If the packs fail, five
 * groups of them need 25 MiB. The rest gives the mounts time to learn that the room shrinks.
 */
export const SHARED_PACKS_BYTES_PER_MOUNT = 64 * MIB;
/** With less room than this, not even one mount works ahead, and the server says so. */
export const ROOM_BYTES_LOW = 2 * AHEAD_BYTES_PER_MOUNT;

/** RocksDB allocates this much for the manifest of each database. */
const MANIFEST_BYTES = 4 * MIB;
/**
 * With fewer free bytes, the three databases do not open: the log, the rows, and the block index.
 */
export const START_BYTES_MIN = 3 * MANIFEST_BYTES + MIB;

const clamp = (value: number, min: number, max: number): number =>
  Math.floor(Math.max(min, Math.min(max, value)));

export function diskBudget(totalBytes: number): DiskBudget {
  const writeBufferBytes = clamp(totalBytes / 128, MIB, 16 * MIB);
  const workingBytes = 3 * MANIFEST_BYTES + 4 * writeBufferBytes;
  const startBytes = 3 * MANIFEST_BYTES + 3 * writeBufferBytes;
  const spareBytes = clamp(totalBytes / 64, 0, 256 * MIB);
  return {
    writeBufferBytes,
    logBytesMax: clamp(4 * writeBufferBytes, 0, 32 * MIB),
    workingBytes,
    startBytes,
    reserveFileBytes: Math.max(workingBytes + startBytes, spareBytes),
    spareBytes,
  };
}

/**
 * Bytes of the disk that the metadata does not need. Growth must stop at 0. The rows count twice,
 * because a compaction or a snapshot writes a second copy before the first one goes.
 *
 * Files that come and go, such as the output of a compaction, do not change the result.
 */
export function roomBytes({ totalBytes, freeBytes, folderBytes, stateBytes }: DiskUse): number {
  const { writeBufferBytes, logBytesMax, workingBytes, reserveFileBytes, spareBytes } =
    diskBudget(totalBytes);
  const floor = Math.floor(workingBytes / 2);
  // Two databases, each with its manifest and its own log, and deleted entries before a compaction.
  const running = 2 * MANIFEST_BYTES + logBytesMax + 6 * writeBufferBytes;
  const needed = 2 * stateBytes + running + reserveFileBytes + floor + spareBytes;
  return Math.min(freeBytes + folderBytes - needed, freeBytes - floor);
}

/**
 * Free bytes that blocks must leave on the disk of the metadata. So a full block store leaves room
 * for names, and mounts still work ahead.
 */
export function bytesKeptForMetadata(use: DiskUse): number {
  return use.freeBytes - roomBytes(use) + ROOM_BYTES_LOW + diskBudget(use.totalBytes).spareBytes;
}

/** No program writes faster to a disk: 4 GiB a second. */
const FILL_BYTES_PER_MS = 4 * MIB;
/** A program can also reserve space at once, so each disk is measured this often. */
const MEASURE_PAUSE_MS_MAX = 1_000;

/** The time until a disk is measured again. Writes cannot take `spareBytes` in a longer pause. */
export const measurePauseMs = (spareBytes: number, pauseMsMin: number): number =>
  clamp(spareBytes / FILL_BYTES_PER_MS, pauseMsMin, MEASURE_PAUSE_MS_MAX);
