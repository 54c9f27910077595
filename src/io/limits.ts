import { KIB, MIB } from '../base/limits.ts';

// Transport ---------------------------------------------------------------------------------------
/** Size of a gRPC message: a block, its envelope, and room. gRPC refuses larger ones. */
export const MESSAGE_BYTES_MAX = 8 * MIB;
/**
 * First HTTP/2 flow control window of each stream and connection. It bounds the bytes in flight,
 * and so the time that a small message waits behind them. The receiver sends an update after half a
 * window, which shows the sender that a slow receiver makes progress. The default of 64 KiB would
 * halve the throughput.
 */
export const FLOW_CONTROL_WINDOW_BYTES = 1 * MIB;
/** `ReceiveWindow` grows up to this size, which is 800 MiB/s at a round trip of 10 ms. */
export const FLOW_CONTROL_WINDOW_BYTES_MAX = 16 * MIB;
/**
 * A stream encrypts and writes at most so many bytes in one turn of the event loop. So Raft's
 * messages pass between the parts of a block, and each part stays in the processor's cache.
 */
export const WRITE_BYTES_MAX = 256 * KIB;
/** Blocks that a node has read for one stream, and not sent yet. Further gets wait. */
export const STREAM_RESERVED_BYTES_MAX = 16 * MIB;
/** Interval of HTTP/2 pings. Both sides send them. */
export const CONNECTION_PING_INTERVAL_MS = 4_000;
/** A connection ends if the peer has sent no byte for this long: two pings. */
export const CONNECTION_SILENCE_MS = 8_000;
/** If a client has this many unread bytes of replies, the server reads no more of its requests. */
export const STREAM_UNSENT_BYTES_PAUSE = 64 * MIB;
/** Above it, the stream ends. All block reads that a client has in flight need less. */
export const STREAM_UNSENT_BYTES_MAX = 512 * MIB;
/**
 * A client uses one stream per connection, and a second one for a short time. Each may hold an
 * unfinished message of MESSAGE_BYTES_MAX.
 */
export const STREAMS_PER_CONNECTION_MAX = 8;
/** Headers and unsent replies of one connection. Beyond it, new streams are refused. */
export const SESSION_MEMORY_MIB_MAX = 64;
/** Connections of one server process: SESSIONS_MAX clients, with room for servers and operators. */
export const CONNECTIONS_MAX = 16_384;
/** Connections from one remote address: many mounts on one machine, or behind one router. */
export const CONNECTIONS_PER_ADDRESS_MAX = 1024;

/** Time for the first byte of a connection, if that tells whether it is encrypted. */
export const FIRST_BYTE_TIMEOUT_MS = 10_000;

// Audit log ---------------------------------------------------------------------------------------
/** Equal refusals have one line in this time. */
export const AUDIT_INTERVAL_MS = 300_000;
/**
 * Different refusals that are counted at a time. With lines of 500 bytes, a flood of them writes at
 * most 20 MB a day.
 */
export const AUDIT_REFUSALS_MAX = 100;
/** A reason can quote a peer. */
export const AUDIT_REASON_LENGTH_MAX = 200;

// Metrics -----------------------------------------------------------------------------------------
/** Connections of collectors and people. Each costs a socket. */
export const METRICS_CONNECTIONS_MAX = 32;
/** Time for a request of a few hundred bytes to arrive. */
export const METRICS_REQUEST_TIMEOUT_MS = 10_000;

// Gateway -----------------------------------------------------------------------------------------
/** Request line and headers: up to two percent-encoded paths of PATH_MAX bytes. */
export const GATEWAY_HEADER_BYTES_MAX = 32 * KIB;
/** Open connections. Each costs a socket and the buffers of one request. */
export const GATEWAY_CONNECTIONS_MAX = 1024;
/** Time for the headers of a request to arrive. */
export const GATEWAY_HEADERS_TIMEOUT_MS = 15_000;
/** A connection without traffic for this long is closed. No operation waits longer. */
export const GATEWAY_IDLE_TIMEOUT_MS = 120_000;
/**
 * Bytes of a request body that are still read after the answer, and for how long. By then, a client
 * that sends at full speed has seen the answer.
 */
export const GATEWAY_LINGER_BYTES_MAX = 64 * MIB;
export const GATEWAY_LINGER_MS = 5_000;
/**
 * A body up to this size is sent in one piece, because a stream would cost more than its bytes. The
 * buffer of a socket takes as much.
 */
export const GATEWAY_WHOLE_BODY_BYTES_MAX = 64 * KIB;

// Byte protocols ----------------------------------------------------------------------------------
/** Silence after which the system asks whether the client is still there (SO_KEEPALIVE). */
export const TCP_KEEPALIVE_MS = 60_000;
/** A connection ends if the client has taken no byte of its replies for this long. */
export const TCP_UNREAD_TIMEOUT_MS = 60_000;

// Synced folders ----------------------------------------------------------------------------------
/** FAT stores times in steps of two seconds, the coarsest of all file systems. */
export const MTIME_GRANULARITY_MS = 2_000;
/** A map is written anew if it has this many outdated lines, and more of them than others. */
export const MAP_OUTDATED_LINES_MIN = 1_000;
