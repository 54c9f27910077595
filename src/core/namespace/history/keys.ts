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

/** Of the two tables for extended attributes, it has the list of names. */
const LIVE_OF: ReadonlyMap<number, number> = new Map([...PAST_OF].map(([live, past]) => [past, live]));

/** All tables of the past, in the order of their keys. */
export const PAST_TABLES: readonly number[] = [
  TABLE.pastInode,
  TABLE.pastDentry,
  TABLE.pastChunk,
  TABLE.pastXattr,
  TABLE.hold,
  TABLE.guard,
  TABLE.endedQuota,
  TABLE.restored,
];

const INO_END = 9;
const DIED_BYTES = 8;

const suffixBytes = (table: number): number =>
  DIED_BYTES + Number(table === TABLE.pastDentry || table === TABLE.pastXattr);

export const hasPast = (liveKey: Uint8Array): boolean => PAST_OF.has(liveKey[0]!);

const pastTableOf = (liveKey: Uint8Array): number => defined(PAST_OF.get(liveKey[0]!), 'a table with a past');

/** A bound of a range of live rows, in the table of their copies. */
export function pastBound(liveKey: Uint8Array): Uint8Array {
  const key = new Uint8Array(liveKey);
  key[0] = pastTableOf(liveKey);
  return key;
}

export function copyKey(liveKey: Uint8Array, died: number): Uint8Array {
  const table = pastTableOf(liveKey);
  const key = new Uint8Array(liveKey.length + suffixBytes(table));
  key.set(liveKey);
  key[0] = table;
  putU64(key, key.length - DIED_BYTES, died);
  return key;
}

export const diedOfCopyKey = (key: Uint8Array): number => readU64(key, key.length - DIED_BYTES);

/** Whether two keys of copies differ only in `died`. */
export function areOfOneRow(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = a.length - DIED_BYTES - 1; at >= 0; at--) if (a[at] !== b[at]) return false;
  return true;
}

export function liveKeyOf(key: Uint8Array): Uint8Array {
  const live = new Uint8Array(key.subarray(0, key.length - suffixBytes(key[0]!)));
  const hasName = key[0] === TABLE.pastXattr && live.length > INO_END;
  const table = hasName ? TABLE.xattr : LIVE_OF.get(key[0]!);
  live[0] = defined(table, 'a table of copies');
  return live;
}

export const holdKey = (ino: number, id: Uint8Array): Uint8Array => numberNameKey(TABLE.hold, ino, id);
export const blockIdOfHoldKey = (key: Uint8Array): Uint8Array => key.slice(INO_END);
export const guardKey = (ino: number): Uint8Array => numberKey(TABLE.guard, ino);
export const endedQuotaKey = (ino: number): Uint8Array => numberKey(TABLE.endedQuota, ino);
export const restoredKey = (ino: number): Uint8Array => numberKey(TABLE.restored, ino);
