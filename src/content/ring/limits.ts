/** Pause before the next attempt to connect to a block node. It doubles with each failure. */
export const NODE_BACKOFF = { minMs: 20, maxMs: 500 } as const;
/** For this long, a node that could not be reached is tried last. */
export const NODE_DOWN_MS = 1_000;
/**
 * If a block node has answered no call for this long, a new connection tests within a second
 * whether it is alive. If not, its calls go to other nodes. The pings of HTTP/2 would take eight
 * seconds.
 */
export const NODE_SILENCE_MS = 1_000;
/** A node that fails this test is tried last for this long. By then the ring has dropped it. */
export const NODE_STALLED_MS_MAX = 30_000;
/** A connection without a call for so long may be closed. Both of its ends would go on pinging. */
export const NODE_IDLE_MS = 60_000;
