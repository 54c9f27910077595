import { NO_ROWS_HASH, rowHash } from './row-hash.ts';
import type { RowCodec, RowWrite } from './types.ts';

/**
 * Memory per cached row besides its key and value, in bytes. A rough measurement with 64-bit V8.
 */
const ENTRY_OVERHEAD_BYTES = 400;

/** The value of a row: bytes, or a message with its codec. An absent row has neither. */
export interface RowValue {
  bytes: Uint8Array | undefined;
  decoded: object | undefined;
  codec: RowCodec<object> | undefined;
}

/**
 * A row in a RowView. A write changes it in place, which costs no second search. Both forms of the
 * value are kept only while the row is dirty, because each object costs the garbage collector time.
 */
export interface RowEntry extends RowValue {
  /** The key of a dirty row, whose write is not taken yet. Undefined for all others. */
  dirtyKey: Uint8Array | undefined;
  /** Hash of the row in the store. Undefined: the row was written, but never read. */
  stored: number | undefined;
  /** Hash of the value of a dirty row. Computed on first use. */
  hash: number | undefined;
  /** Estimate of its memory in bytes. */
  cost: number;
}

export const newEntry = (
  bytes: Uint8Array | undefined,
  stored: number | undefined,
  cost: number,
): RowEntry => ({
  bytes,
  decoded: undefined,
  codec: undefined,
  dirtyKey: undefined,
  stored,
  hash: undefined,
  cost,
});

/** Undefined for an absent row. */
export function bytesOf(entry: RowEntry): Uint8Array | undefined {
  if (entry.decoded !== undefined) entry.bytes ??= entry.codec!.encode(entry.decoded);
  return entry.bytes;
}

export function writeOf(dirty: RowEntry): RowWrite {
  const key = dirty.dirtyKey!;
  const value = bytesOf(dirty);
  return value === undefined ? { type: 'del', key } : { type: 'put', key, value };
}

export function hashOf(dirty: RowEntry): number {
  dirty.hash ??= hashOfRow(dirty.dirtyKey!, bytesOf(dirty));
  return dirty.hash;
}

export const hashOfRow = (key: Uint8Array, value: Uint8Array | undefined): number =>
  value === undefined ? NO_ROWS_HASH : rowHash(key, value);

export const costOf = (key: Uint8Array, value: Uint8Array | undefined): number =>
  key.length + (value?.length ?? 0) + ENTRY_OVERHEAD_BYTES;
