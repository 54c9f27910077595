import assert from 'node:assert/strict';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { type ListedEntry, listAll } from '../../../src/client/vfs/listing.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { PolicyFactory } from '../../../src/server/meta/leader/coherence/policy/policy.ts';
import {
  bytes,
  inline,
  mkdir,
  mkfile,
  rmdir,
  setXattr,
  text,
  unlink,
  write,
} from '../namespace/namespace-ops.ts';
import { MetaCluster } from './meta-cluster.ts';

const READS = ['lookup', 'getAttr', 'readDir', 'getChunks', 'listXattr'];
const LABEL = bytes('user.label');

/** A tree that one client has written, and a second client that has not seen it. */
export class ColdTree {
  readonly cluster: MetaCluster;
  readonly files: Ino[] = [];
  writer!: MetaClient;
  reader!: MetaClient;
  top!: Ino;
  reads!: () => number;
  /** Whether `walk` begins with the last name. */
  isReversed = false;

  constructor(policy?: PolicyFactory) {
    this.cluster = new MetaCluster({ members: 1, server: { policy } });
  }

  /** `shape` has the number of subdirectories at each level. A file contains its number. */
  static async of(
    shape: readonly number[],
    files: number,
    cache = {},
    policy?: PolicyFactory,
  ): Promise<ColdTree> {
    const tree = new ColdTree(policy);
    const { cluster } = tree;
    tree.writer = await cluster.leased('writer', { worksAhead: true });
    tree.top = (await tree.run(tree.#make([mkdir(ROOT_INO, 'top')])))[0]!;
    await tree.run(tree.#fill(tree.top, shape, files));
    await tree.run(tree.writer.durable());
    await cluster.timers.advance(1000);
    tree.reader = await cluster.leased('reader', { worksAhead: true, cache });
    await tree.run(tree.reader.lookup(ROOT_INO, bytes('top')));
    const counts = READS.map((kind) => cluster.count(kind));
    tree.reads = () => counts.reduce((sum, count) => sum + count(), 0);
    return tree;
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.cluster.timers.resolve(work);
  }

  async #make(ops: readonly Op[]): Promise<Ino[]> {
    const inos: Ino[] = [];
    for (const op of ops) inos.push((await this.writer.commit([op])).results[0]!.ino as Ino);
    return inos;
  }

  async #fill(directory: Ino, [fanOut = 0, ...below]: readonly number[], files: number): Promise<void> {
    for (const ino of await this.#make(Array.from({ length: files }, (_, i) => mkfile(directory, `f${i}`)))) {
      await this.writer.commit([
        write(ino, [inline(0, `${ino}`)]),
        setXattr(ino, text(LABEL), bytes(`${ino}`)),
      ]);
      this.files.push(ino);
    }
    const children = await this.#make(Array.from({ length: fanOut }, (_, i) => mkdir(directory, `d${i}`)));
    for (const child of children) await this.#fill(child, below, files);
  }

  async list(directory: Ino, client = this.reader): Promise<ListedEntry[]> {
    const entries: ListedEntry[] = [];
    for await (const part of listAll(client, directory, { limit: 200 })) entries.push(...part);
    return entries;
  }

  /** Calls `visit` for each entry, after those below it. Returns the number of entries. */
  async walk(directory: Ino, visit: (entry: ListedEntry, parent: Ino) => Promise<unknown>): Promise<number> {
    let count = 0;
    const entries = await this.list(directory);
    for (const entry of this.isReversed ? entries.reverse() : entries) {
      count += 1 + (isDirectory(entry.attr) ? await this.walk(entry.attr.ino as Ino, visit) : 0);
      await visit(entry, directory);
    }
    return count;
  }

  remove({ name, attr }: ListedEntry, parent: Ino): Promise<unknown> {
    return this.reader.commit([(isDirectory(attr) ? rmdir : unlink)(parent, text(name))]);
  }

  /** The time of the work, in round trips to the leader. */
  async roundTrips(work: Promise<unknown>): Promise<number> {
    const beforeMs = this.cluster.timers.nowMs();
    await this.run(work);
    return (this.cluster.timers.nowMs() - beforeMs) / 2;
  }

  async read(ino: Ino): Promise<void> {
    const { chunks } = await this.reader.getChunks(ino, 0, 1);
    assert.equal(text(chunks[0]!.extents[0]!.inline), `${ino}`);
  }

  async readAll(): Promise<number> {
    return await this.walk(this.top, async ({ attr }) => {
      if (isDirectory(attr)) return;
      await this.read(attr.ino as Ino);
      assert.equal(text(await this.reader.getxattr(attr.ino as Ino, LABEL)), `${attr.ino}`);
    });
  }
}

export const subdirectories = async (tree: ColdTree, directory = tree.top): Promise<Ino[]> =>
  (await tree.run(tree.list(directory)))
    .filter(({ attr }) => isDirectory(attr))
    .map(({ attr }) => attr.ino as Ino);

/** Runs `change` for each entry, at the pace of a program. Counts the changes that waited. */
export async function waitsOf(
  tree: ColdTree,
  top: Ino,
  change: (entry: ListedEntry, parent: Ino) => Promise<unknown>,
): Promise<number> {
  const before = tree.reader.stats().changesAhead;
  const changes = await tree.run(
    tree.walk(top, async (entry, parent) => {
      await change(entry, parent);
      await tree.cluster.timers.sleep(1);
    }),
  );
  return changes - (tree.reader.stats().changesAhead - before);
}
