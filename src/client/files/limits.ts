import { KIB, MIB, PACKED_FILE_BYTES_MAX } from '../../base/limits.ts';

/** Symbolic links that are followed on one path, as in Linux (path_resolution(7)). */
export const SYMLINKS_FOLLOWED_MAX = 40;
/** Size of one piece of a streamed file. It is large enough that a block takes few steps. */
export const STREAM_READ_BYTES = 1 * MIB;
/** A file of this size is held in memory, and stored in one commit. A pack can take it. */
export const SMALL_FILE_BYTES_MAX = PACKED_FILE_BYTES_MAX;
/** Extended attributes in the commit that names a file. More would fill it. */
export const WHOLE_FILE_XATTRS_MAX = 64;
export const WHOLE_FILE_XATTR_BYTES_MAX = 64 * KIB;
/** Small files that are written or removed at the same time. They fill two shared commits. */
export const WRITES_IN_FLIGHT_MAX = 128;
/** Entries that are removed at the same time, so that their commits share a sync. */
export const DELETES_IN_FLIGHT_MAX = 16;
/**
 * Tries to replace a file that other clients change too. After each failed one, another client has
 * succeeded.
 */
export const REPLACE_TRIES_MAX = 32;
/**
 * A replacement without a condition is repeated this often if the old file changes in the moment
 * before the commit, as by a chmod. Then it goes ahead, so that a busy file can be replaced too.
 */
export const RIGHTS_TRIES_MAX = 3;
/** Entries of one request while a directory is listed. */
export const LIST_ENTRIES = 256;
/**
 * Entries below a watched directory. Each needs a lease, and the leader gives a client 100,000 of
 * them (LEASES_PER_SESSION_MAX).
 */
export const WATCHED_ENTRIES_MAX = 50_000;
/** Directories of each level that a walk over a large tree lists in advance. */
export const DIRECTORIES_AHEAD = 8;
