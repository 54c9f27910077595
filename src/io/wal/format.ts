import { crc32 } from 'node:zlib';
import { assert } from '../../base/assert.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import type { KvWrite } from '../../ports/kv-store.ts';

/**
 * Records of a log file (FORMAT.md). A file is used many times, each time as another segment with
 * another salt. A record is valid only with the salt of its segment, and only at its own offset.
 * So neither the rest of a former segment nor the content of an entry can pass for a record.
 */

export const SALT_BYTES = 8;
const RECORD_HEADER_BYTES = SALT_BYTES + 8;
const ITEM_HEADER_BYTES = 9;
const NUMBER_BYTES = 6;
const MAGIC = Buffer.from('RINGFSW1');

/** A record is a list of items, which take effect together. */
export type Item =
  | KvWrite
  /** Deletes the keys from `key` on and before `value`. */
  | { readonly type: 'clear'; readonly key: Uint8Array; readonly value: Uint8Array }
  /** Begins the segment with this number. */
  | { readonly type: 'head'; readonly sequence: number }
  /** Segments with lower numbers are no longer a part of the log. */
  | { readonly type: 'first'; readonly sequence: number }
  /** The next segment has a durable head. */
  | { readonly type: 'end' };

const CODES = { put: 1, del: 2, clear: 3, head: 4, first: 5, end: 6 } as const;

export interface LogRecord {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly items: readonly Item[];
}

/** A record with a right checksum has an item of a later format. */
export class UnknownItemError extends Error {
  override readonly name = 'UnknownItemError';
}

function keyOf(item: Item): Uint8Array {
  if ('key' in item) return item.key;
  return item.type === 'head' ? MAGIC : EMPTY_BYTES;
}

function valueOfItem(item: Item): Uint8Array {
  if ('value' in item) return item.value;
  if (!('sequence' in item)) return EMPTY_BYTES;
  const bytes = Buffer.alloc(NUMBER_BYTES);
  bytes.writeUIntLE(item.sequence, 0, NUMBER_BYTES);
  return bytes;
}

const checksum = (record: Uint8Array, salt: Uint8Array, offset: number): number =>
  crc32(record.subarray(SALT_BYTES + 4), crc32(salt, offset));

export function encodeRecord(salt: Uint8Array, offset: number, items: readonly Item[]): Uint8Array {
  let length = RECORD_HEADER_BYTES;
  for (const item of items) length += ITEM_HEADER_BYTES + keyOf(item).length + valueOfItem(item).length;
  assert(offset + length < 2 ** 32, 'a segment is shorter than 4 GiB');
  const record = Buffer.allocUnsafe(length);
  let at = RECORD_HEADER_BYTES;
  for (const item of items) {
    const key = keyOf(item);
    const value = valueOfItem(item);
    record[at] = CODES[item.type];
    record.writeUInt32LE(key.length, at + 1);
    record.writeUInt32LE(value.length, at + 5);
    at += ITEM_HEADER_BYTES;
    record.set(key, at);
    record.set(value, at + key.length);
    at += key.length + value.length;
  }
  record.set(salt);
  record.writeUInt32LE(length, SALT_BYTES + 4);
  record.writeUInt32LE(checksum(record, salt, offset), SALT_BYTES);
  return record;
}

/** The record at `offset`. Undefined if there is no valid one. Throws UnknownItemError. */
export function recordAt(file: Buffer, salt: Uint8Array, offset: number): LogRecord | undefined {
  if (offset + RECORD_HEADER_BYTES > file.length) return undefined;
  if (file.compare(salt, 0, SALT_BYTES, offset, offset + SALT_BYTES) !== 0) return undefined;
  const length = file.readUInt32LE(offset + SALT_BYTES + 4);
  if (length < RECORD_HEADER_BYTES || offset + length > file.length) return undefined;
  const bytes = file.subarray(offset, offset + length);
  if (bytes.readUInt32LE(SALT_BYTES) !== checksum(bytes, salt, offset)) return undefined;
  return { offset, bytes, items: decodeItems(bytes) };
}

function decodeItems(record: Buffer): Item[] {
  const items: Item[] = [];
  const view = (at: number, length: number): Uint8Array =>
    new Uint8Array(record.buffer, record.byteOffset + at, length);
  for (let at = RECORD_HEADER_BYTES; at < record.length; ) {
    const keyAt = at + ITEM_HEADER_BYTES;
    if (keyAt > record.length) throw new UnknownItemError('an item is cut off');
    const valueAt = keyAt + record.readUInt32LE(at + 1);
    const end = valueAt + record.readUInt32LE(at + 5);
    if (end > record.length) throw new UnknownItemError('an item is cut off');
    items.push(decodeItem(record[at]!, view(keyAt, valueAt - keyAt), view(valueAt, end - valueAt)));
    at = end;
  }
  return items;
}

function decodeItem(code: number, key: Uint8Array, value: Uint8Array): Item {
  if (code === CODES.put) return { type: 'put', key, value };
  if (code === CODES.del) return { type: 'del', key };
  if (code === CODES.clear) return { type: 'clear', key, value };
  if (code === CODES.end) return { type: 'end' };
  if (value.length === NUMBER_BYTES) {
    const sequence = Buffer.from(value).readUIntLE(0, NUMBER_BYTES);
    if (code === CODES.first) return { type: 'first', sequence };
    if (code === CODES.head && MAGIC.equals(key)) return { type: 'head', sequence };
  }
  throw new UnknownItemError('an item is of a format that this release does not know');
}
