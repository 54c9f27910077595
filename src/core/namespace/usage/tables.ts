import type { QuotaId, UsageStateRow } from '../../../gen/ringfs/v1/usage.ts';
import { numberKey, putU64, TABLE } from '../keys.ts';

/** Keys of the rows of usage (FORMAT.md, "Usage"). */

export const USAGE_STATE_KEY: Uint8Array = Uint8Array.of(TABLE.usageState);
export const directoryUsageKey = (ino: number): Uint8Array => numberKey(TABLE.directoryUsage, ino);
export const usageQueueKey = (position: number): Uint8Array => numberKey(TABLE.usageQueue, position);
/** `id` is a `userId` or a `groupId`. */
export const ownerUsageKey = (id: number): Uint8Array => numberKey(TABLE.ownerUsage, id);

export function quotaKey({ kind, id }: QuotaId): Uint8Array {
  const key = Uint8Array.of(TABLE.quota, kind, 0, 0, 0, 0, 0, 0, 0, 0);
  putU64(key, 2, id);
  return key;
}

export const isCounted = (state: UsageStateRow, ino: number): boolean =>
  ino >= state.uncountedEnd || ino < state.uncountedFrom;

export const isAllCounted = (state: UsageStateRow | undefined): state is UsageStateRow =>
  state !== undefined && state.uncountedFrom >= state.uncountedEnd;

export const queueLength = (state: UsageStateRow): number => state.queueEnd - state.queueHead;
