import { isDirectory } from '../base/posix.ts';
import { ScratchWriter, scratchKey, tagNumberRange } from '../core/namespace/check/scratch.ts';
import {
  blockIdOfCondemnedKey,
  blockIdOfKey,
  blockKey,
  COUNTERS_KEY,
  condemnedKey,
  nameOfKey,
  numberOfKey,
  readU64,
  TABLE,
  tableRange,
} from '../core/namespace/keys.ts';
import { LEVEL, rowsVersionOf } from '../core/namespace/level.ts';
import { DIRECTORIES_OF_FILE_MAX } from '../core/namespace/limits.ts';
import { ATTR, BLOCK, CHUNK, CLUSTER, COUNTERS, DENTRY } from '../core/namespace/rows.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import type { KvStore } from '../ports/kv-store.ts';
import type { Row } from '../server/meta/raft/snapshot-stream.ts';
import { ALL_KEYS, type Workspace } from './workspace.ts';

/** Tables that have not changed. Those of sessions and locks are left out: no client is left. */
export const UNCHANGED_TABLES: readonly number[] = [
  TABLE.xattrNames,
  TABLE.xattr,
  TABLE.chunkPage,
  TABLE.chunkPages,
  TABLE.reclaim,
  TABLE.orphan,
  TABLE.blockNode,
];

const LINK_TAG = 1;

/** The new name of a block. Undefined if no server has a good copy. */
export type NewNameOf = (oldName: Uint8Array) => Promise<Uint8Array | undefined>;

/**
 * Rows of version 2 from rows of version 1. The result depends only on the arguments, so all
 * servers compute the same rows. A block in use without a new name keeps its old one, and stays
 * unreadable.
 */
export async function convertRows(
  old: KvStore,
  newNameOf: NewNameOf,
  workspace: Workspace,
): Promise<KvStore> {
  const links = await sortedLinks(old, await workspace.newStore());
  const rows = await workspace.newStore();
  const writer = new ScratchWriter(rows);
  let blockBytes = 0;
  for await (const [key, value] of old.scan(ALL_KEYS)) {
    const row = await convertRow([key, value], newNameOf, links);
    if (row !== undefined) await writer.put(...row);
    const block = key[0] === TABLE.block ? BLOCK.decode(value) : undefined;
    if (block !== undefined && block.refs > 0) blockBytes += block.length;
  }
  const stored = await old.get(COUNTERS_KEY);
  if (stored !== undefined) {
    await writer.put(COUNTERS_KEY, COUNTERS.encode({ ...COUNTERS.decode(stored), blockBytes }));
  }
  await writer.flush();
  return rows;
}

async function convertRow([key, value]: Row, newNameOf: NewNameOf, links: KvStore): Promise<Row | undefined> {
  switch (key[0]) {
    case TABLE.cluster:
      return [key, CLUSTER.encode({ ...CLUSTER.decode(value), formatVersion: rowsVersionOf(LEVEL.base) })];
    case TABLE.inode:
      return [key, ATTR.encode(await withDirectories(ATTR.decode(value), links))];
    case TABLE.dentry:
      return [key, DENTRY.encode({ ...DENTRY.decode(value), since: 1 })];
    case TABLE.chunk: {
      const chunk = CHUNK.decode(value);
      for (const extent of chunk.extents) {
        if (extent.blockId.length > 0) extent.blockId = (await newNameOf(extent.blockId)) ?? extent.blockId;
      }
      return [key, CHUNK.encode(chunk)];
    }
    case TABLE.block: {
      const name = await newNameOf(blockIdOfKey(key));
      if (name !== undefined) return [blockKey(name), value];
      // A condemned block without a copy needs no collection.
      return BLOCK.decode(value).refs > 0 ? [key, value] : undefined;
    }
    case TABLE.condemned: {
      const name = await newNameOf(blockIdOfCondemnedKey(key));
      return name && [condemnedKey(numberOfKey(key), name), value];
    }
    default:
      return UNCHANGED_TABLES.includes(key[0]!) ? [key, value] : undefined;
  }
}

/** Fills `links` with a key for each directory entry: its inode, its directory and its name. */
async function sortedLinks(old: KvStore, links: KvStore): Promise<KvStore> {
  const writer = new ScratchWriter(links);
  for await (const [key, value] of old.scan(tableRange(TABLE.dentry))) {
    const numbers = [DENTRY.decode(value).ino, numberOfKey(key)];
    await writer.put(scratchKey(LINK_TAG, numbers, nameOfKey(key)), Uint8Array.of(0));
  }
  await writer.flush();
  return links;
}

/** The old release kept `parent` only for directories, and had no `names`. */
async function withDirectories(attr: Attr, links: KvStore): Promise<Attr> {
  if (isDirectory(attr)) return attr;
  const counts = new Map<number, number>();
  for await (const [key] of links.scan(tagNumberRange(LINK_TAG, attr.ino))) {
    const directory = readU64(key, 9);
    counts.set(directory, (counts.get(directory) ?? 0) + 1);
  }
  const directories = Array.from(counts, ([ino, count]) => ({ ino, count })).slice(
    0,
    DIRECTORIES_OF_FILE_MAX,
  );
  if (directories.length > 1) return { ...attr, parent: 0, names: { directories } };
  return { ...attr, parent: directories[0]?.ino ?? 0, names: undefined };
}
