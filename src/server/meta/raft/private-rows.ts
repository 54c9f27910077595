import type { KvRange } from '../../../ports/kv-store.ts';

/** Keys of the rows that a replica keeps beside those of the namespace (FORMAT.md). */

/**
 * Rows with this prefix belong to this replica. They are not part of the namespace or of snapshots.
 */
export const PRIVATE_PREFIX = 0x00;
/** The rows of the namespace. No key starts with 0xff. */
export const NAMESPACE_RANGE: KvRange = { gte: Uint8Array.of(PRIVATE_PREFIX + 1), lt: Uint8Array.of(0xff) };

export const APPLIED_KEY = Uint8Array.of(PRIVATE_PREFIX, 1);
export const INSTALLED_KEY = Uint8Array.of(PRIVATE_PREFIX, 2);
export const SYNC_KEY = Uint8Array.of(PRIVATE_PREFIX, 3);
export const DIVERGED_KEY = Uint8Array.of(PRIVATE_PREFIX, 4);
export const AUDIT_KEY = Uint8Array.of(PRIVATE_PREFIX, 5);
export const SENTINEL_COUNT_KEY = Uint8Array.of(PRIVATE_PREFIX, 6);

export const sentinelKey = (slot: number): Uint8Array =>
  Uint8Array.of(PRIVATE_PREFIX, 7, slot >> 8, slot & 0xff);
