import assert from 'node:assert/strict';
import { it } from 'node:test';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { type Random, seededRandom } from '../../src/base/random.ts';
import type { MetaClient } from '../../src/client/meta/meta-client.ts';
import type { Op } from '../../src/gen/ringfs/v1/namespace.ts';
import { searchSeed } from '../sim/harness/seed-search.ts';
import { orLong } from '../support/long.ts';
import { HOLDER_MISTAKES } from '../support/meta/holder-mistakes.ts';
import { type ClientChoices, MetaCluster } from '../support/meta/meta-cluster.ts';
import { NO_IMPLICIT_DELEGATIONS, NO_RECALL_OF_ROOTS, plantParts } from '../support/meta/planted-parts.ts';
import {
  append,
  bytes,
  inline,
  link,
  mkdir,
  mkfile,
  rename,
  truncate,
  unlink,
} from '../support/namespace/namespace-ops.ts';

/**
 * One client builds and moves trees, mostly ahead of the cluster. Another one uses inodes that it
 * has found before, as a program with open files and directories does. It needs no path to them, so
 * it passes no delegated directory on the way. Now and then it gets the file handle of any inode.
 * This visitor must still see every change.
 */

const STEPS = 120;
// For a long search: MODEL_RUNS=10000 and another MODEL_SEED.
const RUNS = Number(process.env['MODEL_RUNS'] ?? orLong(20, 60));
const RUNS_PER_MISTAKE_MAX = 60;
const FIRST_SEED = Number(process.env['MODEL_SEED'] ?? 1);

interface Inode {
  readonly ino: Ino;
  readonly isDirectory: boolean;
  /** Undefined for the root. */
  parent: Inode | undefined;
  name: string;
  /** A second name of a file. */
  other?: { readonly parent: Inode; readonly name: string } | undefined;
  /** Bytes of a file, or entries of a directory. */
  size: number;
}

const isWithin = (inode: Inode | undefined, top: Inode): boolean =>
  inode !== undefined && (inode === top || isWithin(inode.parent, top));

class Run {
  readonly #cluster = new MetaCluster();
  readonly #random: Random;
  /** In the order of their last change. */
  readonly #inodes: Inode[] = [{ ino: ROOT_INO, isDirectory: true, parent: undefined, name: '', size: 0 }];
  /** The inodes that the visitor has found. */
  readonly #found = new Set(this.#inodes);
  readonly #trace: string[];

  constructor(seed: number) {
    this.#random = seededRandom(seed);
    this.#trace = [`seed ${seed}`];
  }

  async play(choices?: ClientChoices): Promise<void> {
    const { timers } = this.#cluster;
    const owner = await this.#cluster.leased('owner', { worksAhead: true, ...choices });
    const visitor = await this.#cluster.leased('visitor', { worksAhead: true, ...choices });
    for (let step = 0; step < STEPS; step++) {
      const dice = this.#random.below(100);
      const found = this.#inodes.filter((inode) => this.#found.has(inode));
      if (dice < 76) await timers.resolve(this.#change(owner, this.#inodes, `n${step}`));
      else if (dice < 78) await timers.resolve(this.#change(visitor, found, `n${step}`));
      else if (dice < 93) await timers.resolve(this.#visit(visitor, this.#pick(found)));
      else if (dice < 96) await timers.resolve(this.#visit(visitor, this.#pick(this.#inodes)));
      else await timers.advance(this.#random.below(8000));
    }
    for (const inode of this.#inodes) await timers.resolve(this.#check(owner, inode));
    await timers.resolve(owner.durable());
    assert.equal(owner.stats().changesLost + visitor.stats().changesLost, 0, this.#trace.join('\n'));
    await timers.resolve(Promise.all([owner.close(), visitor.close()]));
  }

  /** Prefers recent inodes, so that several steps meet at one. */
  #pick(from: readonly Inode[]): Inode {
    return from[from.length - 1 - Math.floor(this.#random.next() ** 3 * from.length)]!;
  }

  /** Looks the path up, as the kernel does before a change. The visitor stays where it is. */
  async #walk(client: MetaClient, inode: Inode): Promise<void> {
    if (inode.parent === undefined) return;
    await this.#walk(client, inode.parent);
    const attr = await client.lookup(inode.parent.ino, bytes(inode.name));
    assert.equal(attr?.ino, inode.ino, this.#trace.join('\n'));
  }

  async #change(client: MetaClient, among: readonly Inode[], name: string): Promise<void> {
    const isOwner = among === this.#inodes;
    const inode = this.#pick(among);
    const directories = among.filter(({ isDirectory }) => isDirectory);
    const directory = this.#pick(this.#random.below(3) === 0 ? directories.reverse() : directories);
    if (isOwner) for (const end of [inode, directory]) await this.#walk(client, end);
    await client.lookup(directory.ino, bytes(name));
    const commit = async (op: Op): Promise<Ino> => {
      const { ino } = (await client.commit([op])).results[0]!;
      this.#trace.push(
        `${isOwner ? 'owner' : 'visitor'} ${op.body?.$case} ${ino}, directory ${directory.ino}`,
      );
      return ino as Ino;
    };
    for (const used of [directory, inode]) {
      this.#inodes.push(...this.#inodes.splice(this.#inodes.indexOf(used), 1));
    }
    const dice = this.#random.below(10);
    const { parent } = inode;
    if (dice < 3 && parent !== undefined && among.includes(parent) && !isWithin(directory, inode)) {
      if (dice > 0 || inode.isDirectory) {
        await commit(rename(parent.ino, inode.name, directory.ino, name));
        parent.size--;
        directory.size++;
        Object.assign(inode, { parent: directory, name });
      } else await this.#relink(inode, { parent: directory, name }, commit);
    } else if (dice < 7 && !inode.isDirectory) {
      inode.size++;
      await commit(dice < 5 ? append(inode.ino, [inline(0, 'x')]) : truncate(inode.ino, inode.size));
    } else {
      const isDirectory = this.#random.below(2) === 0;
      const ino = await commit((isDirectory ? mkdir : mkfile)(directory.ino, name));
      directory.size++;
      this.#inodes.push({ ino, isDirectory, parent: directory, name, size: 0 });
    }
  }

  /** Gives a file a second name. If it has one, removes the first. */
  async #relink(file: Inode, other: NonNullable<Inode['other']>, commit: (op: Op) => unknown): Promise<void> {
    if (file.other === undefined) {
      await commit(link(file.ino, other.parent.ino, other.name));
      other.parent.size++;
      file.other = other;
      return;
    }
    await commit(unlink(file.parent!.ino, file.name));
    file.parent!.size--;
    Object.assign(file, file.other, { other: undefined });
  }

  async #visit(visitor: MetaClient, inode: Inode): Promise<void> {
    this.#trace.push(`visit ${inode.ino}`);
    await this.#check(visitor, inode);
    this.#found.add(inode);
    const children = this.#inodes.filter(({ parent, other }) => parent === inode || other?.parent === inode);
    for (const child of children.slice(-1)) {
      const attr = await visitor.lookup(
        inode.ino,
        bytes((child.parent === inode ? child : child.other!).name),
      );
      assert.deepEqual([attr?.ino, attr?.size], [child.ino, child.size], this.#trace.join('\n'));
      this.#found.add(child);
    }
  }

  async #check(client: MetaClient, { ino, size }: Inode): Promise<void> {
    assert.equal((await client.getattr(ino)).size, size, this.#trace.join('\n'));
  }
}

async function findsMistake(seed: number, choices?: ClientChoices): Promise<boolean> {
  try {
    await new Run(seed).play(choices);
    return false;
  } catch (error) {
    if (error instanceof assert.AssertionError && error.message.startsWith('seed ')) return true;
    throw error;
  }
}

it('a client with open inodes sees all changes of one that moves trees ahead of the cluster', async () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed++) await new Run(seed).play();
});

it('finds a planted mistake: a new directory keeps its cover when it moves away', async (t) => {
  await searchSeed(t, RUNS_PER_MISTAKE_MAX, (seed) => findsMistake(seed, HOLDER_MISTAKES['move-with-cover']));
});

it('finds a planted mistake: a file handle leads past the cover of a new directory', async (t) => {
  plantParts(t.mock, NO_IMPLICIT_DELEGATIONS);
  await searchSeed(t, RUNS_PER_MISTAKE_MAX, findsMistake);
});

/** The visitor keeps a file open while the owner moves it into a new directory. Both append. */
async function appendToMovedFile(choices: ClientChoices = {}): Promise<void> {
  const cluster = new MetaCluster();
  const { timers } = cluster;
  const owner = await cluster.leased('owner', { worksAhead: true, ...choices });
  const visitor = await cluster.leased('visitor');
  const commit = async (client: MetaClient, op: Op) =>
    (await timers.resolve(client.commit([op]))).results[0]!;
  const top = (await commit(visitor, mkdir(ROOT_INO, 'top'))).ino as Ino;
  const file = (await commit(visitor, mkfile(top, 'file'))).ino;
  // This change earns the delegation.
  await commit(owner, mkfile(top, 'other'));
  await timers.advance(100);
  await timers.resolve(owner.readdir(top, bytes(''), 10, true));
  const directory = (await commit(owner, mkdir(top, 'new'))).ino;
  await commit(owner, rename(top, 'file', directory, 'file'));
  assert.equal(owner.stats().changesAhead, 2);
  await timers.resolve(owner.durable());
  const offsets: number[] = [];
  for (const client of [owner, visitor]) {
    offsets.push((await commit(client, append(file, [inline(0, 'x')]))).offset);
  }
  assert.deepEqual(offsets, [0, 1], 'offsets');
  await timers.resolve(Promise.all([owner.close(), visitor.close()]));
}

it('appends of two clients follow each other in a file that has moved into a new directory', async (t) => {
  await appendToMovedFile();
  plantParts(t.mock, NO_RECALL_OF_ROOTS);
  await appendToMovedFile();
});

it('finds a planted mistake: a file gets the cover of the directory into which it moves', async (t) => {
  plantParts(t.mock, NO_RECALL_OF_ROOTS);
  await assert.rejects(appendToMovedFile(HOLDER_MISTAKES['hide-known-file']), {
    name: 'AssertionError',
    message: /^offsets/,
  });
});
