import { defined } from '../../base/assert.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import { isDirectory } from '../../base/posix.ts';
import type { DirEntry, FileStart } from '../../gen/ringfs/v1/meta.ts';
import type { Attr, BlockNodeInfo, Chunk } from '../../gen/ringfs/v1/namespace.ts';
import type {
  BlockNodeRow,
  ClusterRow,
  CountersRow,
  LockRow,
  OrphanRow,
  SessionGrantsRow,
  SessionRow,
} from '../../gen/ringfs/v1/rows.ts';
import { hasOwnAddress } from './cluster-copies.ts';
import {
  blockKey,
  CLUSTER_KEY,
  COUNTERS_KEY,
  chunkKey,
  chunkRange,
  dentryKey,
  dentryRange,
  inodeKey,
  lockKey,
  nameOfKey,
  numberOfKey,
  TABLE,
  tableRange,
  xattrKey,
  xattrNamesKey,
} from './keys.ts';
import {
  ATTR,
  BLOCK,
  BLOCK_NODE,
  CHUNK,
  CLUSTER,
  COUNTERS,
  DENTRY,
  LOCK,
  ORPHAN,
  SESSION,
  SESSION_GRANTS,
  XATTR,
  XATTR_NAMES,
} from './rows.ts';
import type { RowSource } from './types.ts';

/**
 * Reads of the applied state, for the metadata server and for tests.
 *
 * An answer of several rows should be from one moment. So the attributes of the inode are read
 * before and after the other rows, and all is read again if its data version changed. After
 * TRIES_MAX tries the answer carries the older attributes. That is safe: a client caches the answer
 * under the older version, so the next recall drops it.
 */

const TRIES_MAX = 4;

export interface SessionGrants extends SessionGrantsRow {
  readonly session: number;
}

/** Throws ESTALE if there is no such inode. */
export async function getattr(source: RowSource, ino: number): Promise<Attr> {
  const bytes = await source.get(inodeKey(ino));
  if (bytes === undefined) throw new FsError('ESTALE', 'no such inode');
  return ATTR.decode(bytes);
}

export interface LookupAnswer {
  /** Undefined: no such entry. */
  readonly attr: Attr | undefined;
  readonly parentAttr: Attr;
}

/** Throws ESTALE, ENOTDIR. */
export async function lookup(source: RowSource, parent: number, name: Uint8Array): Promise<LookupAnswer> {
  for (let tries = 1; tries <= TRIES_MAX; tries++) {
    // The directory must be read first. An entry that is newer than the directory's version does no
    // harm, but an older one would be cached as current.
    const parentAttr = await getattr(source, parent);
    if (!isDirectory(parentAttr)) throw new FsError('ENOTDIR');
    const dentry = await source.get(dentryKey(parent, name));
    if (dentry === undefined) return { attr: undefined, parentAttr };
    const inode = await source.get(inodeKey(DENTRY.decode(dentry).ino));
    const attr = inode === undefined ? undefined : ATTR.decode(inode);
    // Without a link, the inode was unlinked after the entry was read.
    if (attr !== undefined && attr.nlink > 0) return { attr, parentAttr };
  }
  throw new FsError('EAGAIN', 'the entry keeps changing');
}

export interface ReadDirAnswer {
  readonly entries: DirEntry[];
  /** True if no more entries follow. */
  readonly end: boolean;
  /** Attributes of the directory. */
  readonly attr: Attr;
}

/**
 * Entries with names greater than `after`, in byte order, without `.` and `..`. Throws ESTALE,
 * ENOTDIR.
 */
export async function readdir(
  source: RowSource,
  ino: number,
  after: Uint8Array,
  limit: number,
  withAttrs: boolean,
): Promise<ReadDirAnswer> {
  let attr = await getattr(source, ino);
  if (!isDirectory(attr)) throw new FsError('ENOTDIR');
  for (let tries = 1; ; tries++) {
    const entries = await listEntries(source, ino, after, limit + 1);
    const end = entries.length <= limit;
    if (!end) entries.pop();
    if (withAttrs) await addAttrs(source, entries);
    const now = await getattr(source, ino);
    if (now.dataVersion === attr.dataVersion || tries === TRIES_MAX) return { entries, end, attr };
    attr = now;
  }
}

async function listEntries(
  source: RowSource,
  ino: number,
  after: Uint8Array,
  limit: number,
): Promise<DirEntry[]> {
  const entries: DirEntry[] = [];
  for await (const [key, value] of source.scan({ ...dentryRange(ino, after), limit })) {
    const dentry = DENTRY.decode(value);
    const { ino: target, type } = dentry;
    entries.push({ name: nameOfKey(key), ino: target, type, attr: undefined, since: dentry.since });
  }
  return entries;
}

async function addAttrs(source: RowSource, entries: readonly DirEntry[]): Promise<void> {
  const rows = await source.getMany(entries.map((entry) => inodeKey(entry.ino)));
  entries.forEach((entry, i) => {
    const bytes = rows[i];
    // The inode is gone if its entry was removed meanwhile. Then the version of the directory has
    // changed too.
    if (bytes !== undefined) entry.attr = ATTR.decode(bytes);
  });
}

/**
 * The existing chunk rows in [first, first + count), with the attributes of the same moment. Throws
 * ESTALE.
 */
export async function getChunks(
  source: RowSource,
  ino: number,
  first: number,
  count: number,
): Promise<{ chunks: Chunk[]; attr: Attr }> {
  const keys = Array.from({ length: count }, (_, i) => chunkKey(ino, first + i));
  let attr = await getattr(source, ino);
  for (let tries = 1; ; tries++) {
    // The long row of a busy file would be encoded and decoded for each reader.
    const decoded = keys.flatMap((key) => source.decoded?.(key, CHUNK) ?? []);
    const rows = decoded.length === count ? undefined : await source.getMany(keys);
    const now = await getattr(source, ino);
    if (now.dataVersion === attr.dataVersion || tries === TRIES_MAX) {
      const chunks = rows?.filter((row) => row !== undefined).map((row) => CHUNK.decode(row)) ?? decoded;
      return { chunks, attr: tries === TRIES_MAX ? attr : now };
    }
    attr = now;
  }
}

/**
 * The attributes and the first chunk of each file, as of one moment for each file. Files that do
 * not exist, or that change at the same time, are left out.
 */
export async function getFileStarts(source: RowSource, inos: readonly number[]): Promise<FileStart[]> {
  if (inos.length === 0) return [];
  const before = await findAttrs(source, inos);
  const rows = await source.getMany(before.map(({ ino }) => chunkKey(ino, 0)));
  const after = new Map((await findAttrs(source, inos)).map((attr) => [attr.ino, attr]));
  return before.flatMap((attr, i) => {
    const row = rows[i];
    if (after.get(attr.ino)?.version !== attr.version) return [];
    return [{ attr, chunk: row === undefined ? undefined : CHUNK.decode(row) }];
  });
}

/**
 * The first `limit` existing chunk rows from chunk `first` on. The attributes are not newer than
 * the rows. So a client that caches the rows under their version drops them with the next recall.
 * Throws ESTALE.
 */
export async function nextChunks(
  source: RowSource,
  ino: number,
  first: number,
  limit: number,
): Promise<{ chunks: Chunk[]; attr: Attr }> {
  const attr = await getattr(source, ino);
  const chunks: Chunk[] = [];
  for await (const [, value] of source.scan({ ...chunkRange(ino, first), limit })) {
    chunks.push(CHUNK.decode(value));
  }
  return { chunks, attr };
}

/** Throws ENODATA, ESTALE. */
export async function getxattr(source: RowSource, ino: number, name: Uint8Array): Promise<Uint8Array> {
  const [inode, row] = await source.getMany([inodeKey(ino), xattrKey(ino, name)]);
  if (inode === undefined) throw new FsError('ESTALE', 'no such inode');
  if (row === undefined) throw new FsError('ENODATA');
  return XATTR.decode(row).value;
}

/** Longer values are left out, so that the values of a page of entries fit into one message. */
const LISTED_VALUE_BYTES_MAX = 1024;

/** One attribute of each inode. Empty if it is absent or too long. */
export async function getxattrs(
  source: RowSource,
  inos: readonly number[],
  name: Uint8Array,
): Promise<Uint8Array[]> {
  const rows = await source.getMany(inos.map((ino) => xattrKey(ino, name)));
  return rows.map((row) => {
    const value = row === undefined ? EMPTY_BYTES : XATTR.decode(row).value;
    return value.length <= LISTED_VALUE_BYTES_MAX ? value : EMPTY_BYTES;
  });
}

/** The values come with the names if an inode has no more attributes, and no more bytes in them. */
const LISTED_XATTRS_MAX = 32;
const LISTED_XATTR_BYTES_MAX = 8192;

/** The names in byte order, with all their values or with none. Throws ESTALE. */
export async function listxattr(
  source: RowSource,
  ino: number,
): Promise<{ attr: Attr; names: Uint8Array[]; values: Uint8Array[] }> {
  const [inode, row] = await source.getMany([inodeKey(ino), xattrNamesKey(ino)]);
  if (inode === undefined) throw new FsError('ESTALE', 'no such inode');
  const attr = ATTR.decode(inode);
  const names = row === undefined ? [] : XATTR_NAMES.decode(row).names;
  if (names.length > LISTED_XATTRS_MAX) return { attr, names, values: [] };
  const rows = await source.getMany(names.map((name) => xattrKey(ino, name)));
  // An attribute may have been removed since the names were read.
  const values = rows.flatMap((found) => (found === undefined ? [] : [XATTR.decode(found).value]));
  const bytes = values.reduce((sum, value) => sum + value.length, 0);
  const isComplete = values.length === names.length && bytes <= LISTED_XATTR_BYTES_MAX;
  return { attr, names, values: isComplete ? values : [] };
}

/** Number of inodes and of allocated bytes in the whole tree, for statfs. */
export async function readCounters(source: RowSource): Promise<CountersRow> {
  const bytes = await source.get(COUNTERS_KEY);
  return bytes === undefined
    ? { nextIno: 0, inodes: 0, allocatedBytes: 0, version: 0, blockBytes: 0 }
    : COUNTERS.decode(bytes);
}

/** The attributes of the given inodes. Inodes that do not exist are left out. */
export async function findAttrs(source: RowSource, inos: readonly number[]): Promise<Attr[]> {
  const rows = await source.getMany(inos.map(inodeKey));
  return rows.flatMap((row) => (row === undefined ? [] : [ATTR.decode(row)]));
}

/** The delegated directories and reserved inode numbers of each session. */
export async function listGrants(source: RowSource): Promise<SessionGrants[]> {
  const out: SessionGrants[] = [];
  for await (const [key, value] of source.scan(tableRange(TABLE.sessionGrants))) {
    out.push({ session: numberOfKey(key), ...SESSION_GRANTS.decode(value) });
  }
  return out;
}

/** Undefined if the cluster is not initialized. */
export async function readCluster(source: RowSource): Promise<ClusterRow | undefined> {
  const bytes = await source.get(CLUSTER_KEY);
  return bytes === undefined ? undefined : CLUSTER.decode(bytes);
}

/** All live sessions, oldest first. */
export async function listSessions(source: RowSource): Promise<(SessionRow & { session: number })[]> {
  const out: (SessionRow & { session: number })[] = [];
  for await (const [key, value] of source.scan(tableRange(TABLE.session))) {
    out.push({ session: numberOfKey(key), ...SESSION.decode(value) });
  }
  return out;
}

/** Inodes without a name that are not deleted yet, with numbers greater than `after`, in order. */
export async function listOrphans(
  source: RowSource,
  after: number,
  limit: number,
): Promise<(OrphanRow & { ino: number })[]> {
  const out: (OrphanRow & { ino: number })[] = [];
  const { lt } = tableRange(TABLE.orphan);
  for await (const [key, value] of source.scan({ gte: orphanAfter(after), lt, limit })) {
    out.push({ ino: numberOfKey(key), ...ORPHAN.decode(value) });
  }
  return out;
}

function orphanAfter(ino: number): Uint8Array {
  const key = new Uint8Array(10);
  key.set(inodeKey(ino));
  key[0] = TABLE.orphan;
  return key;
}

export type RegistryRow = BlockNodeRow & { readonly node: BlockNodeInfo };

/**
 * The rows of all block nodes, removed ones included. After a recovery, the address of a node is
 * empty until it has reported.
 */
export async function listBlockNodes(source: RowSource): Promise<RegistryRow[]> {
  const out: RegistryRow[] = [];
  const cluster = await readCluster(source);
  for await (const [, value] of source.scan(tableRange(TABLE.blockNode))) {
    const row = BLOCK_NODE.decode(value);
    const node = defined(row.node, 'the node of a registry row');
    out.push({ ...row, node: hasOwnAddress(row, cluster) ? node : { ...node, address: '' } });
  }
  return out;
}

/**
 * For each id: whether files refer to the block. Such a block is stored, and garbage collection
 * keeps it.
 */
export async function knownBlocks(source: RowSource, ids: readonly Uint8Array[]): Promise<boolean[]> {
  const rows = await source.getMany(ids.map(blockKey));
  return rows.map((row) => row !== undefined && BLOCK.decode(row).condemnedAt === 0);
}

/** The locks that sessions hold and await in an inode. */
export async function readLocks(source: RowSource, ino: number): Promise<Pick<LockRow, 'held' | 'waiting'>> {
  const bytes = await source.get(lockKey(ino));
  return bytes === undefined ? { held: [], waiting: [] } : LOCK.decode(bytes);
}

/** Whether the session still waits for a lock under `ticket`. */
export async function lockWaits(
  source: RowSource,
  session: number,
  ino: number,
  ticket: number,
): Promise<boolean> {
  const { waiting } = await readLocks(source, ino);
  return waiting.some((lock) => lock.session === session && lock.ticket === ticket);
}
