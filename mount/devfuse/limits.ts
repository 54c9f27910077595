/** Limits of this front end, each with its unit and its reason. */

import { KIB, MIB } from '../../src/base/limits.ts';
import { ROOMY_SHARES } from '../../src/core/memory/shares.ts';

/** Size of a WRITE or READ: 256 pages, the most that the kernel allows without a sysctl. */
export const MAX_WRITE_BYTES = 1 * MIB;
/**
 * Read-ahead of the kernel for a sequential reader. Also needs a larger read_ahead_kb of the mount.
 * A reader of columns fetches this much in vain behind each one. A page fault fetches no more, so
 * less would slow mapped files down. Streams rely on the mount's own prefetch.
 */
export const MAX_READAHEAD_BYTES = 512 * KIB;
/**
 * Each waiting reader occupies a thread of libuv's pool. With two, one reads while the request of
 * the other is decoded.
 */
export const READERS_DEFAULT = 2;
/** Simultaneous requests that the kernel sends on its own: read-ahead, direct I/O, releases. */
export const MAX_BACKGROUND = 144;
/**
 * From this number of background requests on, the kernel drops its read-ahead, and streams are read
 * page by page. Each stream keeps two requests in flight, so this allows 64 streams.
 */
export const CONGESTION_THRESHOLD = 136;
/**
 * Requests without a reply. At the limit the readers pause until one is answered. Waits for locks
 * do not count, because only a later request ends them. Each of them has a thread of a program.
 */
export const REQUESTS_IN_FLIGHT_MAX = 4096;
/**
 * Buffers in use by pending writes. At the limit the readers pause. A roomy machine has more than
 * MAX_BACKGROUND, so the kernel's own write-back leaves some to the programs.
 */
export const writeBuffersMax = (bytes = ROOMY_SHARES.inboxBytes): number => bytes / MAX_WRITE_BYTES;
/** Unused write buffers kept for reuse. */
export const WRITE_BUFFERS_IDLE_MAX = 16;
/**
 * Size up to which a request is copied out of the read buffer, which is then free for the next
 * request.
 */
export const COPIED_REQUEST_BYTES_MAX = 8 * KIB;
/** A sweep pauses after this many notices, so that requests come in between. */
export const INVALIDATIONS_PER_PAUSE = 1024;
/**
 * Pieces up to which a reply is written as it is. writev(2) takes 1,024; a reply with more is
 * joined first.
 */
export const REPLY_PIECES_MAX = 512;
/**
 * The kernel may use a leased name for this long without asking. After a recall, programs that use
 * its directory may wait until this time is over.
 */
export const NAME_VALIDITY_MS = 30;
/**
 * The same for the names of a long listing, if its thread has got many names before. Such a program
 * uses the entries one after another. Both must end before a lease that lasts.
 */
export const WALK_NAME_VALIDITY_MS = 200;
/** So many names are many. A program uses fewer within NAME_VALIDITY_MS. */
export const LONG_LISTING_ENTRIES_MIN = 32;
/** The names of a thread are counted until it pauses for this long, and for so many threads. */
export const LISTING_PAUSE_MS = 1_000;
export const LISTING_THREADS_MAX = 256;
/** The kernel rounds times up to its ticks. */
export const NAME_VALIDITY_MARGIN_MS = 20;
/** A successor waits so long after its predecessor's end. The kernel then has no valid name. */
export const NAMES_EXPIRY_MS = WALK_NAME_VALIDITY_MS + 2 * NAME_VALIDITY_MARGIN_MS;
/** Interval at which threads that got such names are looked at, and while a program waits. */
export const NAME_SWEEP_MS = 20;
export const NAME_POLL_MS = 2;
/** A closed gate checks so many names of one sweep. With more, a program waits for their end. */
export const CHECKED_NAMES_MAX = 8;
/** Lookups in a directory that get no validity after a recall. The next recall may come soon. */
export const NAMES_REFUSED_AFTER_RECALL = 64;
/** The same if a program has found the gate closed. So many lookups take as long as a wait. */
export const NAMES_REFUSED_AFTER_WAIT = 2048;
/** Directories for which such a count is kept. */
export const NAME_DIRECTORIES_MAX = 4096;

/** A connection that outlives its last mount for this long is kept by open files. */
export const CONNECTION_END_MS_MAX = 2_000;
