import assert from 'node:assert/strict';
import { it } from 'node:test';
import { toHex } from '../../src/base/bytes.ts';
import { FsError } from '../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { isDirectory } from '../../src/base/posix.ts';
import { type Random, seededRandom } from '../../src/base/random.ts';
import { Xattrs } from '../../src/client/meta/cache/xattr-cache.ts';
import type { MetaClient } from '../../src/client/meta/meta-client.ts';
import { formatAcl } from '../../src/core/namespace/posix-acl.ts';
import * as read from '../../src/core/namespace/read.ts';
import type { Op } from '../../src/gen/ringfs/v1/namespace.ts';
import { orLong } from '../support/long.ts';
import { MetaCluster } from '../support/meta/meta-cluster.ts';
import { acl } from '../support/namespace/acls.ts';
import {
  bytes,
  mkdir,
  mkfile,
  removeXattr,
  setAttr,
  setXattr,
  text,
} from '../support/namespace/namespace-ops.ts';

/**
 * Two clients change and read extended attributes and access lists, one of them mostly ahead of the
 * cluster. The model is a second cluster. It decides each change itself, and its rows are read
 * without a cache.
 */

const STEPS = 150;
// For a long search: MODEL_RUNS=10000 and another MODEL_SEED.
const RUNS = Number(process.env['MODEL_RUNS'] ?? orLong(10, 30));
const FIRST_SEED = Number(process.env['MODEL_SEED'] ?? 1);
const NAMES = ['user.b', 'user.a', 'user.ä', 'system.posix_acl_access', 'system.posix_acl_default'];
const LISTS = [
  'u::rwx,g::r-x,o::---',
  'u::rwx,u:7:rw-,g::r-x,m::rwx,o::---',
  'u::rw-,g::---,g:8:r--,m::r--,o::r--',
];
/** The last one is too long to come with the names. */
const VALUE_BYTES = [0, 1, 20, 20, 9000];

/** The numbers of one inode in both clusters. */
interface Inode {
  readonly real: Ino;
  readonly model: Ino;
}

function codeOf(error: unknown): string {
  if (error instanceof FsError) return error.code;
  throw error;
}

class Run {
  readonly #real = new MetaCluster();
  readonly #model = new MetaCluster({ members: 1 });
  readonly #modelClient = this.#model.client('model');
  readonly #inodes: Inode[] = [{ real: ROOT_INO, model: ROOT_INO }];
  readonly #random: Random;
  readonly #label: string;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
    this.#label = `seed ${seed}`;
  }

  async play(): Promise<void> {
    const { timers } = this.#real;
    const owner = await this.#real.leased('owner', { worksAhead: true });
    const visitor = await this.#real.leased('visitor');
    for (let step = 0; step < STEPS; step++) {
      const dice = this.#random.below(100);
      const inode = this.#pick(this.#inodes);
      if (dice < 55) await this.#change(dice < 2 ? visitor : owner, inode, `n${step}`);
      else if (dice < 94) await timers.resolve(this.#check(dice < 59 ? visitor : owner, inode));
      else await timers.advance(this.#random.below(5000));
    }
    for (const inode of this.#inodes) await timers.resolve(this.#check(visitor, inode));
    assert.equal(owner.stats().changesLost, 0, this.#label);
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random.below(from.length)]!;
  }

  #operation(newName: string): (ino: Ino) => Op {
    const dice = this.#random.below(10);
    const name = this.#pick(NAMES);
    const mode = this.#random.below(0o1000);
    const flags = this.#pick([0, 0, 0, 1, 2]);
    const value = name.startsWith('user.')
      ? this.#random.bytes(this.#pick(VALUE_BYTES))
      : formatAcl(acl(this.#pick(LISTS)));
    if (dice < 2) return (ino) => (dice === 0 ? mkdir : mkfile)(ino, newName);
    if (dice < 4) return (ino) => setAttr(ino, dice === 2 ? { mode } : { uid: mode });
    return (ino) => (dice < 6 ? removeXattr(ino, name) : setXattr(ino, name, value, flags));
  }

  async #change(client: MetaClient, inode: Inode, newName: string): Promise<void> {
    const op = this.#operation(newName);
    const commit = async (by: MetaClient, ino: Ino): Promise<Ino> => {
      if (isDirectory(await by.getattr(ino))) await by.lookup(ino, bytes(newName));
      return (await by.commit([op(ino)])).results[0]!.ino as Ino;
    };
    const real = await this.#real.timers.resolve(commit(client, inode.real).catch(codeOf));
    const model = await this.#model.timers.resolve(commit(this.#modelClient, inode.model).catch(codeOf));
    if (typeof real === 'string' || typeof model === 'string') assert.equal(real, model, this.#label);
    else if (model !== inode.model) this.#inodes.push({ real, model });
  }

  async #check(client: MetaClient, { real, model }: Inode): Promise<void> {
    const { store } = this.#model.machine;
    for (const name of NAMES.map((some) => bytes(some))) {
      const expected = await read.getxattr(store, model, name).then(toHex, codeOf);
      assert.equal(await client.getxattr(real, name).then(toHex, codeOf), expected, this.#label);
    }
    const { names, attr } = await read.listxattr(store, model);
    assert.deepEqual((await client.listxattr(real)).map(text), names.map(text), this.#label);
    assert.equal((await client.getattr(real)).mode, attr.mode, this.#label);
  }
}

async function search(): Promise<void> {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed++) await new Run(seed).play();
}

it('cached extended attributes are those that the cluster has, or will have', search);

it('finds a planted mistake: a change ahead of the cluster leaves them as they were', async (t) => {
  t.mock.method(Xattrs.prototype, 'with', function (this: Xattrs) {
    return this;
  });
  await assert.rejects(search(), { name: 'AssertionError', message: /^seed / });
});

it('a removed attribute is not reported absent while another client still has it cached', async () => {
  const cluster = new MetaCluster();
  const { timers } = cluster;
  const [writer, reader, deaf] = [
    await cluster.leased('w'),
    await cluster.leased('r'),
    await cluster.leased('d'),
  ];
  const name = bytes('user.long');
  await timers.resolve(writer.commit([setXattr(ROOT_INO, 'user.long', new Uint8Array(9000))]));
  for (const client of [reader, deaf]) await timers.resolve(client.listxattr(ROOT_INO));
  // The reader asks for the value while its own recall is on the way.
  cluster.network.onDeliver = ({ to, body }) => to !== 'd' && body.$case !== 'recall';
  const removal = writer.commit([removeXattr(ROOT_INO, 'user.long')]);
  await timers.advance(10);
  await assert.rejects(timers.resolve(reader.getxattr(ROOT_INO, name)), { code: 'ENODATA' });
  assert.equal(deaf.cached.attr(ROOT_INO), undefined);
  await timers.resolve(removal);
});
