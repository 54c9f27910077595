import { assert } from '../../base/assert.ts';
import { fromBinary, toBinary } from '../../base/bytes.ts';

/**
 * Keys of the state machine's rows (FORMAT.md, "Namespace rows"). A key is a table byte, then
 * big-endian numbers of fixed width, then at most one name. So the byte order of keys is the order
 * of the numbers, then of the names.
 */
export const TABLE = {
  /** Rows of the driver, such as the applied index. They belong to the replica, not to the tree. */
  driver: 0x00,
  cluster: 0x01,
  counters: 0x02,
  history: 0x03,
  /** usage/tables.ts has the keys of usage. */
  usageState: 0x04,
  inode: 0x10,
  dentry: 0x11,
  xattrNames: 0x12,
  xattr: 0x13,
  chunk: 0x14,
  chunkPage: 0x15,
  chunkPages: 0x16,
  block: 0x20,
  condemned: 0x21,
  reclaim: 0x22,
  sparsePack: 0x23,
  /** tiers/keys.ts has the keys of tiers and forms. */
  form: 0x24,
  deadForm: 0x25,
  session: 0x30,
  answer: 0x31,
  nonce: 0x32,
  orphan: 0x40,
  blockNode: 0x50,
  clients: 0x51,
  tiers: 0x52,
  mirror: 0x53,
  descent: 0x54,
  invitations: 0x55,
  links: 0x56,
  refreshToken: 0x57,
  settings: 0x5d,
  lastBackups: 0x5e,
  lock: 0x60,
  quota: 0x61,
  snapshot: 0x62,
  lockedInodes: 0x63,
  lockWaiter: 0x64,
  delegation: 0x65,
  sessionGrants: 0x66,
  directoryUsage: 0x67,
  usageQueue: 0x68,
  schedule: 0x69,
  retentions: 0x6a,
  ownerUsage: 0x6b,
  /** Reserved for a later table. */
  keyValue: 0x70,
  /** The past. history/keys.ts has its keys. */
  pastInode: 0x80,
  pastDentry: 0x81,
  pastChunk: 0x82,
  pastXattr: 0x83,
  hold: 0x84,
  moment: 0x85,
  journal: 0x86,
  author: 0x87,
  guard: 0x88,
  endedQuota: 0x89,
  restored: 0x8a,
  /** One past the last table of the state machine. */
  end: 0xff,
} as const;

const U32 = 0x1_0000_0000;

export function putU64(out: Uint8Array, at: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, 'a number in a key is a safe unsigned integer');
  putU32(out, at, Math.floor(value / U32));
  putU32(out, at + 4, value >>> 0);
}

export function putU32(out: Uint8Array, at: number, value: number): void {
  out[at] = value >>> 24;
  out[at + 1] = value >>> 16;
  out[at + 2] = value >>> 8;
  out[at + 3] = value;
}

export function readU64(bytes: Uint8Array, at: number): number {
  return readU32(bytes, at) * U32 + readU32(bytes, at + 4);
}

export function readU32(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;
}

export function numberKey(table: number, value: number): Uint8Array {
  const key = new Uint8Array(9);
  key[0] = table;
  putU64(key, 1, value);
  return key;
}

export function numberNameKey(table: number, value: number, name: Uint8Array): Uint8Array {
  const key = new Uint8Array(9 + name.length);
  key[0] = table;
  putU64(key, 1, value);
  key.set(name, 9);
  return key;
}

function numberU32Key(table: number, value: number, index: number): Uint8Array {
  const key = new Uint8Array(13);
  key[0] = table;
  putU64(key, 1, value);
  putU32(key, 9, index);
  return key;
}

function bytesKey(table: number, bytes: Uint8Array): Uint8Array {
  const key = new Uint8Array(1 + bytes.length);
  key[0] = table;
  key.set(bytes, 1);
  return key;
}

/** A commit passes over its inodes several times, and one of whole files has up to 250. */
const RECENT_KEYS = 256;

/**
 * Returns the same key again for a recent number. An operation needs the key of an inode many
 * times, and a new Uint8Array costs more than finding the row. So no key may be changed in place.
 */
function recentKeys(make: (value: number) => Uint8Array): (value: number) => Uint8Array {
  const recent = Array.from({ length: RECENT_KEYS }, () => ({ value: 0, key: make(0) }));
  return (value) => {
    const slot = recent[value & (RECENT_KEYS - 1)]!;
    if (slot.value !== value) {
      slot.key = make(value);
      slot.value = value;
    }
    return slot.key;
  };
}

/** For a table whose keys are used again and again. */
export const numberKeys = (table: number): ((value: number) => Uint8Array) =>
  recentKeys((value) => numberKey(table, value));

export const CLUSTER_KEY: Uint8Array = Uint8Array.of(TABLE.cluster);
export const COUNTERS_KEY: Uint8Array = Uint8Array.of(TABLE.counters);
export const HISTORY_KEY: Uint8Array = Uint8Array.of(TABLE.history);
export const RETENTIONS_KEY: Uint8Array = Uint8Array.of(TABLE.retentions);
export const RECLAIM_KEY: Uint8Array = Uint8Array.of(TABLE.reclaim);
export const CLIENTS_KEY: Uint8Array = Uint8Array.of(TABLE.clients);
export const LINKS_KEY: Uint8Array = Uint8Array.of(TABLE.links);
export const INVITATIONS_KEY: Uint8Array = Uint8Array.of(TABLE.invitations);

export const inodeKey = numberKeys(TABLE.inode);
export const dentryKey = (parent: number, name: Uint8Array): Uint8Array =>
  numberNameKey(TABLE.dentry, parent, name);
export const xattrNamesKey = (ino: number): Uint8Array => numberKey(TABLE.xattrNames, ino);
export const xattrKey = (ino: number, name: Uint8Array): Uint8Array => numberNameKey(TABLE.xattr, ino, name);
const firstChunkKey = recentKeys((ino) => numberU32Key(TABLE.chunk, ino, 0));
export const chunkKey = (ino: number, index: number): Uint8Array =>
  index === 0 ? firstChunkKey(ino) : numberU32Key(TABLE.chunk, ino, index);
/** Bitmap of the existing chunks in one page of 1,024. */
export const chunkPageKey = (ino: number, page: number): Uint8Array =>
  numberU32Key(TABLE.chunkPage, ino, page);
/** Bitmap of the existing chunk pages, without the first page. */
export const chunkPagesKey = (ino: number): Uint8Array => numberKey(TABLE.chunkPages, ino);
export const blockKey = (id: Uint8Array): Uint8Array => bytesKey(TABLE.block, id);
export const sparsePackKey = (id: Uint8Array): Uint8Array => bytesKey(TABLE.sparsePack, id);
export const condemnedKey = (index: number, id: Uint8Array): Uint8Array =>
  numberNameKey(TABLE.condemned, index, id);
/** The block id at the end of a key of table `condemned`. */
export const blockIdOfCondemnedKey = (key: Uint8Array): Uint8Array => key.subarray(9);
export const momentKey = (index: number): Uint8Array => numberKey(TABLE.moment, index);
export const sessionKey = numberKeys(TABLE.session);
export const nonceKey = (nonce: Uint8Array): Uint8Array => bytesKey(TABLE.nonce, nonce);
export const orphanKey = numberKeys(TABLE.orphan);

function twoNumbersKey(table: number, first: number, second: number): Uint8Array {
  const key = new Uint8Array(17);
  key[0] = table;
  putU64(key, 1, first);
  putU64(key, 9, second);
  return key;
}

export const answerKey = (session: number, sequence: number): Uint8Array =>
  twoNumbersKey(TABLE.answer, session, sequence);
export const lockKey = (ino: number): Uint8Array => numberKey(TABLE.lock, ino);
export const lockedInodesKey = (session: number, bucket: number): Uint8Array =>
  numberU32Key(TABLE.lockedInodes, session, bucket);

/** The row of a delegated directory. */
export const delegationKey = numberKeys(TABLE.delegation);
export const sessionGrantsKey = numberKeys(TABLE.sessionGrants);

export const lockWaiterKey = (session: number, owner: number): Uint8Array =>
  twoNumbersKey(TABLE.lockWaiter, session, owner);

/** These names must be printable ASCII. The commands that write the rows check this. */
export const blockNodeKey = (id: string): Uint8Array => bytesKey(TABLE.blockNode, fromBinary(id));
export const snapshotKey = (name: string): Uint8Array => bytesKey(TABLE.snapshot, fromBinary(name));
export const scheduleKey = (name: string): Uint8Array => bytesKey(TABLE.schedule, fromBinary(name));

export interface KeyRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
}

/** All rows of one table. */
export function tableRange(table: number): KeyRange {
  return { gte: Uint8Array.of(table), lt: Uint8Array.of(table + 1) };
}

/** The entries of a directory with names greater than `after`. */
export function dentryRange(parent: number, after: Uint8Array): KeyRange {
  // The next key after (parent, after) is the same key with a zero byte appended. No name is empty.
  const gte = new Uint8Array(9 + after.length + 1);
  gte.set(dentryKey(parent, after));
  return { gte: after.length === 0 ? numberKey(TABLE.dentry, parent) : gte, lt: nextNumberKey(parent) };
}

/** The chunks of a file from `first` on. */
export function chunkRange(ino: number, first: number): KeyRange {
  return { gte: chunkKey(ino, first), lt: chunkKey(ino + 1, 0) };
}

function nextNumberKey(parent: number): Uint8Array {
  const key = numberKey(TABLE.dentry, parent);
  for (let i = key.length - 1; ; i--) {
    key[i] = (key[i]! + 1) & 0xff;
    if (key[i] !== 0) return key;
  }
}

/**
 * The name at the end of a dentry or xattr key. It is a copy: for a view, V8 would first move the
 * short key out of its heap.
 */
export function nameOfKey(key: Uint8Array): Uint8Array {
  const name = new Uint8Array(key.length - 9);
  for (let at = 0; at < name.length; at++) name[at] = key[9 + at]!;
  return name;
}
/** The number that follows the table byte. */
export const numberOfKey = (key: Uint8Array): number => readU64(key, 1);
/** The chunk index at the end of a chunk key. */
export const chunkIndexOfKey = (key: Uint8Array): number => readU32(key, 9);
/** The id that follows the table byte of a block key. */
export const blockIdOfKey = (key: Uint8Array): Uint8Array => key.subarray(1);

/** Stands for the key of a row in a Map. Only equal keys have the same identifier. */
export type RowId = number | string;

/** One key is often used several times in a row, and a Map hashes each new string. */
let lastKey: Uint8Array | undefined;
let lastId = '';

/**
 * A number for the most frequent keys: a table alone, a table and a number below 2^32, and the
 * first chunk of such an inode. A Map finds a number much faster than a new string.
 */
export function rowId(key: Uint8Array): RowId {
  const table = key[0]!;
  if (key.length === 1) return -1 - table;
  const isNumber = table === TABLE.chunk ? key.length === 13 && readU32(key, 9) === 0 : key.length === 9;
  if (isNumber && readU32(key, 1) === 0) return readU32(key, 5) * 256 + table;
  if (key !== lastKey) {
    lastKey = key;
    lastId = toBinary(key);
  }
  return lastId;
}

export const refreshTokenKey = (name: string): Uint8Array => bytesKey(TABLE.refreshToken, fromBinary(name));
