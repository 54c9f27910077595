import { KIB, MIB } from '../base/limits.ts';

/**
 * Pieces of large files, by which unchanged parts are found. Smaller pieces find more of them, and
 * make the index longer: it has 27 bytes for each.
 */
export const PIECE_BYTES_MIN = 64 * KIB;
export const PIECE_BYTES_MAX = 1 * MIB;
/** A file below this size is sent as a whole. */
export const PIECED_FILE_BYTES_MIN = 1 * MIB;
/** Extents of one file that the index keeps, with 70 bytes each: 256 GiB in whole blocks. */
export const BLOCK_PARTS_MAX = 65_536;
/** Files that one upload may copy from. Each of them is open meanwhile. */
export const COPY_SOURCES_MAX = 64;
/** Steps that run at the same time. One half fills a commit while the other waits for its own. */
export const STEPS_MAX = 256;
/** Content that those steps hold. A large file counts with `STREAM_BYTES`, so eight of them run. */
export const TRANSFER_BYTES_MAX = 32 * MIB;
export const STREAM_BYTES = 4 * MIB;
/** Files that are hashed, or directories that are synced, at once. Each call takes a thread. */
export const DISK_CALLS_MAX = 8;
/** Comparisons of one run. Each follows changes that were made during the one before. */
export const ROUNDS_MAX = 8;
/** Conflict names that are tried: one for each conflict of a file in one minute. */
export const CONFLICT_NAMES_MAX = 100;
/** Fewer deletions than this are not refused, unless no file is left. */
export const DELETIONS_REFUSED_MIN = 5;
/** Directories that are listed at the same time, so that a far cluster does not slow the scan. */
export const LISTINGS_MAX = 8;
/** Size of an ignore file. It is read into memory in each round. */
export const IGNORE_FILE_BYTES_MAX = 4 * MIB;
/** Size of the `packed-refs` of a git repository: some 800,000 refs. */
export const PACKED_REFS_BYTES_MAX = 64 * MIB;
/**
 * Rows wait for the index until there are so many, or for so long. They share the syncs of their
 * directories. A crash loses them, and their files are compared again.
 */
export const PENDING_ROWS_MAX = 256;
export const PENDING_SECONDS_MAX = 1;
/** Days for which the trash keeps a file: long enough to notice a loss after a holiday. */
export const TRASH_DAYS = 30;
