import {
  DirectoryUsageRow,
  type MessageFns,
  Quota,
  type QuotaId,
  Usage,
  UsageQueueRow,
  UsageStateRow,
} from '../../../gen/ringfs/v1/usage.ts';
import { numberKey, putU64, TABLE } from '../keys.ts';
import type { RowCodec } from '../types.ts';

/** Keys and codecs of the rows of usage (FORMAT.md, "Usage"). */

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

const codec = <T>(message: MessageFns<T>): RowCodec<T> => ({
  encode: (value) => message.encode(value).finish(),
  decode: (bytes) => message.decode(bytes),
});

export const USAGE_STATE: RowCodec<UsageStateRow> = codec(UsageStateRow);
export const DIRECTORY_USAGE: RowCodec<DirectoryUsageRow> = codec(DirectoryUsageRow);
export const USAGE_QUEUE: RowCodec<UsageQueueRow> = codec(UsageQueueRow);
export const QUOTA: RowCodec<Quota> = codec(Quota);
export const OWNER_USAGE: RowCodec<Usage> = codec(Usage);

export const isCounted = (state: UsageStateRow, ino: number): boolean =>
  ino >= state.uncountedEnd || ino < state.uncountedFrom;

export const isAllCounted = (state: UsageStateRow | undefined): state is UsageStateRow =>
  state !== undefined && state.uncountedFrom >= state.uncountedEnd;

export const queueLength = (state: UsageStateRow): number => state.queueEnd - state.queueHead;
