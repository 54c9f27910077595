/**
 * A module hook that lowers limits of the product while its code is loaded. A run of some seconds
 * then fills tables and queues that a real cluster fills only after months, or under great load.
 */
import type { LoadHook } from 'node:module';

/** The new values, by the names of the constants. */
export const TIGHT_LIMITS: Readonly<Record<string, number>> = {
  // Clients
  BATCHES_IN_FLIGHT_MAX: 2,
  BUSY_DIRECTORIES_MAX: 4,
  CACHED_DROPS_MAX: 3,
  CHANGES_PER_BATCH_MAX: 4,
  DELEGATED_LOCK_FILES_MAX: 1,
  EXCLUSIVE_FILES_MAX: 3,
  FILES_HELD_MAX: 2,
  IMPLICIT_DELEGATIONS_MAX: 12,
  MOVED_IN_FILES_MAX: 2,
  REMOVED_DELEGATIONS_MAX: 2,
  SMALL_LISTING_ENTRIES_MAX: 2,
  UNLINKED_INODES_MAX: 1,
  WANTED_DIRECTORIES_MAX: 2,
  // The state machine
  DELEGATIONS_PER_SESSION_MAX: 16,
  DIRECTORIES_OF_FILE_MAX: 2,
  RESERVED_INOS: 8,
  RESERVED_INOS_MIN: 3,
  SESSION_WINDOW_MAX: 16,
  // The leader
  DELEGATION_MEMORY_MAX: 2,
  DIRECTORY_PARENTS_MAX: 4,
  EDITS_MAX: 12,
  EDITS_PER_DIRECTORY_MAX: 6,
  SHARED_FILES_DIRECTORIES_MAX: 2,
  LEASES_PER_SESSION_MAX: 16,
  DOWNGRADES_MAX: 4,
  CALLBACK_DIRECTORIES_MAX: 2,
  ORPHAN_QUEUE_MAX: 4,
  // Waits, and the guesses of the leader. A wrong guess may cost only time.
  BUSY_CHANGES_MIN: 3,
  DELEGATION_PAUSE_MS_MAX: 800,
  DELEGATION_PAUSE_MS_MIN: 50,
  FILE_IDLE_MS: 100,
  HOLDER_IDLE_MS: 1_000,
  SHORT_PATIENCE_MS: 2_500,
  FILES_PER_UPGRADE: 1,
  LEASED_READ_TRIES_MAX: 2,
  LOCK_REPORT_MS: 250,
  CALLBACK_PATIENCE_MS: 100,
  DOWNGRADES_PER_READ_MAX: 2,
  ORPHAN_ROUND_INTERVAL_MS: 50,
  STAGING_MS: 300,
  UNITS_PER_SLICE_MAX: 2,
  USES_AFTER_RECALL_MIN: 4,
  WANTED_MS: 50,
  // All servers
  APPLY_BATCH_ENTRIES_MAX: 3,
  APPLY_WRITE_ENTRIES_MAX: 5,
  APPLY_LONG_ROWS_EXTENTS_MIN: 2,
  APPLY_WRITE_ROWS_MAX: 24,
  RAFT_INFLIGHT_MAX: 3,
  ROW_CACHE_BYTES_MAX: 4_096,
};

export function tighten(source: string): string {
  return source.replace(/\bconst ([A-Z_]+) = [^;]+;/g, (declaration, name: string) =>
    Object.hasOwn(TIGHT_LIMITS, name) ? `const ${name} = ${TIGHT_LIMITS[name]};` : declaration,
  );
}

const PRODUCT = new URL('../../../src/', import.meta.url).href;
const PATIENCE = new URL('../../support/meta/patience.js', import.meta.url).href;

export const load: LoadHook = async (url, context, next) => {
  const loaded = await next(url, context);
  if (!(url.startsWith(PRODUCT) || url === PATIENCE) || loaded.source === undefined) return loaded;
  const { source } = loaded;
  return {
    ...loaded,
    source: tighten(typeof source === 'string' ? source : new TextDecoder().decode(source)),
  };
};
