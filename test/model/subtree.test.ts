import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERRNO } from '../../src/base/errno.ts';
import { type Random, seededRandom } from '../../src/base/random.ts';
import { nameOfKey, numberOfKey, TABLE, tableRange } from '../../src/core/namespace/keys.ts';
import { ATTR, DENTRY } from '../../src/core/namespace/rows.ts';
import type { Op } from '../../src/gen/ringfs/v1/namespace.ts';
import { orLong } from '../support/long.ts';
import { leaderFixture, type MetaServerFixture } from '../support/meta/meta-server-fixture.ts';
import type { RequestBody, StubMetaClient } from '../support/meta/stub-meta-client.ts';
import type { MemoryKvStore } from '../support/namespace/memory-kv-store.ts';
import * as ops from '../support/namespace/namespace-ops.ts';

/**
 * A client with a path sends every kind of request, while another client changes the tree. The
 * model walks down the entries, from the root of the subtree. The product walks up, over the
 * parents in the attributes.
 */

const NAMES = ['a', 'b', 'c', 'd'];
const pick = <T>(random: Random, list: readonly T[]): T => list[random.below(list.length)]!;
const empty = new Uint8Array(0);

interface Inode {
  readonly ino: number;
  readonly directory: boolean;
}

/** The tree as its entries show it. */
class Tree {
  readonly inodes: readonly Inode[];
  readonly names: readonly { readonly parent: number; readonly name: string; readonly ino: number }[];

  constructor(store: MemoryKvStore) {
    this.inodes = store
      .scanSync(tableRange(TABLE.inode))
      .map(([, value]) => ATTR.decode(value))
      .map(({ ino, mode }) => ({ ino, directory: (mode & 0o170000) === ops.DIR }));
    this.names = store.scanSync(tableRange(TABLE.dentry)).map(([key, value]) => ({
      parent: numberOfKey(key),
      name: ops.text(nameOfKey(key)),
      ino: DENTRY.decode(value).ino,
    }));
  }

  below(root: number): ReadonlySet<number> {
    const found = new Set([root]);
    for (const ino of found) for (const name of this.names) if (name.parent === ino) found.add(name.ino);
    return found;
  }
}

/** A field of a request that names an inode: the request with `ino` there, `own` elsewhere. */
type Field = readonly [
  label: string,
  directory: boolean,
  request: (ino: number, own: Own) => RequestBody | Op,
];
interface Own {
  readonly directory: number;
  readonly file: number;
  readonly name: string;
}

const lock = (ino: number) => ({
  ino,
  flock: true,
  owner: 1,
  range: { firstHigh: 0, firstLow: 0, lastHigh: 0x7fffffff, lastLow: 0xffffffff },
  type: 1,
  pid: 1,
  ticket: 0,
});
const FIELDS: readonly Field[] = [
  ['lookup', true, (ino) => ({ $case: 'lookup', value: { parent: ino, name: ops.bytes('a') } })],
  ['getAttr', false, (ino) => ({ $case: 'getAttr', value: { ino } })],
  ['getAttr of a directory', true, (ino) => ({ $case: 'getAttr', value: { ino } })],
  ['readDir', true, (ino) => ({ $case: 'readDir', value: { ino, after: empty, limit: 9, withAttrs: true } })],
  ['getChunks', false, (ino) => ({ $case: 'getChunks', value: { ino, first: 0, count: 1, nextFiles: [] } })],
  ['getXattr', false, (ino) => ({ $case: 'getXattr', value: { ino, name: ops.bytes('user.a') } })],
  ['listXattr', false, (ino) => ({ $case: 'listXattr', value: { ino } })],
  ['getLock', false, (ino) => ({ $case: 'getLock', value: { wanted: lock(ino) } })],
  ['lockWait', false, (ino) => ({ $case: 'lockWait', value: { ino, ticket: 1 } })],
  [
    'wantDelegation',
    false,
    (ino) => ({ $case: 'wantDelegation', value: { ino, changesEntries: false, inos: [] } }),
  ],
  ['makeNode', true, (ino, own) => ops.mkfile(ino, own.name)],
  ['O_TMPFILE', true, (ino) => ops.makeNode(ino, '', ops.REG, { unnamed: { linkable: true } })],
  ['link to', false, (ino, own) => ops.link(ino, own.directory, own.name)],
  ['link in', true, (ino, own) => ops.link(own.file, ino, own.name)],
  ['unlink', true, (ino, own) => ops.unlink(ino, own.name)],
  ['removeDir', true, (ino, own) => ops.rmdir(ino, own.name)],
  ['rename from', true, (ino, own) => ops.rename(ino, own.name, own.directory, own.name)],
  ['rename to', true, (ino, own) => ops.rename(own.directory, own.name, ino, own.name)],
  ['setAttr', false, (ino) => ops.setAttr(ino, { mode: 0o600 })],
  ['writeExtents', false, (ino) => ops.write(ino, [ops.inline(0, ops.bytes('text'))])],
  ['appendExtents', false, (ino) => ops.append(ino, [ops.inline(0, ops.bytes('text'))])],
  ['fallocate', false, (ino) => ops.fallocate(ino, 0, 9)],
  ['setXattr', false, (ino) => ops.setXattr(ino, 'user.a', ops.bytes('x'), 0)],
  ['removeXattr', false, (ino) => ops.removeXattr(ino, 'user.a')],
  ['copyRange from', false, (ino, own) => copy(ino, own.file)],
  ['copyRange to', false, (ino, own) => copy(own.file, ino)],
  ['setLock', false, (ino) => ({ body: { $case: 'setLock', value: lock(ino) } })],
  ['cancelLock', false, (ino) => ({ body: { $case: 'cancelLock', value: { ino, ticket: 1 } } })],
];

function copy(source: number, ino: number): Op {
  const value = { ino, offset: 0, source, sourceOffset: 0, length: 9, clearSuidSgid: false };
  return { body: { $case: 'copyRange', value } };
}

/** Whether the server has taken the request, whatever the answer is. */
async function isTaken(client: StubMetaClient, request: RequestBody | Op): Promise<boolean> {
  const reply = await client.call('$case' in request ? request : client.commitRequest([request]));
  return reply.$case !== 'error' || reply.value.errno !== ERRNO.ESTALE;
}

function change(random: Random, { inodes }: Tree): Op {
  const directory = (): number =>
    pick(
      random,
      inodes.filter((inode) => inode.directory),
    ).ino;
  const file = inodes.find((inode) => !inode.directory && random.below(3) === 0) ?? inodes[0]!;
  const [parent, name] = [directory(), pick(random, NAMES)];
  switch (random.below(7)) {
    case 0:
    case 1:
      return ops.mkdir(parent, name);
    case 2:
      return ops.mkfile(parent, name);
    case 3:
      return ops.link(file.ino, parent, name);
    case 4:
      return random.below(2) === 0 ? ops.unlink(parent, name) : ops.rmdir(parent, name);
    default:
      return ops.rename(parent, name, directory(), pick(random, NAMES), random.below(3));
  }
}

/** Fields in which the client has used an inode outside its subtree. */
async function leaks(seed: number, restricted: boolean): Promise<ReadonlySet<string>> {
  const random = seededRandom(seed);
  const fixture: MetaServerFixture = await leaderFixture();
  const { store } = fixture.replica.machine;
  const admin = await fixture.client();
  await admin.commit([ops.mkdir(1, 'subtree'), ops.mkdir(1, 'a'), ops.mkfile(1, 'b')]);
  const root = new Tree(store).names.find(({ name }) => name === 'subtree')!.ino;
  await admin.commit([ops.mkfile(root, 'kept')]);
  const rights = restricted ? { subtree: { path: '/subtree', ino: 0 } } : {};
  const client = await fixture.clientWith(rights);
  const found = new Set<string>();
  for (let i = 0; i < 1500; i++) {
    await admin.commit([change(random, new Tree(store))]);
    const tree = new Tree(store);
    const inside = tree.below(root);
    const named = tree.inodes.filter(({ ino }) => ino === 1 || tree.names.some((name) => name.ino === ino));
    const [label, directory, request] = FIELDS[i % FIELDS.length]!;
    const kept = tree.names.find(({ name }) => name === 'kept')!;
    const target = pick(
      random,
      named.filter((inode) => inode.directory === directory),
    );
    const own = { directory: root, file: kept.ino, name: pick(random, NAMES) };
    const taken = await isTaken(client, request(target.ino, own));
    if (inside.has(target.ino)) assert.ok(taken, `${label} of an inode inside was refused, step ${i}`);
    else if (taken) found.add(label);
  }
  return found;
}

describe('a client with a path', () => {
  for (const seed of [1, 2, 3].slice(0, orLong(1, 3))) {
    it(`uses all inodes of its subtree and no others, seed ${seed}`, async () => {
      assert.deepEqual([...(await leaks(seed, true))], []);
    });
  }

  it('would be found in every field of every request, if that was not checked', async () => {
    const found = await leaks(1, false);
    assert.deepEqual(
      FIELDS.map(([label]) => label).filter((label) => !found.has(label)),
      [],
    );
  });
});
