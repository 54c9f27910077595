import type { QueueLimits } from '../../base/async.ts';
import { KIB, MIB } from '../../base/limits.ts';
import { ROOMY_SHARES } from '../../core/memory/shares.ts';

// Ring of block nodes -----------------------------------------------------------------------------
/** If no other node has answered for this long after the start, the node is a ring of one. */
export const RING_ALONE_AFTER_MS = 3000;
/** The same without any seeds. They may become known shortly after the start. */
export const RING_ALONE_WITHOUT_SEEDS_MS = 500;
export const RING_TICK_MS = 100;
/** A node that is silent for this long counts as dead. Stalls of an event loop are shorter. */
export const RING_CALL_TIMEOUT_MS = 1500;
/** For this long, a lost node still counts for the majority of a put. It may only be stalled. */
export const RING_RECENT_MS = 5000;
/** If a tick comes this late, the process itself was stalled. */
export const RING_STALL_MS = 500;
/** Time that a put waits for a majority of the nodes of the last RING_RECENT_MS. */
export const RING_SETTLE_MS = 2000;
/** Addresses that a node remembers in order to find separate parts of the ring. */
export const RING_CONTACTS_MAX = 256;
/** Hops of an iterative lookup. A ring of 2^64 nodes needs fewer. */
export const RING_LOOKUP_HOPS_MAX = 64;

// Block nodes -------------------------------------------------------------------------------------
/**
 * Bytes of blocks that a node stores for clients at the same time, until the last copy is written.
 * The same limit applies to blocks from other nodes. A small memory budget lowers it.
 */
export const BLOCK_PUT_BYTES_IN_FLIGHT_MAX = ROOMY_SHARES.storeBytes;
/** A slow owner with so many bytes of copies under way gets no more. Repair sends them later. */
export const SLOW_OWNER_BYTES_MAX = 16 * MIB;
/** Requests that wait for one of these limits. More are refused. */
export const BLOCK_REQUESTS_WAITING_MAX = 4096;
/**
 * The queue before each budget of puts. The transport stops reading a stream long before, so only
 * the last puts of dozens of streams fill it.
 */
export const BLOCK_PUT_QUEUE: QueueLimits = {
  waitersMax: BLOCK_REQUESTS_WAITING_MAX,
  waitingUnitsMax: 256 * MIB,
};

// The store of a node -----------------------------------------------------------------------------
/**
 * Reports and the status wait so long for the figures of the store. Then they take the last ones.
 */
export const STORE_STATS_WAIT_MS = 1_000;
/** A put tries again so often after compaction has made room, because other puts may take it. */
export const PUT_ROOM_ATTEMPTS_MAX = 64;
/** After so many failed writes in a row, the store is opened again. */
export const STORE_FAILED_WRITES_MAX = 3;
/** A store that takes longer to open again counts as a failed disk. */
export const STORE_REOPEN_PATIENCE_MS = 5_000;
/** The pause between two attempts to open the store doubles within these bounds. */
export const STORE_REOPEN_PAUSE = { minMs: 500, maxMs: 30_000 } as const;

// Repair and draining -----------------------------------------------------------------------------
/** Blocks that are known to lack a copy. The next walk over all blocks finds the others. */
export const REPAIR_QUEUE_MAX = 65_536;
/** Bytes that repair copies at a time. That leaves room for clients. */
export const REPAIR_BYTES_IN_FLIGHT_MAX = 16 * MIB;
/** A smaller block counts as this much. So up to 64 of them share a sync of their new owner. */
export const REPAIR_COPY_BYTES_MIN = 256 * KIB;
/** Blocks that are compared with the other owners at a time, and the pause after each page. */
export const REPAIR_PAGE_BLOCKS = 512;
export const REPAIR_PAGE_PAUSE_MS = 20;
/** Pause between two walks of a draining node; at least the time that the last one compared. */
export const DRAIN_WALK_INTERVAL_MS = 1000;
/** Delay of a walk after the last change of the ring, and the pause between two walks. */
export const REPAIR_DEBOUNCE_MS = 2000;
export const REPAIR_INTERVAL_MS = 60_000;
/** Pause before repair looks again whether the registry agrees that a node has gone. */
export const REPAIR_DISPUTE_PAUSE_MS = 250;
/**
 * Pause before blocks are tried again that could not be copied. It is at least four times the
 * duration of the last try, because a full node will refuse them again.
 */
export const REPAIR_RETRY_MS = 5_000;

// Excess replicas ---------------------------------------------------------------------------------
/**
 * A node drops copies that it does not own any more this long after the last change of its ring or
 * of the registry's placement. A node that only restarts gets its ranges back. The copies that
 * others made meanwhile are still there for its next restart.
 */
export const EXCESS_GRACE_MS_DEFAULT = 30_000;
/** Least pause between two walks that look for such copies. After an interruption, a quarter. */
export const EXCESS_INTERVAL_MS = 60_000;
/**
 * Blocks that are listed or dropped at the same time. A pause follows each page. It is longer after
 * a drop, and longest while clients wait longer. With 2 s for the registry, at most 250 blocks a
 * second are dropped, or 70.
 */
export const EXCESS_PAGE_BLOCKS = 512;
/**
 * Bytes of the blocks that are dropped at the same time. Before the answer, their owners read and
 * hash one copy of each, which takes a slow disk a second or two. With the pauses this is 30 MiB a
 * second, or 10 while clients wait longer.
 */
export const EXCESS_PAGE_BYTES = 64 * MIB;
export const EXCESS_PAGE_PAUSE_MS = 20;
export const EXCESS_DROP_PAUSE_MS = 100;
export const EXCESS_DROP_PAUSE_BUSY_MS = 5_000;
/** A drop waits this long for an answer of the registry, which comes every second. */
export const EXCESS_REGISTRY_WAIT_MS = 10_000;

// Scrubbing ---------------------------------------------------------------------------------------
/** Bad copies that a node remembers. Reads and the scrubber find the others again. */
export const BAD_COPIES_MAX = 65_536;
/**
 * Interval at which the scrubber checks the files of the store, and tries again to heal bad copies.
 * The first check comes after SCRUB_START_DELAY_MS, once the node has joined the ring.
 */
export const SCRUB_INSPECT_INTERVAL_MS = 60_000;
export const SCRUB_START_DELAY_MS = 5_000;
/** Lost blocks of a damaged file that are healed before the files are checked again. */
export const SCRUB_LOST_BLOCKS_MAX = 8_192;
/** Blocks that are listed at a time. A restart repeats at most one such page. */
export const SCRUB_PAGE_BLOCKS = 32;
/** A page without a live block counts as a read of this size. */
export const SCRUB_EMPTY_PAGE_BYTES = 64 * KIB;
/** At its full rate, the scrubber checks no more blocks than this. Each one costs CPU time. */
export const SCRUB_BLOCKS_PER_SECOND_MAX = 2_000;
/** By default, a pass begins this long after the last one began. */
export const SCRUB_PERIOD_MS = 7 * 24 * 3_600_000;
/** By default, the pause before the first pass of a node, and after a pass that took its period. */
export const SCRUB_PAUSE_MS_MIN = 3_600_000;
