import { MIB } from '../../base/limits.ts';

// Names and paths ---------------------------------------------------------------------------------
/** Entries of an access list. The kernel's FUSE reads at most a page of 4 KiB (fs/fuse/acl.c). */
export const ACL_ENTRIES_MAX = 511;
/** Bounds the nlink counter. ext4 has the same limit. */
export const LINK_COUNT_MAX = 65_000;
/** Directories that the row of a file lists (names.ts). Each change of the file writes them. */
export const DIRECTORIES_OF_FILE_MAX = 32;

// Delegations -------------------------------------------------------------------------------------
/** Inode numbers that a session gets at a time, and how few it has left when it gets more. */
export const RESERVED_INOS = 65_536;
export const RESERVED_INOS_MIN = 16_384;

// Locks -------------------------------------------------------------------------------------------
/** Locked ranges of one inode. All of them are in one row. Beyond it: ENOLCK. */
export const LOCKS_PER_INODE_MAX = 4096;
/** Requests that wait for locks of one inode. Each release checks all of them. Beyond: ENOLCK. */
export const LOCK_WAITERS_PER_INODE_MAX = 1024;
/** Locked inodes in each of a session's 32 buckets. One command drops them all. Beyond: ENOLCK. */
export const LOCKED_INODES_PER_BUCKET_MAX = 512;
/** Owners that the search for a deadlock visits. Linux stops after 10. */
export const LOCK_DEADLOCK_WALK_MAX = 256;
/** Inodes for whose locks one owner waits, each with a thread of its own. Beyond it: ENOLCK. */
export const LOCK_LINES_PER_OWNER_MAX = 1024;

// Snapshots ---------------------------------------------------------------------------------------
/** The leader keeps the list in memory. */
export const SNAPSHOTS_MAX = 10_000;
export const SCHEDULES_MAX = 256;
export const SNAPSHOT_NAME_LENGTH_MAX = 128;
/** The names of its snapshots are longer by their time. */
export const SCHEDULE_NAME_LENGTH_MAX = 64;
/**
 * The period of a schedule: from a minute to a year. Each snapshot makes all mounts send their
 * changes.
 */
export const SCHEDULE_SECONDS_MIN = 60;
export const SCHEDULE_SECONDS_MAX = 366 * 86_400;
/** Random bytes that name a request for a snapshot. */
export const SNAPSHOT_REQUEST_BYTES = 16;
/** Directories with a retention of their own. All are in one row. */
export const RETENTIONS_MAX = 256;
/** The retention of a new cluster. */
export const KEEP_SECONDS_DEFAULT = 86_400;
/** Ten years. A larger value is a slip. */
export const KEEP_SECONDS_MAX = 3_650 * 86_400;
/** A clock that goes back by more was wrong. The earlier moments are not found by time then. */
export const CLOCK_STEP_BACK_SECONDS_MAX = 600;

// Namespace rows ----------------------------------------------------------------------------------
/**
 * Extents in one chunk row below level 6. A commit that would exceed it fails with E2BIG. Then the
 * client rewrites a window as one block.
 */
export const EXTENTS_PER_CHUNK_MAX = 4096;
/**
 * The same from level 6 on. It has room for windows in which most pages of 4 KiB were overwritten,
 * so a join need not copy more than was written. CHUNKS_PER_REQUEST such rows fit in a message.
 */
export const EXTENTS_PER_LONG_CHUNK_MAX = 12_288;
/**
 * Extents and chunk rows that one commit copies for copy_file_range(2). The caller asks again for
 * the rest. Nothing else is applied meanwhile, and each extent may change the row of a block. 1,024
 * extents of whole blocks are 4 GiB in 64 chunk rows.
 */
export const COPY_EXTENTS_PER_COMMIT_MAX = 1024;
export const COPY_CHUNKS_PER_COMMIT_MAX = 64;
/** Inline bytes that one commit copies: at least those of one chunk row, to make progress. */
export const COPY_INLINE_BYTES_PER_COMMIT_MAX = MIB;
/**
 * Inline bytes in one chunk row. More are refused with E2BIG, because each change of the chunk
 * rewrites the row. Clients move the bytes to blocks long before.
 */
export const INLINE_BYTES_PER_CHUNK_MAX = MIB;

/**
 * Inode numbers inside a commit that refer to inodes made by the same commit: this number minus k
 * is the inode of operation k (see Op in namespace.proto).
 */
export const RELATIVE_INO_MAX = Number.MAX_SAFE_INTEGER;

/** Separate ranges that fallocate(2) reserves in one file. Each reply with its inode has them. */
export const RESERVED_RANGES_MAX = 128;
/** The usual page size. All replicas must use one value, whatever their machines have. */
export const RESERVED_PAGE_BYTES = 4096;
