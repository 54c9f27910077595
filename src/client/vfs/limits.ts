import { KIB, MIB } from '../../base/limits.ts';
import { ROOMY_SHARES } from '../../core/memory/shares.ts';

// Clients -----------------------------------------------------------------------------------------
/** Uploads of missing blocks before a commit fails. Garbage collection was faster each time. */
export const COMMIT_MISSING_TRIES_MAX = 4;

// Locks -------------------------------------------------------------------------------------------
/** Poll interval of a lock waiter, in case the LockGranted push was lost. */
export const LOCK_POLL_MS = 5_000;
/** A request waits so long behind other processes of its mount before the cluster queues it. */
export const LOCK_LINE_MS = 200;
/** After a signal, a lock waiter waits this long for the servers to cancel its request. */
export const LOCK_CANCEL_WAIT_MS = 1_000;
/** For so long after a FLUSH, its RELEASE may be behind other requests in the kernel's queue. */
export const LOCK_CLOSE_GRACE_MS = 50;
/** Pause between attempts to release the locks of a closed descriptor while no server answers. */
export const LOCK_RELEASE_RETRY_MS = 500;
/** Owners with locks in one mount, and inodes that have been locked there. Beyond it: ENOLCK. */
export const LOCK_OWNERS_MAX = 65_536;
/** Each write in a directory looks at its tenures. Older locks protect only their own file. */
export const TENURES_PER_DIRECTORY_MAX = 64;

// The file system (src/client/vfs) ----------------------------------------------------------------
/** Default of the written bytes that are not committed yet. Beyond them, write(2) waits. */
export const VFS_DIRTY_BYTES_MAX = ROOMY_SHARES.unflushedBytes;
/** Ranges in one dirty buffer. This bounds the bookkeeping for many tiny writes. */
export const VFS_DIRTY_RUNS_MAX = 16_384;
/** Ranges of one mount that are not committed yet. Each takes at least 4 KiB of memory. */
export const VFS_MOUNT_RUNS_MAX = 32_768;
/** Interval of the background write-back. Only the last block of a stream waits longer. */
export const VFS_WRITE_BACK_DELAY_MS = 500;
/**
 * A file that grows by this much within one such interval is being streamed. The timer then does
 * not cut its last block, so that equal files have equal blocks. Programs that write less, such as
 * loggers, are not delayed.
 */
export const VFS_STREAM_BYTES_MIN = 256 * KIB;
/** Number of intervals for which one block may be delayed in this way. */
export const VFS_STREAM_LOOKS_MAX = 10;
/** The same on a synchronous mount. */
export const VFS_PROMPT_STREAM_LOOKS_MAX = 1;
/** A synchronous mount flushes this long after a write. So a small file needs only one commit. */
export const VFS_PROMPT_PAUSE_MS = 5;
/** A file that grows sequentially by this much within a pause gets another one, which is longer. */
export const VFS_PROMPT_STREAM_BYTES_MIN = 16 * KIB;
export const VFS_PROMPT_STREAM_PAUSE_MS = 25;
/** Blocks of one file that are being stored at the same time. */
export const VFS_PUTS_PER_INODE_MAX = 6;
/** Files that the background write-back flushes at the same time. */
export const VFS_FLUSHES_MAX = 16;
/**
 * Closed files and directories with a lost change, to be told by their next fsync(2). One loss can
 * take all waiting commits, each with several inodes. Beyond it, the oldest are forgotten.
 */
export const VFS_LOSSES_MAX = 65_536;
/** Stored blocks of a streaming writer are committed together once they have this many bytes. */
export const VFS_COMMIT_BYTES_MIN = 16 * MIB;
/** Extents in one commit of the write-back. At 70 bytes each, COMMAND_BYTES_MAX has room. */
export const VFS_EXTENTS_PER_COMMIT_MAX = 4096;
/** Write-back slices in one commit. COMMAND_BYTES_MAX fits a packable one and inline ones. */
export const VFS_SLICES_PER_COMMIT_MAX = 16;
/** Closed slices of one file that wait for a flush. More of them start one. */
export const VFS_SLICES_MAX = 64;
/** First and longest pause before a failed write-back is tried again. */
export const VFS_RETRY_DELAY_MS_MIN = 1_000;
export const VFS_RETRY_DELAY_MS_MAX = 30_000;
/** Times that the servers may refuse the data of a closed file. Then it is dropped and logged. */
export const VFS_CLOSED_FLUSH_ATTEMPTS_MAX = 20;
/** Flushes of a file that may end with EIO. Then its data is dropped and logged. */
export const VFS_FAILED_FLUSH_ATTEMPTS_MAX = 5;
/** Blocks that are fetched ahead of a sequential reader. */
export const VFS_READ_AHEAD_BLOCKS_MAX = 8;
/**
 * A sequential reader has read this much, in blocks, before anything is fetched ahead: 128 KiB.
 * Programs that read pages at random places rarely read so many in a row.
 */
export const VFS_READ_AHEAD_RUN_BLOCKS_MIN = 1 / 32;
/** A read this close to the last one is sequential. The kernel sends several in any order. */
export const VFS_READ_AHEAD_SLACK_BYTES = 2 * MIB;
/** Tries of one read that starts over because the file has changed. */
export const VFS_READ_ATTEMPTS_MAX = 64;
/** Positions of one open directory for seekdir(3). The oldest ones are forgotten. */
export const VFS_READDIR_COOKIES_MAX = 1_000_000;
/** Positions of all directories that were closed early, at about 100 bytes each. */
export const VFS_CLOSED_COOKIES_MAX = 300_000;
/** Inodes for which the mount knows the version in the kernel's page cache. */
export const VFS_CACHED_INODES_MAX = 100_000;
/**
 * Inodes that the kernel may keep. A mount needs about 350 bytes for each of the first 131,072, and
 * 50 for the others. A roomy machine has no limit, because an inode takes its cached pages along.
 */
export function kernelInodesFor(metadataBytes: number): number {
  if (metadataBytes >= ROOMY_SHARES.metadataBytes) return Number.POSITIVE_INFINITY;
  return Math.floor(Math.max(metadataBytes / 350, (metadataBytes - 131_072 * 300) / 50));
}
/**
 * After a lookup by the kernel, an inode without a name is kept for at least this long, and at most
 * twice as long. The kernel may still open it: one system call sends a LOOKUP and then an OPEN, and
 * a busy machine may pause in between.
 */
export const VFS_LOOKUP_HOLD_MS = 2_000;
/** Open files and directories of one mount. This is the default of fs.nr_open in Linux. */
export const VFS_HANDLES_MAX = 1_048_576;
/** An inline file with more extents than this is rewritten as one extent. */
export const VFS_INLINE_EXTENTS_MAX = 8;
/**
 * If small writes leave more inline bytes in a chunk, the mount moves them to a block. Each change
 * of a chunk rewrites its row, so this bounds the cost of a line in a log.
 */
export const VFS_INLINE_BYTES_PER_CHUNK_MAX = 64 * KIB;
/**
 * The bytes are moved after this delay, or when they are this many times the limit. So a fast log
 * needs fewer blocks. Its row costs little meanwhile: servers write it once for many commits.
 */
export const VFS_INLINE_MOVE_DELAY_MS = 250;
export const VFS_INLINE_BURST_FACTOR = 4;
/**
 * When a chunk row has less room for extents than this, its fullest window is joined at once. The
 * room is for the writes during the join.
 */
export const VFS_ROW_SPARE_EXTENTS = 1024;
/** Windows for which the number of extents is known. */
export const VFS_COMPACTION_COUNTERS_MAX = 65_536;
/** Ranges in a slice, and in a commit after a row was full. Each may add two extents to it. */
export const VFS_RUNS_PER_SLICE_MAX = 512;
/** Number of times that full chunk rows are compacted until one commit of a file succeeds. */
export const VFS_FULL_CHUNK_ATTEMPTS_MAX = 1024;
/** Windows that wait for compaction. The next flush finds the others again. */
export const VFS_COMPACTIONS_MAX = 256;
/** Unmounting gives up the last flush if no data was stored for this long. */
export const VFS_CLOSE_TIMEOUT_MS = 30_000;

/** fallocate(2) trusts the free space for so long. Asking for it waits for all pending changes. */
export const VFS_FREE_SPACE_MS = 1_000;
/** Chunks that one step of a hole or a truncation frees: 4 GiB, as in one commit of a copy. */
export const VFS_STEP_CHUNKS_MAX = 64;
/** A truncation of up to so many steps is one commit instead, and so atomic. That is 64 GiB. */
export const VFS_ATOMIC_STEPS_MAX = 16;

/** Bytes of inline content in one transaction. A command of the log has at most 1 MiB. */
export const VFS_INLINE_BYTES_PER_TRANSACTION_MAX = 512 * 1024;
/** Beyond that, only files up to this size stay inside the commit. */
export const VFS_INLINE_FILE_BYTES_MIN = 1024;
/** Small files that are collected in memory for a transaction. Further ones are streamed. */
export const VFS_BODY_BYTES_MAX = 32 * MIB;
/** A change waits so long behind a commit or a put, which may be held up by a silent machine. */
export const VFS_GATHER_WAIT_MS = 50;
/** Changes in a shared commit. With twice as many callers, client and servers work side by side. */
export const VFS_CHANGES_PER_SHARED_COMMIT_MAX = 64;
/** Extents of content that a transaction copies by reference. With more, it is written anew. */
export const VFS_COPIED_EXTENTS_MAX = 32;
/** Bytes of blocks that are answered ahead of their puts, while the speed of puts is unknown. */
export const AHEAD_BYTES_START = MIB;
/** The most, on a fast link. The credit of the leader limits them too. */
export const AHEAD_BYTES_MAX = 64 * MIB;
/** Puts that end within this time count as fast. */
export const AHEAD_PROMPT_MS = 1_000;
