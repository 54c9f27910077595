import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { CHANGES_PER_BATCH_MAX, CHUNK_SIZE_BYTES } from '../../../src/base/limits.ts';
import { BATCHES_IN_FLIGHT_MAX } from '../../../src/client/limits.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { ChangeLog } from '../../../src/client/meta/write-behind/log/change-log.ts';
import { STAGING_MS } from '../../../src/client/meta/write-behind/policy/default-policy.ts';
import { isPacked } from '../../../src/core/namespace/extents.ts';
import { RELATIVE_INO_MAX, RESERVED_INOS } from '../../../src/core/namespace/limits.ts';
import { formatAcl } from '../../../src/core/namespace/posix-acl.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { SpaceAdmission } from '../../../src/server/meta/leader/block-nodes/space-admission.ts';
import { withoutPacks } from '../../../src/server/meta/replica/packed-content.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { withoutRequests } from '../../support/meta/holder-mistakes.ts';
import { type ClientChoices, MetaCluster } from '../../support/meta/meta-cluster.ts';
import { acl } from '../../support/namespace/acls.ts';
import { collectGarbage } from '../../support/namespace/collect-garbage.ts';
import {
  append,
  block,
  bytes,
  inline,
  link,
  mkdir,
  mkfile,
  rename,
  setAttr,
  setXattr,
  symlink,
  unlink,
  write,
} from '../../support/namespace/namespace-ops.ts';

/** A cluster with a client that has been given the root directory. */
async function ahead(
  cluster = new MetaCluster(),
  choices: ClientChoices = {},
): Promise<{ readonly cluster: MetaCluster; readonly client: MetaClient }> {
  const client = await cluster.leased('a', { worksAhead: true, ...choices });
  await cluster.timers.resolve(client.commit([mkfile(ROOT_INO, 'first')]));
  await cluster.timers.until(() => client.stats().delegations === 1, 1000, 'a delegation');
  await cluster.timers.resolve(client.readdir(ROOT_INO, bytes(''), 100, true));
  return { cluster, client };
}

test('changes in a delegated directory are answered without a message, and sent together', async () => {
  const { cluster, client } = await ahead();
  const sent = cluster.count('commit');
  const before = cluster.timers.nowMs();
  const made = await client.commit([mkdir(ROOT_INO, 'd')]);
  const directory = made.results[0]!.ino;
  for (let i = 0; i < 20; i++) {
    const file = (await client.commit([mkfile(directory, `f${i}`)])).results[0]!.ino;
    await client.commit([write(file, [inline(0, 'text')])]);
    await client.commit([setAttr(file, { mode: 0o600 })]);
    await client.commit([rename(directory, `f${i}`, directory, `g${i}`)]);
  }
  await client.commit([unlink(directory, 'g0')]);
  assert.equal(cluster.timers.nowMs(), before);
  assert.equal(sent(), 0);
  await cluster.timers.resolve(client.durable());
  assert.equal(sent(), 1);
  const other = await cluster.leased('b');
  const { entries } = await cluster.timers.resolve(other.readdir(directory as never, bytes(''), 100, true));
  assert.equal(entries.length, 19);
  assert.ok(entries.every(({ attr }) => attr?.size === 4 && (attr.mode & 0o777) === 0o600));
});

test('another client that looks sees every change that was answered', async () => {
  const { cluster, client } = await ahead();
  const other = await cluster.leased('b', { worksAhead: true });
  const made = await client.commit([mkfile(ROOT_INO, 'new')]);
  const found = await cluster.timers.resolve(other.lookup(ROOT_INO, bytes('new')));
  assert.equal(found?.ino, made.results[0]!.ino);
  // Both go on, now through the cluster.
  await cluster.timers.resolve(client.commit([unlink(ROOT_INO, 'new')]));
  assert.equal(await cluster.timers.resolve(other.lookup(ROOT_INO, bytes('new'))), undefined);
});

test('another client that changes the directory comes after every change that was answered', async () => {
  const { cluster, client } = await ahead();
  const other = await cluster.leased('b');
  await client.commit([mkfile(ROOT_INO, 'new')]);
  await assert.rejects(cluster.timers.resolve(other.commit([mkfile(ROOT_INO, 'new')])), { code: 'EEXIST' });
});

test('what the client has cached is what the cluster comes to', async () => {
  const { cluster, client } = await ahead();
  const directory = (await client.commit([mkdir(ROOT_INO, 'd')])).results[0]!.ino;
  const file = (await client.commit([mkfile(directory, 'f')])).results[0]!.ino;
  await client.commit([write(file, [inline(0, 'one')]), write(file, [inline(3, 'two')])]);
  await client.commit([write(file, [inline(1, 'x')])]);
  const own = await client.getChunks(file as never, 0, 1);
  const sizes = await Promise.all([ROOT_INO, directory, file].map((ino) => client.getattr(ino as never)));
  await cluster.timers.resolve(client.durable());
  const other = await cluster.leased('b');
  assert.deepEqual(await cluster.timers.resolve(other.getChunks(file as never, 0, 1)), own);
  for (const attr of sizes) {
    assert.deepEqual(await cluster.timers.resolve(other.getattr(attr.ino as never)), attr);
  }
});

test('a client that vanishes loses its directories, and the next one sees what was durable', async () => {
  const { cluster, client } = await ahead();
  await client.commit([mkfile(ROOT_INO, 'durable')]);
  await cluster.timers.resolve(client.durable());
  await client.commit([mkfile(ROOT_INO, 'lost')]);
  cluster.network.partition(
    ['a'],
    cluster.members.map((m) => m.address),
  );
  const other = await cluster.leased('b');
  const names = cluster.timers.resolve(other.readdir(ROOT_INO, bytes(''), 100, false));
  assert.deepEqual(
    (await names).entries.map(({ name }) => new TextDecoder().decode(name)),
    ['durable', 'first'],
  );
});

test('a change without effect relies on the directory that it has read', async () => {
  const { cluster, client } = await ahead();
  await client.commit([link(await inoOf(cluster, client, mkfile(ROOT_INO, 'a')), ROOT_INO, 'b')]);
  await cluster.timers.resolve(client.durable());
  // Both names lead to one file, so rename(2) does nothing.
  await client.commit([rename(ROOT_INO, 'a', ROOT_INO, 'b')]);
  cluster.network.partition(
    ['a'],
    cluster.members.map((m) => m.address),
  );
  const other = await cluster.leased('b');
  const made = await cluster.timers.resolve(other.commit([unlink(ROOT_INO, 'b'), mkfile(ROOT_INO, 'b')]));
  cluster.network.heal();
  await cluster.timers.until(() => client.stats().changesPending === 0, 30_000, 'the late batch');
  assert.equal((await cluster.timers.resolve(other.lookup(ROOT_INO, bytes('b'))))?.ino, made.results[1]?.ino);
});

test('blocks that were deleted before a change reached the cluster are uploaded again', async () => {
  const { cluster, client } = await ahead();
  const file = (await client.commit([mkfile(ROOT_INO, 'f')])).results[0]!.ino;
  const uploadedAt = client.seenIndex();
  collectGarbage(cluster.machine);
  let uploads = 0;
  const uploadAgain = async (): Promise<number> => {
    uploads++;
    return client.seenIndex();
  };
  await client.commit([write(file, [block(0, 100, 'content')])], {
    uploadedAt,
    blocks: { bytes: 100, contents: () => [], uploadAgain },
  });
  await client.commit([rename(ROOT_INO, 'f', ROOT_INO, 'g')]);
  await client.commit([setAttr(file, { size: 50 })]);
  await cluster.timers.resolve(client.durable());
  assert.equal(uploads, 1);
  const other = await cluster.leased('b');
  const found = await cluster.timers.resolve(other.lookup(ROOT_INO, bytes('g')));
  assert.equal(found?.size, 50);
});

test('a change whose blocks are refused for good is lost, and the next fsync reports it', async () => {
  const { cluster, client } = await ahead();
  const file = (await client.commit([mkfile(ROOT_INO, 'f')])).results[0]!.ino;
  const uploadedAt = client.seenIndex();
  collectGarbage(cluster.machine);
  const lost: number[] = [];
  client.onLoss((inos) => lost.push(...inos));
  const uploadAgain = (): Promise<number> => Promise.reject(new FsError('EACCES'));
  await client.commit([write(file, [block(0, 100, 'content')])], {
    uploadedAt,
    blocks: { bytes: 100, contents: () => [], uploadAgain },
  });
  await client.commit([mkfile(ROOT_INO, 'after')]);
  await assert.rejects(cluster.timers.resolve(client.durable()), { code: 'EACCES' });
  assert.deepEqual(lost, [file]);
  const other = await cluster.leased('b');
  assert.equal((await cluster.timers.resolve(other.lookup(ROOT_INO, bytes('f'))))?.size, 0);
  assert.notEqual(await cluster.timers.resolve(other.lookup(ROOT_INO, bytes('after'))), undefined);
});

test('names and values may change as soon as the change is answered', async () => {
  const { cluster, client } = await ahead();
  const [name, value] = [Buffer.from('name'), Buffer.from('value')];
  const file = (await client.commit([mkfile(ROOT_INO, 'f')])).results[0]!.ino;
  await client.commit([setXattr(file, 'user.a', value)]);
  await client.commit([
    {
      body: {
        $case: 'rename',
        value: { parent: 1, name: bytes('f'), newParent: 1, newName: name, flags: 0 },
      },
    },
  ]);
  name.fill(0);
  value.fill(0);
  await cluster.timers.resolve(client.durable());
  const other = await cluster.leased('b');
  assert.equal((await cluster.timers.resolve(other.lookup(ROOT_INO, bytes('name'))))?.ino, file);
  const found = await cluster.timers.resolve(other.getxattr(file as never, bytes('user.a')));
  assert.equal(new TextDecoder().decode(found), 'value');
});

test('changes with large names, targets, values or content are split into several batches', async () => {
  const { cluster, client } = await ahead();
  const makers: ((name: string) => Op[])[] = [
    (name) => [mkfile(ROOT_INO, name.padEnd(255, 'n'))],
    (name) => [symlink(ROOT_INO, name, 't'.repeat(4095))],
    (name) => [mkfile(ROOT_INO, name), setXattr(RELATIVE_INO_MAX, 'user.a', new Uint8Array(60 * 1024))],
    (name) => [mkfile(ROOT_INO, name), write(RELATIVE_INO_MAX, [inline(0, new Uint8Array(8 * 1024))])],
  ];
  for (const [kind, make] of makers.entries()) {
    for (let i = 0; i < 250; i++) await cluster.timers.resolve(client.commit(make(`${kind}-${i}-`)));
    await cluster.timers.resolve(client.durable());
  }
  const other = await cluster.leased('b');
  const { entries } = await cluster.timers.resolve(other.readdir(ROOT_INO, bytes(''), 1024, false));
  assert.equal(entries.length, 1 + makers.length * 250);
});

/** Commits one operation, and returns the inode that it made or changed. */
async function inoOf(cluster: MetaCluster, client: MetaClient, op: Op): Promise<Ino> {
  return (await cluster.timers.resolve(client.commit([op]))).results[0]!.ino as Ino;
}

test('a program that is faster than the cluster waits, so pending changes are bounded', async () => {
  const { cluster, client } = await ahead();
  const bound = (BATCHES_IN_FLIGHT_MAX + 1) * CHANGES_PER_BATCH_MAX;
  const work = async (): Promise<void> => {
    for (let i = 0; i < 3 * bound; i++) {
      await client.commit([mkfile(ROOT_INO, `f${i}`)]);
      assert.ok(client.stats().changesPending <= bound);
    }
  };
  await cluster.timers.resolve(work());
  assert.equal(client.stats().changesAhead, 3 * bound);
});

test('fsync waits for the changes before it, and not for those of a program that goes on', async () => {
  const { cluster, client } = await ahead();
  let synced = 0;
  for (let i = 0; i < 20; i++) {
    await inoOf(cluster, client, mkfile(ROOT_INO, `f${i}`));
    void client.durable().then(() => synced++);
    await cluster.timers.advance(1);
  }
  assert.ok(synced >= 15, `${synced} calls have returned`);
});

for (const from of ['the delegated directory', 'another directory']) {
  test(`another client sees changes of a file that moved from ${from} into a new one`, async () => {
    const cluster = new MetaCluster();
    const other = await cluster.leased('b');
    const source =
      from === 'another directory' ? await inoOf(cluster, other, mkdir(ROOT_INO, 's')) : ROOT_INO;
    const file = await inoOf(cluster, other, mkfile(source, 'f'));
    const { client } = await ahead(cluster);
    const directory = await inoOf(cluster, client, mkdir(ROOT_INO, 'new'));
    await inoOf(cluster, client, rename(source, 'f', directory, 'f'));
    for (const mode of [0o600, 0o640, 0o660, 0o666]) {
      await cluster.timers.resolve(client.durable());
      await inoOf(cluster, client, setAttr(file, { mode }));
      assert.equal((await cluster.timers.resolve(other.getattr(file))).mode & 0o777, mode);
    }
  });
}

test('another client sees changes in a new directory that moved out of two delegations', async () => {
  const cluster = new MetaCluster();
  const other = await cluster.leased('b');
  const target = await inoOf(cluster, other, mkdir(ROOT_INO, 'target'));
  await inoOf(cluster, other, mkfile(target, 'f'));
  const { client } = await ahead(cluster);
  const outer = await inoOf(cluster, client, mkdir(ROOT_INO, 'outer'));
  const inner = await inoOf(cluster, client, mkdir(outer, 'inner'));
  // The cluster decides this, and then delegates `outer` by itself.
  await inoOf(cluster, client, rename(target, 'f', outer, 'f'));
  await cluster.timers.advance(100);
  await inoOf(cluster, client, rename(outer, 'inner', target, 'inner'));
  assert.equal((await cluster.timers.resolve(other.lookup(target, bytes('inner'))))?.ino, inner);
  const file = await inoOf(cluster, client, mkfile(inner, 'new'));
  assert.equal((await cluster.timers.resolve(other.lookup(inner, bytes('new'))))?.ino, file);
});

const PUTS_OF_PACKS: Record<string, (cluster: MetaCluster) => Promise<void> | void> = {
  'is stored': () => undefined,
  'is refused': () => Promise.reject(new FsError('ENOSPC')),
  'gets no answer': () => new Promise(() => undefined),
  'may be deleted before its commit': ({ machine }) => void collectGarbage(machine),
};
for (const [outcome, beforePut] of Object.entries(PUTS_OF_PACKS)) {
  test(`the small files of a batch arrive before later changes if their pack ${outcome}`, async () => {
    const { cluster, client } = await ahead();
    const blocks = new MemoryBlockService(new Map(), { beforePut: () => beforePut(cluster) });
    client.packInto(blocks);
    const extentOf = (ino: number) => ({ ...inline(0, new Uint8Array(4096).fill(ino)), packable: true });
    const files: Ino[] = [];
    for (let i = 0; i < 20; i++) files.push(await inoOf(cluster, client, mkfile(ROOT_INO, `f${i}`)));
    for (const ino of files) await client.commit([write(ino, [extentOf(ino)])]);
    // The cluster decides a commit with a precondition. This one holds only after the batch.
    const written = { body: { $case: 'inode' as const, value: { ino: files[0]!, version: 2 } } };
    await cluster.timers.resolve(client.commit([mkfile(ROOT_INO, 'later')], { preconditions: [written] }));
    assert.ok(blocks.puts.length <= 1);
    const other = await cluster.leased('b');
    for (const ino of files) {
      const [chunk] = (await cluster.timers.resolve(other.getChunks(ino, 0, 1))).chunks;
      assert.equal(chunk?.extents.some(isPacked), outcome === 'is stored');
      const { extents } = await withoutPacks(blocks, chunk!, new AbortController().signal);
      assert.deepEqual(extents, [extentOf(ino)]);
    }
  });
}

const SHARED_PACKS: Record<
  string,
  {
    readonly putMs: number;
    readonly failsFrom?: number;
    readonly roomBytes?: number;
    readonly filesMax: number;
  }
> = {
  'grow on a fast link': { putMs: 10, filesMax: 20 },
  'stay small while the metadata has little room': { putMs: 10, roomBytes: 100 << 20, filesMax: 5 },
  'stay small on a slow link': { putMs: 1_000, filesMax: 5 },
  'leave each batch its own content if they are refused': { putMs: 10, failsFrom: 2, filesMax: 5 },
};
for (const [name, { putMs, failsFrom = Number.POSITIVE_INFINITY, roomBytes, filesMax }] of Object.entries(
  SHARED_PACKS,
)) {
  test(`packs ${name}`, async () => {
    const { cluster, client } = await ahead();
    const { timers } = cluster;
    for (const { replica } of cluster.members) replica.room = roomBytes ?? replica.room;
    await timers.advance(1_000);
    let tries = 0;
    const beforePut = () =>
      ++tries < failsFrom ? timers.sleep(putMs) : Promise.reject(new FsError('ENOSPC'));
    const blocks = new MemoryBlockService(new Map(), { beforePut });
    client.packInto(blocks);
    const extentsOf = (ino: number) =>
      [0, 1, 2].map((i) => ({ ...inline(i * 32_768, new Uint8Array(32_768).fill(ino + i)), packable: true }));
    const files: Ino[] = [];
    while (files.length < 80) {
      const ino = await inoOf(cluster, client, mkfile(ROOT_INO, `f${files.length}`));
      await timers.resolve(client.commit([write(ino, extentsOf(ino))]));
      if (files.push(ino) === 5) await timers.resolve(client.durable());
    }
    const other = await cluster.leased('b');
    for (const ino of files) {
      const [chunk] = (await timers.resolve(other.getChunks(ino, 0, 1))).chunks;
      const { extents } = await withoutPacks(blocks, chunk!, new AbortController().signal);
      assert.deepEqual(extents, extentsOf(ino));
    }
    const lengths = [...blocks.blocks.values()].map(({ length }) => length);
    assert.equal(Math.max(...lengths), filesMax * 3 * 32_768);
  });
}

/** The cluster decides a commit with a precondition. */
const IN_THE_CLUSTER = {
  preconditions: [
    { body: { $case: 'dentry' as const, value: { parent: ROOT_INO, name: bytes('none'), ino: 0 } } },
  ],
};

/** Both commits make the name `x`. Exactly one may succeed, and the cache must know which. */
async function checkRace(
  { cluster, client }: Awaited<ReturnType<typeof ahead>>,
  commits: readonly [decided: ReturnType<MetaClient['commit']>, racing: ReturnType<MetaClient['commit']>],
): Promise<void> {
  const outcomes = await cluster.timers.resolve(Promise.allSettled(commits));
  const made = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
  assert.equal(made.length, 1);
  await cluster.timers.resolve(client.durable());
  const found = await cluster.timers.resolve(client.lookup(ROOT_INO, bytes('x')));
  assert.equal(found?.ino, made[0]?.results[0]?.ino);
  assert.equal(client.stats().changesLost, 0);
}

test('no change is answered ahead of a commit that waits behind a pack', async () => {
  const { cluster, client } = await ahead();
  client.packInto(new MemoryBlockService(new Map(), { beforePut: () => cluster.timers.sleep(50) }));
  for (let i = 0; i < 20; i++) {
    const ino = await inoOf(cluster, client, mkfile(ROOT_INO, `f${i}`));
    await client.commit([write(ino, [{ ...inline(0, new Uint8Array(4096)), packable: true }])]);
  }
  const decided = client.commit([mkfile(ROOT_INO, 'x')], IN_THE_CLUSTER);
  await cluster.timers.advance(10);
  await checkRace({ cluster, client }, [decided, client.commit([mkfile(ROOT_INO, 'x')])]);
});

test('no change is answered ahead of a commit that is about to be queued', async () => {
  for (let turns = 0; turns < 12; turns++) {
    const { cluster, client } = await ahead();
    const decided = client.commit([mkfile(ROOT_INO, 'x')], IN_THE_CLUSTER);
    for (let turn = 0; turn < turns; turn++) await Promise.resolve();
    await checkRace({ cluster, client }, [decided, client.commit([mkfile(ROOT_INO, 'x')])]);
  }
});

test('a client stays ahead in a directory with more files than it has numbers, or cached inodes', async () => {
  const { cluster, client } = await ahead();
  const files = RESERVED_INOS + 10;
  const work = async (): Promise<void> => {
    for (let i = 0; i < files; i++) await client.commit([mkfile(ROOT_INO, `${i}`.padStart(6))]);
    await client.durable();
  };
  await cluster.timers.resolve(work());
  assert.equal(client.stats().changesAhead, files);
  const sent = cluster.count('commit');
  for (let i = 0; i < 20; i++) {
    const name = `${i}`.padStart(6);
    assert.ok(await cluster.timers.resolve(client.lookup(ROOT_INO, bytes(name))));
    await inoOf(cluster, client, unlink(ROOT_INO, name));
  }
  assert.equal(sent(), 0);
});

test('a client that has missed its inode numbers gets them with the next delegation', async () => {
  const cluster = new MetaCluster();
  const client = await cluster.leased('a', { worksAhead: true });
  // The command passes the leader by, so the client hears nothing of it.
  cluster.machine.apply({
    body: { $case: 'delegate', value: { session: client.stats().session, inos: [] } },
  });
  cluster.elect(1);
  await cluster.timers.advance(2_000);
  for (let i = 0; i < 5; i++) {
    await inoOf(cluster, client, mkfile(ROOT_INO, `f${i}`));
    await cluster.timers.resolve(client.readdir(ROOT_INO, bytes(''), 100, true));
  }
  await cluster.timers.resolve(client.durable());
  assert.ok(client.stats().changesAhead > 0);
});

const ONE_BYTE_MORE: [what: string, size: number, op: (ino: Ino, end: number) => Op][] = [
  ['appends to a small file', 4, (ino) => append(ino, [inline(0, 'x')])],
  ['appends to a large file', CHUNK_SIZE_BYTES + 4, (ino) => append(ino, [inline(0, 'x')])],
  ['writes to a small file', 4, (ino, end) => write(ino, [inline(end, 'x')])],
  ['new sizes of a small file', 4, (ino, end) => setAttr(ino, { size: end + 1 })],
];
for (const [what, size, op] of ONE_BYTE_MORE) {
  test(`${what} that another client wrote need one read, and no commit`, async () => {
    const cluster = new MetaCluster();
    const other = await cluster.leased('b');
    const ino = await inoOf(cluster, other, mkfile(ROOT_INO, 'file'));
    await inoOf(cluster, other, write(ino, [inline(size - 4, 'text')]));
    const { client } = await ahead(cluster);
    const [commits, reads] = [cluster.count('commit'), cluster.count('getChunks')];
    for (let i = 0; i < 10; i++) await inoOf(cluster, client, op(ino, size + i));
    assert.deepEqual([commits(), reads()], [0, 1]);
    assert.equal((await cluster.timers.resolve(other.getattr(ino))).size, size + 10);
  });
}

test('directories that are built in one place and moved to another end delegations only once', async () => {
  let ends = 0;
  class CountingLog extends ChangeLog {
    override giveBack(inos: readonly number[] | 'all'): Promise<void> {
      if (inos === 'all' || inos.includes(ROOT_INO)) ends++;
      return super.giveBack(inos);
    }
  }
  // As if the leader kept the target from this client.
  const parts = { ...withoutRequests('directory'), ChangeLog: CountingLog };
  const cluster = new MetaCluster();
  const target = await inoOf(cluster, await cluster.leased('b'), mkdir(ROOT_INO, 'target'));
  const { client } = await ahead(cluster, { parts });
  for (let i = 0; i < 10; i++) {
    await inoOf(cluster, client, mkfile(await inoOf(cluster, client, mkdir(ROOT_INO, 'new')), 'file'));
    await cluster.timers.resolve(client.lookup(target, bytes(`d${i}`)));
    await inoOf(cluster, client, rename(ROOT_INO, 'new', target, `d${i}`));
    await cluster.timers.advance(STAGING_MS / 4);
  }
  assert.equal(ends, 1);
  for (let i = 0; i < 4; i++) {
    await cluster.timers.advance(STAGING_MS / 4);
    await inoOf(cluster, client, mkfile(ROOT_INO, `busy${i}`));
  }
  const { changesAhead } = client.stats();
  await inoOf(cluster, client, mkdir(ROOT_INO, 'stays'));
  assert.equal(client.stats().changesAhead, changesAhead + 1);
});

test('a client stays ahead below a directory with a default access list, after one read', async () => {
  const cluster = new MetaCluster();
  const list = formatAcl(acl('u::rwx,u:7:rwx,g::r-x,m::rwx,o::---'));
  await inoOf(cluster, await cluster.leased('b'), setXattr(ROOT_INO, 'system.posix_acl_default', list));
  const { client } = await ahead(cluster);
  const counts = ['commit', 'listXattr', 'getXattr'].map((kind) => cluster.count(kind));
  for (let i = 0; i < 10; i++) {
    const file = await inoOf(
      cluster,
      client,
      mkfile(await inoOf(cluster, client, mkdir(ROOT_INO, `d${i}`)), 'f'),
    );
    await inoOf(cluster, client, setAttr(file, { mode: 0o600 }));
    await inoOf(cluster, client, setXattr(file, 'user.a', bytes('1')));
    await cluster.timers.resolve(client.getxattr(file, bytes('system.posix_acl_access')));
  }
  assert.deepEqual(
    counts.map((count) => count()),
    [0, 1, 0],
  );
});

test('a change in a new directory recalls the delegation above it only while that covers it', async () => {
  const { cluster, client } = await ahead();
  const other = await cluster.leased('b');
  const inner = await inoOf(cluster, client, mkdir(await inoOf(cluster, client, mkdir(ROOT_INO, 'd')), 'e'));
  await cluster.timers.resolve(client.durable());
  const file = await inoOf(cluster, client, mkfile(inner, 'f'));
  assert.equal((await cluster.timers.resolve(other.lookup(inner, bytes('f'))))?.ino, file);
  await cluster.timers.resolve(other.commit([setAttr(file, { mode: 0o600 })]));
  assert.equal(client.stats().delegationsRecalled, 1);
  await cluster.timers.advance(2000);
  await inoOf(cluster, client, mkfile(ROOT_INO, 'again'));
  await cluster.timers.until(() => client.stats().delegations === 1, 1000, 'a new delegation');
  await cluster.timers.resolve(other.commit([setAttr(file, { mode: 0o644 })]));
  assert.equal(client.stats().delegationsRecalled, 1);
});

test('a batch is sent again if the leader fails on it with EIO', async (t) => {
  const { cluster, client } = await ahead();
  await client.commit([mkfile(ROOT_INO, 'kept')]);
  const fail = (): never => {
    throw new FsError('EIO', 'a read of the disk has failed');
  };
  const admit = t.mock.method(SpaceAdmission.prototype, 'admit', fail, { times: 2 });
  await cluster.timers.resolve(client.durable());
  assert.equal(admit.mock.callCount(), 2);
  const other = await cluster.leased('b');
  assert.ok(await cluster.timers.resolve(other.lookup(ROOT_INO, bytes('kept'))));
});
