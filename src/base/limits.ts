/**
 * Limits, timeouts and intervals, each with its unit and its reason. Limits that concern a single
 * file may be defined there.
 */

export const KIB = 1024;
export const MIB = 1024 * KIB;
export const GIB = 1024 * MIB;

// Names and paths ---------------------------------------------------------------------------------
/** Linux NAME_MAX. */
export const NAME_BYTES_MAX = 255;
/** Linux PATH_MAX without the terminating zero. Also the longest target of a symbolic link. */
export const SYMLINK_TARGET_BYTES_MAX = 4095;
/** The highest uid or gid. One more means "unchanged" to chown(2). */
export const OWNER_ID_MAX = 2 ** 32 - 2;
/** Linux XATTR_NAME_MAX. */
export const XATTR_NAME_BYTES_MAX = 255;
/** Linux XATTR_SIZE_MAX. */
export const XATTR_VALUE_BYTES_MAX = 64 * KIB;
/** Linux XATTR_LIST_MAX: all attribute names of one inode, with a zero after each. */
export const XATTR_LIST_BYTES_MAX = 64 * KIB;

// Files -------------------------------------------------------------------------------------------
/** Part of a file whose extents share a row. Rows stay small, and a huge file has many of them. */
export const CHUNK_SIZE_BYTES = 64 * MIB;
/** Content that is stored and deleted as a whole. Smaller blocks would need more round trips. */
export const BLOCK_SIZE_BYTES_MAX = 4 * MIB;
/**
 * Written data up to this size travels inside its commit. So a small file, or a line of a log,
 * needs one round trip and no block. Each metadata server has a copy of it.
 */
export const INLINE_BYTES_MAX = 32 * KIB;
/** A sealed piece is so much longer than its content. */
export const SEAL_BYTES = 33;
/**
 * New files of these sizes share blocks, which are called packs. A smaller file costs less inline.
 * A larger one pays for a block of its own, which equal files can share.
 */
export const PACKED_FILE_BYTES_MIN = 1 * KIB;
export const PACKED_FILE_BYTES_MAX = 256 * KIB;
/** Files that the row of a pack lists, and that one command moves to a new pack. */
export const FILES_PER_PACK_MAX = 1024;
/** A pack that a client makes. With a larger one, fsync, recalls and uploads would wait longer. */
export const PACK_BYTES_MAX = 2 * MIB;
/** Files whose content a client can get together with that of another one, and their bytes. */
export const NEXT_FILES_MAX = 64;
export const NEXT_FILES_BYTES_MAX = 256 * KIB;
/** Inline content of the next files in one answer. A message has room for it. */
export const INLINE_BYTES_PER_REPLY_MAX = 6 * MIB;
/** Read-ahead of content lists a directory of up to so many entries, at about 200 bytes each. */
export const READ_AHEAD_ENTRIES_MAX = 32_768;
/**
 * Part of a block that can be read and checked alone. Smaller leaves would cost more to hash: each
 * call costs as much as about 2 KiB of content.
 */
export const BLOCK_LEAF_BYTES = 64 * KIB;
export const BLOCK_LEAVES_MAX = BLOCK_SIZE_BYTES_MAX / BLOCK_LEAF_BYTES;
/**
 * Content that could be fetched for the price of one request. A block of which parts are read is
 * fetched whole once they have cost as much.
 */
export const PARTIAL_FETCH_COST_BYTES = 128 * KIB;
/**
 * A transfer of so many bytes is a bulk transfer. Smaller ones do not queue behind it. They also
 * stay on the event loop, because they would wait longer for a thread than they take.
 */
export const BULK_BYTES_MIN = 256 * KIB;
/** Threads for blocks that an operator may give one process. */
export const BLOCK_THREADS_MAX = 64;
/** Keeps every offset and size an exact JavaScript integer, with room for sums. */
export const FILE_SIZE_BYTES_MAX = 2 ** 50;
/** A window of 4 MiB with more extents than this is rewritten as one block, sooner or later. */
export const EXTENTS_PER_WINDOW_MAX = 64;
/** Extents that leader and client each keep, to exchange only changes of them: 5 full rows. */
export const KNOWN_ROWS_WEIGHT_MAX = 65_536;

// Commits -----------------------------------------------------------------------------------------
/** Encoded size of one command. Clients split larger writes. */
export const COMMAND_BYTES_MAX = 1 * MIB;
export const OPS_PER_COMMIT_MAX = 1024;
/** Answers remembered per session, for commits that are sent again. */
export const SESSION_WINDOW_MAX = 256;
/** Entries in one answer to readdir, and in one listing over HTTP. With attributes: 200 KiB. */
export const READDIR_ENTRIES_MAX = 1024;
/** Chunk rows in one answer to GetChunks. */
export const CHUNKS_PER_REPLY_MAX = 16;
/** Rows that a client asks for at once. Each may have 1.75 MiB, and a message holds 8 MiB. */
export const CHUNKS_PER_REQUEST = 4;

// Clients -----------------------------------------------------------------------------------------
/** An operation without progress for this long fails with ETIMEDOUT. Configurable. */
export const CLIENT_OPERATION_TIMEOUT_MS_DEFAULT = 30_000;
/** A hello may have to wait for the read barrier, or for a new session. */
export const HELLO_TIMEOUT_MS = 2_000;

// Sessions and leases -----------------------------------------------------------------------------
/** After this time without a ping, a mount is absent, and the session of another client expires. */
export const SESSION_TTL_MS = 30_000;
/**
 * Other clients wait this long for the delegations and locks of a silent mount. It is the lease
 * time of NFS 4, and outlasts the restart of a switch or of a wireless network.
 */
export const MOUNT_PATIENCE_MS = 90_000;
/** Interval of the pings of a client that rests. */
export const RESTING_PING_INTERVAL_MS = 4_000;
/**
 * The leader reports sessions that are silent for this long to the other servers, up to the given
 * number. The next leader continues to count from there. Otherwise frequent leader changes would
 * keep the locks of a dead client forever.
 */
export const SESSION_SILENCE_REPORT_MS = 5_000;
export const SESSIONS_SILENT_REPORTED_MAX = 1_000;
/** `nonce` of a Hello. It is long enough that no two clients choose the same. */
export const SESSION_NONCE_BYTES = 16;
/** Block identifiers in one KnownBlocks request. They take 128 KiB. */
export const KNOWN_BLOCKS_PER_REQUEST_MAX = 4096;

// Delegations -------------------------------------------------------------------------------------
/** Directories delegated to one session. They are listed in one row. */
export const DELEGATIONS_PER_SESSION_MAX = 1024;
/** Directories that a client asks for at once. Their grant is one entry of the log. */
export const DELEGATIONS_WANTED_MAX = 64;
/**
 * Changes in one batch. At about 50 µs each, it occupies a replica's event loop for 15 ms at most.
 */
export const CHANGES_PER_BATCH_MAX = 256;
/** Costly ops in all changes of a batch: see COSTLY_OPS_PER_COMMIT_MAX. */
export const COSTLY_OPS_PER_BATCH_MAX = 64;
/**
 * Ranges of numbers that a session can use at a time: the last one, and the one before, of which
 * changes may be under way.
 */
export const RESERVED_INO_RANGES_MAX = 2;

/** Inodes in one NoteReads. Its command holds a server up as long as the largest commit. */
export const READS_PER_NOTE_MAX = 1024;

// Orphans and block nodes at the meta leader ------------------------------------------------------
/** Unlinked inodes in one OpenInodesQuery. */
export const ORPHAN_BATCH_MAX = 1024;

// Garbage collection ------------------------------------------------------------------------------
/** A block without references is kept for this long, for reads and for clients that reuse it. */
export const GC_GRACE_MS_DEFAULT = 120_000;
/**
 * Some waits grow with the grace period: for sparse packs, for uploads without a commit, and
 * between two walks of a node. They stop growing at this period, because the blocks that they
 * condemn get the whole grace period afterwards.
 */
export const GC_PACE_MS_MAX = 3_600_000;
/** Copies in one request of a block node to the leader, and the pause after it. */
export const RECONCILE_PAGE_BLOCKS = 512;
export const RECONCILE_PAGE_PAUSE_MS = 100;
/** Copies that all nodes together name to the leader. A walk over 1 PB then takes ten hours. */
export const RECONCILE_BLOCKS_PER_SECOND = 20_000;
/** Ranges in one request for digests. */
export const DIGESTS_PER_CALL_MAX = 64;
/** A run of reconciliation ends after so many copies, unless it has found one without a row. */
export const RECONCILE_RUN_BLOCKS = 50_000;
/** A block node compares its copies with the rows again after this many graces. */
export const RECONCILE_INTERVAL_GRACES = 5;
/** Pause between two reports of a block node to the leader. Each answer has the registry. */
export const BLOCK_NODE_REPORT_MS = 1_000;
/** Block nodes in the registry, without removed ones. */
export const BLOCK_NODES_MAX = 4096;
/** In a ring up to this size, any work may concern all nodes. A larger one is asked in parts. */
export const SMALL_RING_NODES_MAX = 16;
export const NODE_ID_LENGTH_MAX = 128;

// Raft --------------------------------------------------------------------------------------------
/**
 * Highest index and term. It is far below 2^53, so sums stay exact. Each `ringfs meta load` skips
 * 2^40 indexes, so there is room for 2,000 loads. A standby has room for seven.
 */
export const LOG_INDEX_MAX = 2 ** 51;
/** Messages whose term is this much higher are dropped. No correct replica gets so far ahead. */
export const TERM_LEAD_MAX = 2 ** 32;

// Transport ---------------------------------------------------------------------------------------
/** Default time without progress after which a call fails. A busy disk may need it for a block. */
export const CALL_SILENCE_MS = 10_000;
/** Calls in flight on one connection. */
export const CALLS_IN_FLIGHT_MAX = 4096;

// Blocks ------------------------------------------------------------------------------------------
export const SEGMENT_SIZE_BYTES_MAX = 256 * MIB;
export const BLOCK_ID_BYTES = 32;
export const VIRTUAL_NODES_DEFAULT = 32;
/** Virtual nodes of one machine. Each costs all others a SHA-256 when the registry changes. */
export const VIRTUAL_NODES_MAX = 1024;
/** Maintenance steps of the ring in one message. */
export const RING_EXCHANGES_PER_CALL_MAX = 256;
/** Virtual nodes of all block nodes: BLOCK_NODES_MAX nodes with the default number. */
export const VIRTUAL_NODES_OF_ALL_MAX = BLOCK_NODES_MAX * VIRTUAL_NODES_DEFAULT;
export const REPLICAS_DEFAULT = 3;

// Clients with keys of their own ------------------------------------------------------------------
/** Every server and every gateway with logins has the whole list in memory. */
export const CLIENTS_MAX = 50_000;
/** The limit below level 7. */
export const CLIENTS_IN_ONE_ROW_MAX = 1_000;

// Namespace rows ----------------------------------------------------------------------------------
/**
 * Ancestors that are checked when a directory with subdirectories moves. Deeper ones are refused
 * with ELOOP. This bounds the time of one command, and is twice the number of components in a path
 * of PATH_MAX bytes.
 */
export const DIRECTORY_WALK_MAX = 4096;

// Block nodes -------------------------------------------------------------------------------------
/** An attempt to connect to a block node ends after this time. */
export const BLOCK_CONNECT_TIMEOUT_MS = 1_000;
/** Identifiers in one HasBlocks or ListBlocks. */
export const BLOCK_IDS_PER_CALL_MAX = 8192;
/** Identifiers in one LocateBlocks. Any client may send it, so it must be short work. */
export const LOCATE_BLOCKS_PER_CALL_MAX = 256;

// Scrubbing ---------------------------------------------------------------------------------------
/** Fragments of a node that has been away for this long are rebuilt. */
export const REBUILD_DELAY_MS_DEFAULT = 900_000;
/** Identifiers in one VerifyBlocks. Each block is read and hashed before the answer. */
export const VERIFY_BLOCKS_PER_CALL_MAX = 512;

// fsck --------------------------------------------------------------------------------------------
/** Reported contradictions in the metadata. One lost row can cause millions. */
export const FINDINGS_TOLD_MAX = 1_000;

// Gateway -----------------------------------------------------------------------------------------
/** Of the gateway that belongs to a cluster. A server may not use ports below 1024. */
export const GATEWAY_PORT_DEFAULT = 8443;
/** Time that running requests get when the gateway stops. */
export const GATEWAY_STOP_TIMEOUT_MS = 8_000;

/** The rates of a client are those of about this time. */
export const LOAD_WINDOW_MS = 5_000;
/** Where users or clients are ranked by load, so much content weighs as much as one operation. */
export const BYTES_PER_OPERATION: number = 64 * KIB;
/** Samples of places that a client reports with its load. The leader looks each one up. */
export const LOAD_PLACES_MAX = 32;
/** Characters of the login that a gateway reports with its load. */
export const LOGIN_LENGTH_MAX = 256;

/** The longest session of a browser after a login by LDAP or OpenID Connect: 30 days. */
export const LOGIN_SESSION_SEC_MAX = 2_592_000;
