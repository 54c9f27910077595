import { BLOCK_SIZE_BYTES_MAX, DELEGATIONS_PER_SESSION_MAX, KIB, MIB } from '../base/limits.ts';
import { ROOMY_SHARES } from '../core/memory/shares.ts';

// Clients -----------------------------------------------------------------------------------------
/** Retries wait for a random time in this range, which grows. */
export const CLIENT_BACKOFF = { minMs: 20, maxMs: 500 } as const;
/** Interval at which servers are asked for a new leader. It adds to the time of a failover. */
export const LEADER_PROBE_MS_MAX = 100;
/** After this time, the search slows down to CLIENT_BACKOFF.maxMs. */
export const LEADER_PROBE_EAGER_MS = 5_000;
/** Delay before a second server is asked. In a healthy cluster, the first one answers before. */
export const LEADER_PROBE_STAGGER_MS = 50;
/** A client gives up a leader that has not answered a ping for this long. */
export const LEADER_SILENCE_MS = 1_000;
/** The slowest link that clients support: half of an upload of 1 Mbit/s. */
export const SLOW_LINK_BYTES_PER_SECOND = 64 * KIB;
/** On such a link, commits of this size can delay a ping for LEADER_SILENCE_MS. */
export const PING_DELAYING_BYTES_MIN = 64 * KIB;
/** Addresses of metadata servers that a client remembers. */
export const META_ADDRESSES_MAX = 64;
/** A request without progress for this long is sent again, until the operation times out. */
export const CLIENT_CALL_SILENCE_MS = 5_000;
/** Commits of a client that wait for room in the session window. More are refused with EAGAIN. */
export const COMMITS_WAITING_MAX = 16_384;
/** Time that a closing client waits for the leader to end its session. */
export const CLIENT_GOODBYE_WAIT_MS = 1_000;
/** Time that a closing client waits for its commits in flight. */
export const CLIENT_CLOSE_WAIT_MS = 2_000;
/**
 * The limits of the metadata cache for its share of the memory. A roomy machine has 60,000 inodes.
 * That is less than LEASES_PER_SESSION_MAX, so the leader never recalls leases for lack of room.
 */
export function cacheLimitsFor(metadataBytes: number) {
  const scaled = (most: number): number => Math.ceil((most * metadataBytes) / ROOMY_SHARES.metadataBytes);
  return {
    attrsMax: scaled(60_000),
    /** Entries of all directories, including names known to be absent. */
    dentriesMax: scaled(200_000),
    /** Extents of all files, at about 200 bytes each. */
    extentsMax: scaled(400_000),
    xattrBytesMax: scaled(32 * MIB),
  };
}
export const ROOMY_CACHE = cacheLimitsFor(ROOMY_SHARES.metadataBytes);
/** A directory with cached entries counts as so many more entries. */
export const CACHED_DIRECTORY_WEIGHT = 10;
/** Inodes whose last drop is remembered, so that no reply from before it is cached. */
export const CACHED_DROPS_MAX = 10_000;
/** Written blocks up to this size are cached. Larger ones would displace blocks that were read. */
export const BLOCK_CACHE_WRITTEN_BYTES_MAX = 256 * KIB;
/** Bytes of blocks that one client stores at a time. PutWindow moves the limit in this range. */
export const PUT_BYTES_IN_FLIGHT_MIN = 2 * BLOCK_SIZE_BYTES_MAX;
export const PUT_BYTES_IN_FLIGHT_START = 4 * BLOCK_SIZE_BYTES_MAX;
export const PUT_BYTES_IN_FLIGHT_MAX = ROOMY_SHARES.putBytes;
/** The limit grows if a block is stored within this time. */
export const PUT_PROMPT_MS = 1_000;
/** Interval at which a waiting put checks whether its owner has turned out to be slow. */
export const PUT_CHECK_MS = 100;
/** Fetches of one client at the same time. More wait. A whole block counts twice. */
export const getsFor = (getBytes: number): number => Math.floor((2 * getBytes) / BLOCK_SIZE_BYTES_MAX);
/**
 * The files of a block node on this machine are closed after this time, and opened again when they
 * are needed. Until then, files that the node deletes take space.
 */
export const LOCAL_FILES_OPEN_MS = 60_000;
/** After this time, a read in such files is repeated through the nodes. The disk may hang. */
export const LOCAL_READ_WAIT_MS = 2_000;
/** Blocks whose places in such files are remembered, at about 300 bytes each. */
export const LOCAL_PLACES_MAX = 16_384;
/** Blocks that are fetched ahead at the same time. More are dropped. */
export const PREFETCHES_IN_FLIGHT_MAX = 24;
/** Bad copies that a client replaces at the same time. The scrubber handles the rest. */
export const REPAIRS_IN_FLIGHT_MAX = 4;
/** If an owner has not answered a read for this long, a second owner is asked too. */
export const HEDGE_DELAY_MS_DEFAULT = 200;
/**
 * An owner that has shown progress may be silent for so many of these delays. It is more likely
 * busy than dead, and a second read would add to the load.
 */
export const HEDGE_DELAYS_AFTER_PROGRESS = 5;
/** Ranges of the ring whose owners a client remembers. A ring of 1,000 nodes has 32,000. */
export const RING_RANGES_MAX = 65_536;
/** Hops of one lookup of owners. Chord needs the logarithm (base 2) of the ring's size. */
export const RING_HOPS_MAX = 64;

// Sessions and leases -----------------------------------------------------------------------------
/** Interval of a client's pings. */
export const SESSION_PING_INTERVAL_MS = 250;
/** Least interval of the pings that tell the delays of block nodes. */
export const PEER_REPORT_INTERVAL_MS = 1_000;
/**
 * If the last answered ping is older, new commits wait for the next answer. After a pause the
 * session may have ended, and the outcome of a commit that is sent into it would stay unknown.
 */
export const SESSION_CONFIRMED_MS_MAX = 5_000;

// Delegations -------------------------------------------------------------------------------------
/** The longest time for which a change waits for an earlier batch, or for a stream to pause. */
export const BATCH_DELAY_MS = 200;
/**
 * A client without a change for this long returns all its delegations. If it is cut off later, no
 * other client waits for it.
 */
export const HOLDER_IDLE_MS = 3_000;
/**
 * With this many delegated directories, a client gives back some that it has used least. The
 * cluster grants no more than DELEGATIONS_PER_SESSION_MAX.
 */
export const DELEGATIONS_HELD_MAX = (DELEGATIONS_PER_SESSION_MAX * 7) / 8;
/**
 * Delegations that a client gives back at once. With more, a program that goes through a tree again
 * and again would always need those that were just given back.
 */
export const DELEGATIONS_GIVEN_BACK = DELEGATIONS_PER_SESSION_MAX / 8;
/**
 * At this number of delegated files, a client returns the least recently used half. The cluster
 * rewrites the list of a session's delegations with each grant, so the list must stay short.
 */
export const FILES_HELD_MAX = DELEGATIONS_PER_SESSION_MAX / 16;
/** If so many files move into a created directory, the cluster decides about all its files. */
export const MOVED_IN_FILES_MAX = 4096;
/** Encoded changes in one batch: half of COMMAND_BYTES_MAX, since the size is estimated. */
export const BATCH_BYTES_MAX = 512 * KIB;
/** Batches under way. Those that share a pack count as one. With so many, changes wait. */
export const BATCHES_IN_FLIGHT_MAX = 4;
/** Blocks of an answered change are offered to full block nodes again after this time. */
export const FULL_RING_PAUSE_MS = 2_000;
/**
 * A batch waits this long for its pack, and then carries the content itself. All later changes and
 * recalls wait behind it. No pack is made in the pause after that.
 */
export const PACK_WAIT_MS = 2_000;
export const PACK_PAUSE_MS = 30_000;
/** If a pack is stored within this time, the next may be three times as large. */
export const PACK_PROMPT_MS = PACK_WAIT_MS / 4;
/** Changes of one batch whose blocks are uploaded again at the same time. */
export const UPLOADS_AGAIN_MAX = 8;

/** Pause before a replay asks again, after the servers have not answered. */
export const REPLAY_PAUSE_MS = 500;
/** Attempts of one step of a replay, while other clients change its inodes or the session ends. */
export const REPLAY_TRIES_MAX = 16;
/** Extents of a conflict copy in one commit. With BATCH_BYTES_MAX of content, it fits a command. */
export const REPLAY_EXTENTS_PER_COMMIT_MAX = 1024;
/** Directories above a conflict whose names are kept. */
export const REPLAY_PATH_DEPTH_MAX = 64;
/** Inodes whose next change fails after a conflict or a loss: three for each pending change. */
export const REFUSING_INODES_MAX = 4096;

/** Files about whose locks a client decides itself. */
export const DELEGATED_LOCK_FILES_MAX = 1024;
/**
 * If a file has more locks, the cluster decides. All of them, and a release for each owner, must
 * fit into the costly ops of a batch.
 */
export const DELEGATED_LOCKS_MAX = 16;
/**
 * The cluster gets a lock after this time at the latest. So it outlives a delegation that the
 * client loses because it is cut off.
 */
export const LOCK_REPORT_MS = 1_000;
/**
 * A client looks again so long after it has found waiters, or locks of other clients, in a file.
 * The time doubles with each such look.
 */
export const LOCKS_SHARED_PAUSE = { minMs: 8, maxMs: 1_000 } as const;

// Raft --------------------------------------------------------------------------------------------
/**
 * After this time without a leader, a client asks another server to carry its stream to the leader.
 * Most failovers are over before that, and during one there is no leader to reach.
 */
export const FOLLOWERS_ASKED_AFTER_MS = 1_500;
/** Interval at which a client tries the leader directly while a follower carries its stream. */
export const RELAY_DIRECT_RETRY_MS = 1_000;
