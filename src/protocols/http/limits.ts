import { KIB } from '../../base/limits.ts';

/** A request in JSON, which may have two such paths. */
export const GATEWAY_JSON_BYTES_MAX = 32 * KIB;
/** Entries that one DELETE of a tree removes: some seconds of work, so that a client can stop. */
export const GATEWAY_DELETE_ENTRIES_MAX = 1_000;
/** Lookups by one HTTP request of a path whose file is removed before it can be used. */
export const GATEWAY_LOOKUPS_MAX = 4;
/** Entries of a sorted page that are looked up at the same time. */
export const GATEWAY_PAGE_LOOKUPS_MAX = 64;
/** Parts of one upload. As many as at S3. */
export const UPLOAD_PARTS_MAX = 10_000;
/** An upload without a new part for this long was given up. Storage lifecycles often use a week. */
export const UPLOAD_IDLE_SECONDS_MAX = 7 * 24 * 3600;
/** Pause between two searches for such uploads. */
export const UPLOAD_SEARCH_INTERVAL_MS = 3_600_000;
/** Entries that one search returns. More would not help a reader. */
export const GATEWAY_FOUND_MAX = 1_000;
/** Entries between two lines of progress of a search. They keep a quiet connection open. */
export const GATEWAY_SEARCH_PROGRESS_ENTRIES = 1_000;
/** A listing waits this long for the sizes of its directories, and then goes without them. */
export const GATEWAY_USAGE_WAIT_MS = 5_000;
/** Entries that are walked for the sizes of a person's directories in one page of a listing. */
export const GATEWAY_USAGE_WALKED_ENTRIES_MAX = 20_000;
/** Such walks of one listing at the same time. */
export const GATEWAY_USAGE_WALKS_MAX = 8;
/** Paths in the note of a ZIP file about what it lacks. Further ones are only counted. */
export const GATEWAY_DENIED_PATHS_MAX = 1_000;
/**
 * Requests of one client that wait for the same kind of place. Each keeps a connection, so this
 * leaves half of the connections to other clients.
 */
export const GATEWAY_WAITING_PER_PARTY_MAX = 512;
