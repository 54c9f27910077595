import { hash } from 'node:crypto';
import path from 'node:path';
import { toBinary, toHex } from '../../../src/base/bytes.ts';
import { type BlockId, ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory, isRegular, isSymlink } from '../../../src/base/posix.ts';
import { decompressed } from '../../../src/content/compressed-block.ts';
import { nameOfKey, numberOfKey, TABLE } from '../../../src/core/namespace/keys.ts';
import { ATTR, CHUNK, DENTRY, XATTR } from '../../../src/core/namespace/rows.ts';
import { storedIdentity } from '../../../src/daemon/server/identity.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { SnapshotPart } from '../../../src/gen/ringfs/v1/raft.ts';
import { openMetaStorage } from '../../../src/io/rocksdb/meta-storage.ts';
import { withBlockStore } from '../../../src/migrate/new-directory.ts';
import { offlineDump } from '../../../src/server/meta/maintenance/offline-dump.ts';
import { type Row, readHeader, readRows } from '../../../src/server/meta/raft/snapshot-stream.ts';
import type { Tree, TreeEntry } from './fixtures.ts';

/** Reads the files of stopped servers as FORMAT.md describes them, without a process. */

export async function rowsOfDump(parts: AsyncIterator<SnapshotPart>): Promise<Row[]> {
  const all: Row[] = [];
  await readHeader(parts);
  await readRows(parts, async (rows) => void all.push(...rows));
  await parts.return?.();
  return all;
}

export async function rowsOfServer(dir: string): Promise<Row[]> {
  const storage = await openMetaStorage(path.join(dir, 'meta'));
  return await rowsOfDump(
    offlineDump(storage, storedIdentity(dir)!, (reason) => {
      throw new Error(reason);
    }),
  );
}

export type Blocks = ReadonlyMap<BlockId, Uint8Array>;

export async function blocksOf(dirs: readonly string[]): Promise<Blocks> {
  const blocks = new Map<BlockId, Uint8Array>();
  for (const dir of dirs) {
    await withBlockStore(dir, storedIdentity(dir)!, async (store) => {
      for (const { id } of await store.list(undefined, undefined, 10_000)) {
        if (!blocks.has(id)) blocks.set(id, decompressed((await store.get(id))!)!);
      }
    });
  }
  return blocks;
}

/** The tree in the form of `like`, which also says which parts of each file are hashed. */
export function treeOf(rows: readonly Row[], blocks: Blocks, like: Tree): Tree {
  const of = (table: number, ino: number): Row[] =>
    rows.filter(([key]) => key[0] === table && numberOfKey(key) === ino);
  const tree: Record<string, TreeEntry> = {};
  const walk = (directory: number, prefix: string): void => {
    for (const [key, value] of of(TABLE.dentry, directory)) {
      const name = `${prefix}/${toBinary(nameOfKey(key))}`;
      const { ino } = DENTRY.decode(value);
      const attr = ATTR.decode(of(TABLE.inode, ino)[0]![1]);
      const xattrs = of(TABLE.xattr, ino).map(([k, v]) => [
        toBinary(nameOfKey(k)),
        toHex(XATTR.decode(v).value),
      ]);
      const content = (like[name]?.content ?? []).map(
        ([offset, length]) =>
          [offset, length, hash('sha256', read(of(TABLE.chunk, ino), blocks, offset, length))] as const,
      );
      tree[name] = {
        ...statOf(attr),
        ...(isSymlink(attr)
          ? { target: toBinary(attr.symlinkTarget) }
          : { xattrs: Object.fromEntries(xattrs) }),
        ...(isRegular(attr) && { size: attr.size, content }),
      };
      if (isDirectory(attr)) walk(ino, name);
    }
  };
  walk(ROOT_INO, '');
  return tree;
}

function statOf({ ino, mode, nlink, uid, gid, rdev, mtimeSec, mtimeNsec }: Attr): TreeEntry {
  return {
    ino,
    mode,
    nlink,
    uid,
    gid,
    rdev,
    mtimeNs: String(BigInt(mtimeSec) * 10n ** 9n + BigInt(mtimeNsec)),
  };
}

/** A missing block reads as zeros. */
function read(chunks: readonly Row[], blocks: Blocks, from: number, length: number): Uint8Array {
  const out = new Uint8Array(length);
  for (const extent of chunks.flatMap(([, value]) => CHUNK.decode(value).extents)) {
    const whole = extent.blockId.length === 0 ? extent.inline : blocks.get(toHex(extent.blockId) as BlockId);
    const [start, end] = [
      Math.max(from, extent.offset),
      Math.min(from + length, extent.offset + extent.length),
    ];
    const shift = extent.blockOffset - extent.offset;
    if (whole !== undefined && start < end) out.set(whole.subarray(start + shift, end + shift), start - from);
  }
  return out;
}
