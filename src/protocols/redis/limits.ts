import { CHUNK_SIZE_BYTES, KIB, MIB } from '../../base/limits.ts';

// Requests ----------------------------------------------------------------------------------------
/** Arguments of one command. Redis allows 1,048,576, which would take 100 MiB here. */
export const ARGUMENTS_MAX = 65_536;
/** Bytes of one value: one chunk row, so that every read of a value is atomic. */
export const VALUE_BYTES_MAX = CHUNK_SIZE_BYTES;
/** Bytes of one command. MSET can have several large values. */
export const REQUEST_BYTES_MAX = 2 * VALUE_BYTES_MAX;
/** Bytes of a command before the client has given the password: HELLO with AUTH and a name. */
export const REQUEST_BYTES_MAX_UNKNOWN = 16 * KIB;
/** Bytes of a line: an inline command, or the length of an argument. As in Redis. */
export const LINE_BYTES_MAX = 64 * KIB;
/** Bytes of unfinished commands and open transactions of all connections. */
export const BUFFERED_BYTES_MAX = 512 * MIB;
/** Open connections. Each costs a socket and the buffers of one request. */
export const REDIS_CONNECTIONS_MAX = 10_000;
/** Commands that a connection can queue between MULTI and EXEC. */
export const QUEUED_COMMANDS_MAX = 1024;
/** Keys that a connection can watch. EXEC compares each of them. */
export const WATCHED_KEYS_MAX = 128;
/** Tries of a transaction on an absent key while others add or remove keys. Then it aborts. */
export const WATCH_TRIES_MAX = 8;
/** Bytes of a script. Each execution compiles it. */
export const SCRIPT_BYTES_MAX = 1 * MIB;
/** Bytes of all scripts that a gateway knows. The least recently used are forgotten. */
export const SCRIPT_CACHE_BYTES_MAX = 32 * MIB;

// Execution ---------------------------------------------------------------------------------------
/** Commands of a pipeline that are executed together. Their replies are held in memory. */
export const COMMANDS_PER_RUN_MAX = 256;
/**
 * Keys in one commit. Each takes up to four operations and two preconditions, of which a commit has
 * at most 1,024.
 */
export const KEYS_PER_COMMIT_MAX = 250;
/** Bytes of arguments in one commit, as long as more than one command is in it. */
export const ARGUMENT_BYTES_PER_COMMIT_MAX = 384 * KIB;
/** Pause after a commit, for the next commands of its clients. The commit may have stalled. */
export const COMMIT_PAUSE_MS_MAX = 20;
/** Bytes of values that one batch of commands reads, or its scripts make. All are in memory. */
export const READ_BYTES_MAX = 4 * VALUE_BYTES_MAX;
/** Commands that wait for a commit: all connections with a full run would wait for minutes. */
export const WAITING_COMMANDS_MAX = 65_536;
/** Tries of a batch. After each failed one, another client has changed one of its keys. */
export const COMMIT_TRIES_MAX = 100;
/** Batches after a failed try that name each key. So other writers waste one commit in so many. */
export const CONTENDED_BATCHES = 64;
/** Tries to read several keys at one moment, before a commit checks that moment. */
export const SNAPSHOT_TRIES_MAX = 4;

// Listings ----------------------------------------------------------------------------------------
/** Keys in one reply of SCAN. */
export const SCAN_COUNT_MAX = 1024;
/** Entries that SCAN, KEYS and the sweep ask the cluster for at once. */
export const LIST_ENTRIES = 1024;
/** Keys in the reply of KEYS. SCAN has no such limit. */
export const KEYS_REPLY_MAX = 1_000_000;
/** Scans that were begun and not finished. The oldest are forgotten. */
export const CURSORS_MAX = 10_000;
/** A connection with so many unfinished scans displaces only its own. */
export const CURSORS_PER_CONNECTION = 16;
/** Keys of a database that INFO counts itself. Some clients send INFO on every connection. */
export const INFO_KEYS_MAX = 4 * LIST_ENTRIES;

// Background --------------------------------------------------------------------------------------
/** Pause between two searches for expired keys. An expired key is invisible at once. */
export const SWEEP_INTERVAL_MS = 10_000;
/** Pause after each LIST_ENTRIES keys of a search, so that clients come first. */
export const SWEEP_PAUSE_MS = 50;

/** Pause between two searches if a database may have too many bytes. */
export const EVICTION_INTERVAL_MS = 1_000;
/** Keys that one search can evict from a database. More are found by the next one, at once. */
export const EVICTION_CANDIDATES_MAX = 4096;
/** Keys whose last use a gateway remembers. They take about 10 MiB. */
export const RECENT_KEYS_MAX = 100_000;

/** HTTP requests get one line in the log in this time. A web page can send any number of them. */
export const HTTP_WARNING_INTERVAL_MS = 60_000;

/** Databases: 0 to 15, as in Redis. */
export const DATABASES = 16;

/** Interval of the checks of a token that is in use. A revoked one must end within seconds. */
export const LOGIN_CHECK_MS = 1_000;
/** For so long after its last connection, the expired keys below a token's path are removed. */
export const LOGIN_IDLE_MS_MAX = 3_600_000;
