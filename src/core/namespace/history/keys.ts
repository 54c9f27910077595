import { defined } from '../../../base/assert.ts';
import { numberKey, numberNameKey, putU64, readU64, TABLE } from '../keys.ts';

/**
 * Keys of the past (FORMAT.md). The key of a copy is that of its live row in another table, and
 * then `died`. A zero byte follows a name, so that copies have the order of their live rows.
 */

const PAST_OF: ReadonlyMap<number, number> = new Map([
  [TABLE.inode, TABLE.pastInode],
  [TABLE.dentry, TABLE.pastDentry],
  [TABLE.chunk, TABLE.pastChunk],
  [TABLE.xattr, TABLE.pastXattr],
  // The list of names has the key of an attribute with the empty name.
  [TABLE.xattrNames, TABLE.pastXattr],
]);

/** All tables of the past, in the order of their keys. */
export const PAST_TABLES: readonly number[] = [
  TABLE.pastInode,
  TABLE.pastDentry,
  TABLE.pastChunk,
  TABLE.pastXattr,
  TABLE.hold,
  TABLE.guard,
];

const INO_END = 9;
const DIED_BYTES = 8;

const suffixBytes = (table: number): number =>
  DIED_BYTES + Number(table === TABLE.pastDentry || table === TABLE.pastXattr);

export const hasPast = (liveKey: Uint8Array): boolean => PAST_OF.has(liveKey[0]!);

/** A bound of a range of live rows, in the table of their copies. */
export function pastBound(liveKey: Uint8Array): Uint8Array {
  const key = Uint8Array.from(liveKey);
  key[0] = defined(PAST_OF.get(liveKey[0]!), 'a table with a past');
  return key;
}

export function copyKey(liveKey: Uint8Array, died: number): Uint8Array {
  const start = pastBound(liveKey);
  const key = new Uint8Array(start.length + suffixBytes(start[0]!));
  key.set(start);
  putU64(key, key.length - DIED_BYTES, died);
  return key;
}

export const diedOfCopyKey = (key: Uint8Array): number => readU64(key, key.length - DIED_BYTES);

export function liveKeyOf(key: Uint8Array): Uint8Array {
  const live = Uint8Array.from(key.subarray(0, key.length - suffixBytes(key[0]!)));
  const isList = key[0] === TABLE.pastXattr && live.length === INO_END;
  const table = isList ? TABLE.xattrNames : [...PAST_OF].find(([, past]) => past === key[0])?.[0];
  live[0] = defined(table, 'a table of copies');
  return live;
}

export const holdKey = (ino: number, id: Uint8Array): Uint8Array => numberNameKey(TABLE.hold, ino, id);
export const blockIdOfHoldKey = (key: Uint8Array): Uint8Array => key.slice(INO_END);
export const guardKey = (ino: number): Uint8Array => numberKey(TABLE.guard, ino);
