import { KIB, MIB } from '../../base/limits.ts';
import { ROOMY_SHARES } from '../../core/memory/shares.ts';

// Sessions and leases -----------------------------------------------------------------------------
/**
 * Cached metadata may be used for this long after the last answered ping was sent. After a
 * failover, the new leader acknowledges no change for the same time, unless all live sessions have
 * said hello.
 */
export const LEASE_TTL_MS = 800;
/** Inodes leased to one session. It bounds the leader's memory; the oldest leases are recalled. */
export const LEASES_PER_SESSION_MAX = 100_000;
/** Leases of all sessions. Each takes up to 350 bytes of the leader's heap. */
export const leasesFor = (leaseBytes: number): number => Math.floor(leaseBytes / 350);
/** Added where the leader waits for a lease to end. It allows clocks to drift by 6 %. */
export const LEASE_MARGIN_MS = 50;
/** Leases that are recalled together if a session has too many. One by one would be expensive. */
export const LEASE_EVICTION_BATCH = 1024;
/** With more sessions, the idle ones rest. The pings of so many take a tenth of a core. */
export const SESSIONS_AWAKE_MAX = 200;
export const REST_AFTER_MS = 10_000;
/** Sessions of one cluster. Each gets a query in every orphan round. */
export const SESSIONS_MAX = 10_000;
/**
 * Sessions of one client with a key of its own. Half of all, so that a stolen key cannot keep the
 * other clients out.
 */
export const SESSIONS_PER_CLIENT_MAX = SESSIONS_MAX / 2;
/** Such a report is used only for this long, so that it comes from the leader right before. */
export const SESSION_SILENCE_TOLD_AGE_MS_MAX = 10_000;
/** After a leader change, each session has at least this long to say hello before it expires. */
export const SESSION_HELLO_MS = 10_000;
/**
 * The session of an absent mount without locks expires after this time. Until then, the mount finds
 * the answers to its last commits, and its deleted files. A laptop may sleep for a night.
 */
export const ABSENCE_MS_MAX = 24 * 3_600_000;
/** With more sessions, those of overdue mounts expire, so that new clients find room. */
export const SESSIONS_CROWDED_MIN = (SESSIONS_MAX * 9) / 10;
/** After this silence, a client loses its quota grants, if another client needs the room. */
export const CREDIT_PATIENCE_MS = 10_000;
/** Interval at which the leader looks for silent sessions. */
export const SESSION_SWEEP_INTERVAL_MS = 1_000;
/** Sessions that one command expires. */
export const SESSIONS_EXPIRED_PER_COMMAND_MAX = 256;
/** Tries of a read whose rows keep changing. Then it is answered without a lease. */
export const LEASED_READ_TRIES_MAX = 4;

// Delegations -------------------------------------------------------------------------------------
/** How often a recall looks whether its holder is still there. */
export const DELEGATION_CHECK_MS = 250;
/**
 * A directory that was recalled is not delegated again for this long, and for twice as long after
 * each further recall.
 */
export const DELEGATION_PAUSE_MS_MIN = 1000;
export const DELEGATION_PAUSE_MS_MAX = 60_000;
/** Directories of which the leader remembers a recall, or the end of a delegation. */
export const DELEGATION_MEMORY_MAX = 4096;

// Clients with a path -----------------------------------------------------------------------------
/** Directories whose parents the leader remembers. Beyond it, all are read again. */
export const DIRECTORY_PARENTS_MAX = 100_000;

// Squashed keys -----------------------------------------------------------------------------------
/** Directories whose owners and modes the leader remembers. Each takes about 400 bytes. */
export const DIRECTORY_ATTRS_MAX = 16_384;
/** Access lists that the leader remembers. */
export const ACCESS_LISTS_MAX = 1_024;
/** Packs for which the leader remembers whether one client may read them whole. */
export const PACK_VERDICTS_MAX = 256;
/** Inodes that stay within the reach of one session of a squashed key. Each takes 100 bytes. */
export const WRITTEN_INODES_MAX = 4_096;
/** A batch may change a directory so long after it has left the reach. It outlasts an outage. */
export const LATE_BATCH_MS = 120_000;
/** A batch may rely on replaced rights so long after their last use. The manual promises this. */
export const FORMER_RIGHTS_MS = 2_000;

// Orphans and block nodes at the meta leader ------------------------------------------------------
/** Unlinked inodes in the leader's memory. The next scan of the rows finds the others. */
export const ORPHAN_QUEUE_MAX = 100_000;
/** Pause between two rounds of the orphan reaper. Unlinks of this time share a query. */
export const ORPHAN_ROUND_INTERVAL_MS = 500;
/**
 * After a pause with so many unlinks, a program is removing a tree. The round is left out, so that
 * it does not compete with that program, but only so many times in a row.
 */
export const ORPHAN_BURST_MIN = 256;
export const ORPHAN_ROUNDS_SKIPPED_MAX = 20;
/** Longest pause before the leader asks again about an inode that a client holds open. */
export const ORPHAN_RETRY_MS_MAX = 8_000;
/**
 * The longest wait for the holder of a lock before a refusal, less its silence so far. A mount's
 * new worker needs about a second. Clients repeat a request after CLIENT_CALL_SILENCE_MS.
 */
export const LOCK_HOLDER_WAIT_MS = 3_000;
/** An OpenInodesQuery is sent again if a client does not answer it for this long. */
export const ORPHAN_QUERY_TIMEOUT_MS = 5_000;
/** Queries that wait for absent sessions: those of two minutes, or of a full queue. */
export const ORPHAN_QUERIES_MAX = 256;
/** Inodes, and their chunk rows, that one ReapOrphans command deletes. This bounds its time. */
export const ORPHANS_PER_REAP_MAX = 128;
export const ORPHAN_CHUNKS_PER_REAP_MAX = 128;
/** Each extent may change three rows. These are as many as the chunks have in whole blocks. */
export const ORPHAN_EXTENTS_PER_REAP_MAX = 2_048;
/** ReapOrphans commands in flight. They leave room for commits. */
export const ORPHAN_REAPS_IN_FLIGHT_MAX = 2;
/** Unless it is urgent, the reaper pauses so many times as long as its last command took. */
export const ORPHAN_PAUSE_FACTOR = 4;
/** With so many orphans it does not pause, so that it keeps up with a long removal. */
export const ORPHANS_URGENT_MIN = 20_000;

// Garbage collection ------------------------------------------------------------------------------
/**
 * The grace while a block node has less than GC_NEARLY_FULL_PART of its capacity left, unless an
 * operator has chosen one. It suffices for reads that are under way.
 */
export const GC_GRACE_FULL_MS = 10_000;
export const GC_NEARLY_FULL_PART = 0.1;
/**
 * A marked block is dropped after this time, or after the grace if that is shorter. Uploads that
 * take longer may have to be repeated.
 */
export const GC_SETTLE_MS = 30_000;
/**
 * If a living node has not accepted a delete for this long, the block is dropped without it. The
 * node's own reconciliation finds the copy later.
 */
export const GC_DELETE_WAIT_MS = 120_000;
/** A copy without a row is left alone until this many graces after its upload. */
export const GC_UNREFERENCED_GRACES = 4;
export const GC_ROUND_INTERVAL_MS = 1_000;
/** Blocks in one command, and in one delete request. */
export const GC_BATCH_BLOCKS = 512;
/** Batches in memory that are marked and not dropped yet. More blocks wait in their rows. */
export const GC_BATCHES_MAX = 128;
/** Nodes that are told to delete at the same time. */
export const GC_DELETES_IN_FLIGHT_MAX = 8;
/** A block node without a report for this long counts as dead. Block nodes report every second. */
export const BLOCK_NODE_ALIVE_MS = 3_000;
/** Bytes of blocks that a mount may have answered and not stored. A recall waits for their puts. */
export const BLOCK_CREDIT_BYTES = 16 * MIB;
/** Room that each block node must have beyond all credits: for the writes of a few seconds. */
export const BLOCK_CREDIT_MARGIN_BYTES = 2048 * MIB;
/** The room of the block nodes is added up at most this often. */
export const BLOCK_CREDIT_CHECK_MS = 200;
/** The row of a block node is rewritten if its used bytes changed by more than this, or by 5 %. */
export const BLOCK_NODE_USED_CHANGE_BYTES = 1024 * MIB;

// Raft --------------------------------------------------------------------------------------------
export const RAFT_TICK_MS = 50;
/** A snapshot stream ends after this time without a part. It blocks other snapshots meanwhile. */
export const SNAPSHOT_SILENCE_MS = 15_000;
/** Ticks between two heartbeats: 100 ms. */
export const RAFT_HEARTBEAT_TICKS = 2;
/** Election timeout, chosen at random in [n, 2n): 600 to 1,200 ms. StallWatch may extend it. */
export const RAFT_ELECTION_TICKS = 12;
/** Interval at which a leader checks whether a new member has caught up. */
export const PROMOTE_INTERVAL_TICKS = 4;
/** A member becomes a voter when it lacks at most this many entries. These fit a few messages. */
export const PROMOTE_LAG_ENTRIES_MAX = 256;
/** Bytes of entries in one append message. */
export const RAFT_APPEND_BYTES_MAX = 1 * MIB;
/** Append messages in flight to one follower. */
export const RAFT_INFLIGHT_MAX = 64;
/** The log is compacted when it is larger than this. All of it is in memory. */
export const RAFT_LOG_BYTES_MAX = 16 * MIB;
/** Applied entries that stay in the log, so that a short absence needs no snapshot. */
export const RAFT_LOG_ENTRIES_KEPT = 10_000;
/** The log is compacted when it has more entries than this. A restart reads all of them. */
export const RAFT_LOG_ENTRIES_MAX = 100_000;
/** Entries that are applied in one batch. Their answers wait for each other. */
export const APPLY_BATCH_ENTRIES_MAX = 256;
export const APPLY_BATCH_BYTES_MAX = 4 * MIB;
/** Number of entries by which the commit index on disk may be behind while a replica runs. */
export const COMMIT_MARK_LAG_MAX = 64;
/** To serve a read, a follower waits this long for the entries that the leader has. */
export const FOLLOWER_READ_MS_MAX = 2_000;
/** A follower that cannot reach the leader within this time says so. Another one may reach it. */
export const RELAY_CONNECT_TIMEOUT_MS = 500;
/** Ends abandoned requests that a follower carries. Clients have shorter timeouts. */
export const RELAY_CALL_TIMEOUT_MS = 60_000;
/** Interval at which the replicas compare their states, if anything was committed since. */
export const STATE_CHECK_INTERVAL_MS = 10_000;
/** If hashes differ, the leader waits this long for others before it decides which is wrong. */
export const STATE_CHECK_WAIT_MS = 2_000;
/** Comparisons that a replica remembers. The verdict on one may arrive late. */
export const STATE_CHECKS_KEPT = 8;
/** Interval at which a replica reads all its rows and compares their hash with the one it keeps. */
export const STATE_AUDIT_INTERVAL_MS = 6 * 3_600_000;
/** Rows between two pauses of this reading. 5 million rows take 20 minutes and 1 % of a core. */
export const STATE_AUDIT_PAGE_ROWS = 2_000;
export const STATE_AUDIT_PAUSE_MS = 500;
/** Time for which a follower collects committed entries before it applies them. */
export const APPLY_DELAY_MS = 200;
/** A leader delays the write of its state by this time and this many entries, if nobody reads. */
export const APPLY_WRITE_DELAY_MS = 200;
export const APPLY_WRITE_ENTRIES_MAX = 64;
/** Any replica delays it for up to this time while small entries keep changing long chunk rows. */
export const APPLY_LONG_ROWS_DELAY_MS = 4_000;
/** Extents of those rows: from 50 KB, up to the 8 MB that one turn encodes in about 60 ms. */
export const APPLY_LONG_ROWS_EXTENTS_MIN = 1024;
export const APPLY_LONG_ROWS_EXTENTS_MAX = 160_000;
/**
 * With so many changed rows, a replica writes them and lets messages in. Entries and bytes do not
 * bound the time of a turn: a short entry can delete hundreds of files.
 */
export const APPLY_WRITE_ROWS_MAX = 2048;
/**
 * A leader collects entries for a follower that no commit waits for, until the next heartbeat or
 * up to these limits. The messages count as in flight, so they must stay below RAFT_INFLIGHT_MAX.
 */
export const PACE_BYTES_MAX = 256 * 1024;
export const PACE_MESSAGES_MAX = 24;
/** A commit that takes longer needs that follower. Far below the election timeout. */
export const PACE_MS = 20;
/** Frequently used rows of the namespace that are kept in memory, if the budget has room. */
export const ROW_CACHE_BYTES_MAX = ROOMY_SHARES.rowCacheBytes;
/** Bytes of the rows in one part of a snapshot stream. */
export const SNAPSHOT_PART_BYTES_MAX = 256 * KIB;
/** Bytes of one part of a dump. Its last row may be as large as a row can be. */
export const DUMP_FRAME_BYTES_MAX = 64 * MIB;
/** Dumps that one server writes at the same time. Each reads the whole state. */
export const DUMPS_MAX = 2;
/**
 * The log of a cluster that is restored from a dump continues this far after the dump. The lost
 * cluster may have used the indexes in between. So no index has two meanings for a client that has
 * seen both clusters.
 */
export const RESTORE_INDEX_GAP = 2 ** 40;
/** Snapshots that are sent at the same time. Each reads the whole state. */
export const SNAPSHOT_SENDS_MAX = 2;
/**
 * A sender gives up a receiver that takes no part for this long, or does not answer the last one.
 * It is long because the receiver syncs the new state and removes the old one before it answers.
 */
export const SNAPSHOT_SEND_SILENCE_MS = 120_000;
/** Interval at which a replica with a full disk tries to write again. */
export const STORAGE_RETRY_MS = 1000;
/**
 * Servers outside the known configuration that a replica answers. They were added while it was
 * away, or were just removed.
 */
export const RAFT_STRANGERS_MAX = 16;
/** Ticks after which such a server is forgotten if it is silent: 10 s. */
export const RAFT_STRANGER_TICKS_MAX = 200;
/** Time that a blank server waits for an answer of another one. Then it asks again. */
export const BOOTSTRAP_ASK_TIMEOUT_MS = 2_000;
/** Pause between two rounds of questions. It grows; a server that starts is asked at once. */
export const BOOTSTRAP_PAUSE = { minMs: 50, maxMs: 1_000 } as const;
/** First and longest interval at which the log names the servers that have not answered. */
export const BOOTSTRAP_NOTICE_MS_MIN = 3_000;
export const BOOTSTRAP_NOTICE_MS_MAX = 300_000;

/**
 * Age of the list of clients at which a server reads it again. A revoked client may work as long.
 */
export const CLIENTS_AGE_MS_MAX = 500;
/** Clients in one page of their list. The leader looks up the path of each. */
export const CLIENTS_PAGE_BYTES = 512 * KIB;
/** Clients in one reply to a block node, which refuses those that it does not know yet. */
export const CLIENTS_PER_REPORT_BYTES = 3 * MIB;

// Packs -------------------------------------------------------------------------------------------
/**
 * From this size of the rows on, clients keep new files of 1 KiB or more out of them. Inline
 * content saves a put, but each replica has to store it, and to send it in each snapshot.
 */
export const METADATA_BYTES_LARGE = 256 * MIB;
/** Sparse packs that one round of garbage collection looks at. This bounds its load on the ring. */
export const REPACK_PAGE_PACKS = 32;
/** Pause after a pack could not be read or stored, so that the log is not flooded. */
export const REPACK_PAUSE_MS = 30_000;
/** Nothing more is added to a new pack of this size. */
export const REPACK_BYTES_MAX = MIB;
/** Packs that the leader keeps in memory, for clients with a path. */
export const PACK_CACHE_BYTES = 16 * MIB;

// Snapshots ---------------------------------------------------------------------------------------
/** A snapshot waits so long for the pending changes of a mount. */
export const SNAPSHOT_FLUSH_MS_MAX = 10_000;
/**
 * A change of a schedule or a retention waits so long. Its client gives a request up after 5 s, and
 * the next one would wait anew.
 */
export const SETTING_FLUSH_MS_MAX = 3_000;
/** Pause before a mount without a connection is asked again. */
export const SNAPSHOT_FLUSH_RETRY_MS = 100;
/** Names of silent mounts in the row of a snapshot. */
export const SNAPSHOT_SILENT_CLIENTS_MAX = 8;
/** Snapshots in one reply. Each can have a path of 4 KiB. */
export const SNAPSHOTS_PER_REPLY_MAX = 256;
/** Interval at which the leader looks for schedules that are due. */
export const SCHEDULE_CHECK_MS = 5_000;
/** A schedule that has failed is tried again after this time. */
export const SCHEDULE_RETRY_MS = 60_000;
/**
 * Interval at which the sweeper looks for new rows of the past. A deleted snapshot starts it at
 * once.
 */
export const SWEEP_CHECK_MS = 60_000;
/** Rows that the sweeper judges in one step, and their bytes. One Forget deletes at most these. */
export const SWEEP_PAGE_ROWS = 256;
export const SWEEP_PAGE_BYTES = MIB;
/** After a step, the sweeper pauses for so many times its duration. After a deletion it hurries. */
export const SWEEP_PAUSE_FACTOR = 20;
export const SWEEP_HURRIED_PAUSE_FACTOR = 2;

// History -----------------------------------------------------------------------------------------
/** Moments are at least so far apart, and a change waits at most so long for one. */
export const TICK_INTERVAL_MS = 1_000;
/** A pause of this length in the changes is a good time for a moment. */
export const TICK_QUIET_MS = 100;
/** An idle leader records its time so often. History ages only by recorded time. */
export const TICK_IDLE_MS = 1_800_000;
/** A time that is so little ahead of the leader's clock is waited for. */
export const CLOCK_SKEW_MS_MAX = 3_000;
/** Interval at which the leader looks for old moments, and at the free space. */
export const EXPIRY_CHECK_MS = 2_000;
/** Moments stay so much longer than their retention at most, so that many go together. */
export const EXPIRY_SLACK_MS_MAX = 60_000;
export const MOMENTS_PER_DROP_MAX = 1_024;
/** A block node has freed the space of marked garbage, and reported that, within this time. */
export const GARBAGE_SETTLING_MS = 45_000;
/** Guess for a row of the past that the sweeper has not seen yet. */
export const PAST_ROW_BYTES = 256;
