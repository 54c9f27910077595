import assert from 'node:assert/strict';
import type { Ino } from '../../../src/base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../src/base/limits.ts';
import { bytes, type mkdir, mkfile } from '../namespace/namespace-ops.ts';
import { ColdTree } from './cold-tree.ts';

/** One directory, whose names have another order than its inodes. */
export async function large(count: number, make: typeof mkdir | typeof mkfile = mkfile, cache = {}) {
  const tree = await ColdTree.of([], 0, cache);
  const { writer, reader, top, cluster } = tree;
  const entries: { name: string; ino: Ino }[] = [];
  const fill = async () => {
    for (let i = 0; i < count; i++) {
      const name = (Math.imul(i, 2654435761) >>> 0).toString(16);
      entries.push({ name, ino: (await writer.commit([make(top, name)])).results[0]!.ino as Ino });
    }
    await Promise.all([writer.durable(), cluster.timers.sleep(1000)]);
  };
  await tree.run(fill());
  const list = async (withAttrs: boolean) => {
    for (let after = bytes(''), end = false; !end; ) {
      const page = await tree.run(reader.readdir(top, after, READDIR_ENTRIES_MAX, withAttrs));
      [after, end] = [page.entries.at(-1)!.name, page.end];
    }
  };
  const lookUp = async (some: typeof entries) => {
    for (const { name, ino } of some) assert.equal((await reader.lookup(top, bytes(name)))?.ino, ino);
  };
  const cached = (): number => entries.filter(({ ino }) => reader.watches(ino)).length;
  return { tree, writer, reader, top, cluster, entries, list, lookUp, cached };
}

type Entries = Awaited<ReturnType<typeof large>>['entries'];

export const ORDERS: Record<string, (entries: Entries) => Entries> = {
  'by inode': (entries) => entries,
  'by name': (entries) => entries.toSorted((a, b) => (a.name < b.name ? -1 : 1)),
  'from the last name': (entries) => entries.toSorted((a, b) => (a.name < b.name ? 1 : -1)),
  'in steps of eight': (entries) => entries.filter((_, at) => at % 8 === 0),
};
