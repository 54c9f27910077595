import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { F_WRLCK } from '../../../src/base/posix.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { BUSY_MS } from '../../../src/client/meta/write-behind/policy/default-policy.ts';
import { WAITS_PER_CHANGE_MAX } from '../../../src/client/meta/write-behind/write-behind.ts';
import { LOCK_END_MAX, rangeMessage } from '../../../src/core/namespace/locks/ranges.ts';
import type { Hello } from '../../../src/gen/ringfs/v1/meta.ts';
import { CONSECUTIVE_UPGRADES_MAX } from '../../../src/server/meta/leader/coherence/policy/downgrade-pace.ts';
import { LendingScene } from '../../support/meta/lending-scene.ts';
import { slowBatches } from '../../support/meta/slow-batches.ts';
import {
  bytes,
  inline,
  mkdir,
  mkfile,
  rename,
  rmdir,
  setAttr,
  text,
  unlink,
  write,
} from '../../support/namespace/namespace-ops.ts';

test('one look serves a whole tree, and ends neither a delegation nor the names in the kernel', async () => {
  const scene = await LendingScene.start();
  const directories = await scene.tree(20);
  await scene.list(ROOT_INO);
  for (const directory of directories) assert.equal(await scene.list(directory), 'f');
  const { requests } = scene.reader.stats();
  for (const directory of directories) await scene.list(directory);
  assert.equal(scene.reader.stats().requests, requests);
  assert.deepEqual([scene.looks(), scene.writer.stats().delegationsRecalled], [1, 0]);
});

test('a directory and its files are exclusive to their holder while they are not lent', async () => {
  const scene = await LendingScene.start();
  const [directory] = await scene.tree(1);
  const file = await scene.make(mkfile(directory!, 'g'));
  const exclusive = (client: MetaClient): boolean[] =>
    [directory!, file].map((ino) => client.isExclusive(ino));
  assert.deepEqual(exclusive(scene.writer), [true, true]);
  await scene.list(directory!);
  assert.deepEqual([...exclusive(scene.writer), ...exclusive(scene.reader)], [false, false, false, false]);
  await scene.makeAhead(directory!, 'h');
  assert.deepEqual(exclusive(scene.writer), [true, true]);
});

test('a directory is lent too if its writer has ended just before the look', async (t) => {
  slowBatches(t);
  const scene = await LendingScene.start();
  const [directory] = await scene.tree(1);
  scene.latencyMs = BUSY_MS / 3;
  await scene.makeAhead(directory!, 'g');
  await scene.list(ROOT_INO);
  assert.equal(await scene.list(directory!), 'f,g');
  assert.equal(scene.looks(), 1);
});

test('after each look the writer goes on ahead, and the reader sees that at once', async () => {
  const scene = await LendingScene.start();
  const [directory] = await scene.tree(1);
  for (let round = 1; round <= 5; round++) {
    for (let i = 0; i < 10; i++) await scene.makeAhead(directory!, `${round}-${i}`);
    assert.equal((await scene.list(directory!)).split(',').length, 1 + 10 * round);
  }
  assert.deepEqual([scene.looks(), scene.reclaims()], [5, 4]);
});

test('a read that waits for a look is sent once, and its answer stays in the cache', async () => {
  const scene = await LendingScene.start();
  const { timers, reader } = scene;
  const [directory] = await scene.tree(1);
  await scene.makeAhead(directory!, 'g');
  const { requests, recalls } = reader.stats();
  for (let i = 0; i < 2; i++) await timers.resolve(reader.getattr(directory!));
  assert.deepEqual([reader.stats().requests - requests, reader.stats().recalls - recalls], [1, 0]);
});

test('a path through a busy directory costs one request, and no listing of its parent', async () => {
  const scene = await LendingScene.start();
  const { timers, reader } = scene;
  const [directory] = await scene.tree(1);
  await scene.list(ROOT_INO);
  await timers.resolve(reader.getattr(directory!));
  await scene.makeAhead(directory!, 'g');
  const { requests } = reader.stats();
  assert.equal((await timers.resolve(reader.lookup(ROOT_INO, bytes('d0'))))?.size, 2);
  assert.equal(reader.stats().requests - requests, 1);
});

test('a move reclaims both directories at once, also one that is lent meanwhile', async () => {
  const scene = await LendingScene.start();
  const { timers, reader, writer } = scene;
  const [from, to] = (await scene.tree(2)) as [Ino, Ino];
  await scene.makeAhead(to, 'busy');
  await scene.list(from);
  const reading = reader.getattr(to);
  await timers.resolve(Promise.all([reading, writer.commit([rename(from, 'f', to, 'g')])]));
  assert.deepEqual([scene.looks(), scene.reclaims()], [2, 1]);
});

test('a reader of old directories does not stop a writer in busy and new ones', async () => {
  const scene = await LendingScene.start();
  const [busy, ...old] = await scene.tree(10);
  await scene.makeAhead(busy!, 'before');
  for (const [at, directory] of old.entries()) {
    await scene.list(directory);
    await scene.makeAhead(await scene.make(mkdir(busy!, `new${at}`)), 'f');
  }
  assert.deepEqual([scene.looks(), scene.reclaims()], [1, 0]);
});

test('a reclaim leaves the other leases, until the writer walks through the tree', async () => {
  const scene = await LendingScene.start();
  const directories = await scene.tree(20);
  for (const directory of directories) await scene.list(directory);
  await scene.makeAhead(directories[0]!, 'g');
  assert.ok(scene.reader.watches(directories[1]!));
  for (const directory of directories.slice(1)) await scene.makeAhead(directory, 'g');
  assert.equal(scene.reclaims(), CONSECUTIVE_UPGRADES_MAX + 1);
  for (const directory of directories) assert.equal(await scene.list(directory), 'f,g');
});

/** Works once in each millisecond. Resolves with the number of times. */
async function repeat(
  timers: LendingScene['timers'],
  forMs: number,
  work: (at: number) => Promise<unknown>,
): Promise<number> {
  const endMs = timers.nowMs() + forMs;
  let count = 0;
  for (; timers.nowMs() < endMs; await timers.sleep(1)) await work(count++);
  return count;
}

test('a writer and a reader that never pause both go on, and the writer has most of the time', async () => {
  const scene = await LendingScene.start();
  const { timers, writer, reader } = scene;
  const [directory] = await scene.tree(1);
  const [written, read] = await timers.resolve(
    Promise.all([
      repeat(timers, 500, (at) => writer.commit([mkfile(directory!, `n${at}`)])),
      repeat(timers, 500, () => reader.getattr(directory!)),
    ]),
  );
  assert.ok(written > 500 / 2 && read > 500 / 10, `${written} changes, ${read} reads`);
  assert.equal(writer.stats().delegationsRecalled, 0);
});

test('a reader that only uses its cache of a busy directory gets its share of the time too', async () => {
  const scene = await LendingScene.start();
  const { timers, writer, reader } = scene;
  const [directory] = (await scene.tree(1)) as [Ino];
  scene.latencyMs = 1;
  const [written, read] = await timers.resolve(
    Promise.all([
      repeat(timers, 2000, (at) => writer.commit([mkfile(directory, `n${at}`)])),
      repeat(timers, 2000, () => reader.getattr(directory)),
    ]),
  );
  assert.ok(written > 2000 / 2 && read > 2000 / 6, `${written} changes, ${read} reads`);
});

test('a reader does not wait for the turn of a writer that has ended', async () => {
  for (let writesMs = 200; writesMs < 400; writesMs += 20) {
    const scene = await LendingScene.start();
    const { timers, writer, reader } = scene;
    const [directory] = (await scene.tree(1)) as [Ino];
    scene.latencyMs = 1;
    const reads: number[] = [];
    const [endMs] = await timers.resolve(
      Promise.all([
        repeat(timers, writesMs, (at) => writer.commit([mkfile(directory, `n${at}`)])).then(() =>
          timers.nowMs(),
        ),
        repeat(timers, 600, () => reader.getattr(directory).then(() => reads.push(timers.nowMs()))),
      ]),
    );
    const waitMs = reads.find((ms) => ms > endMs)! - endMs;
    // It takes 15 ms, and one more pause of 8 ms if the writer's last batch is under way.
    assert.ok(waitMs < 24, `the reader has waited for ${waitMs} ms after a writer of ${writesMs} ms`);
  }
});

test('a reader gets the pauses between the bursts of a writer', async () => {
  const scene = await LendingScene.start();
  const { timers, writer, reader } = scene;
  const [directory] = (await scene.tree(1)) as [Ino];
  scene.latencyMs = 1;
  const burst = async (at: number) => {
    for (let i = 0; i < 30; i++) {
      await writer.commit([mkfile(directory, `n${at}-${i}`)]);
      await timers.sleep(0.3);
    }
    await timers.sleep(30);
  };
  const [bursts, read] = await timers.resolve(
    Promise.all([repeat(timers, 2000, burst), repeat(timers, 2000, () => reader.getattr(directory))]),
  );
  // The writer alone would make 50 bursts.
  assert.ok(bursts > (50 * 2) / 3 && read > 2000 * 0.4, `${bursts} bursts, ${read} reads`);
});

test('one look lends both ends of a move that waits for one of them', async () => {
  const scene = await LendingScene.start();
  const { timers, reader, writer } = scene;
  const [from, to] = (await scene.tree(2)) as [Ino, Ino];
  await scene.makeAhead(to, 'busy');
  const reading = reader.getattr(from).then(() => reader.getattr(to));
  await timers.until(() => !writer.isExclusive(from), 10, 'the look');
  await timers.resolve(Promise.all([reading, writer.commit([rename(from, 'f', to, 'g')])]));
  assert.deepEqual([scene.looks(), scene.reclaims()], [1, 1]);
});

test('a reader that changes many files gets their directory at once', async () => {
  const scene = await LendingScene.start();
  const { timers, reader } = scene;
  const files: Ino[] = [];
  for (let i = 0; i < 50; i++) files.push(await scene.make(mkfile(ROOT_INO, `f${i}`)));
  await scene.list(ROOT_INO);
  for (const file of files) await timers.resolve(reader.commit([write(file, [inline(0, 'x')])]));
  assert.ok(reader.stats().changesAhead >= 38, `${reader.stats().changesAhead} changes ahead`);
});

test('a change by the reader recalls the delegation, also in a new directory', async () => {
  const scene = await LendingScene.start();
  const [directory] = await scene.tree(1);
  await scene.list(directory!);
  await scene.timers.resolve(scene.reader.commit([unlink(directory!, 'f')]));
  assert.equal(scene.writer.stats().delegationsRecalled, 1);
  assert.equal(await scene.timers.resolve(scene.writer.lookup(directory!, bytes('f'))), undefined);
});

test('a change that waits for readers goes to the cluster as soon as its directory is recalled', async () => {
  const scene = await LendingScene.start();
  const { timers, writer, reader } = scene;
  const [directory] = (await scene.tree(1)) as [Ino];
  const file = await scene.make(mkfile(directory, 'e'));
  // A reader that has been asking for long may pause for long.
  await timers.resolve(repeat(timers, 20, (at) => reader.getChunks(file, at, 1)));
  const commits = scene.cluster.count('commit');
  const startMs = timers.nowMs();
  const waited = writer.commit([mkfile(directory, 'g')]).then(() => timers.nowMs() - startMs);
  const both = Promise.all([waited, reader.commit([mkfile(directory, 'h')])]);
  await timers.advance(3.5 * scene.latencyMs);
  assert.equal(commits(), 3, 'that of the reader, the answer to the recall, and that of the writer');
  const [waitMs] = await timers.resolve(both);
  assert.ok(waitMs < 5, `${waitMs} ms`);
  assert.equal(await scene.list(directory), 'e,f,g,h');
});

test('a change goes on waiting for readers while other directories are recalled', async () => {
  const scene = await LendingScene.start();
  const { cluster, timers, writer, reader } = scene;
  const plain = await cluster.leased('plain');
  const names = ['lent', ...Array.from({ length: WAITS_PER_CHANGE_MAX }, (_, i) => `other${i}`)];
  const made = await timers.resolve(plain.commit(names.map((name) => mkdir(ROOT_INO, name))));
  const [directory, ...others] = made.results.map(({ ino }) => ino) as [Ino, ...Ino[]];
  for (const ino of [directory, ...others]) await scene.make(mkfile(ino, 'f'));
  await timers.until(() => others.every((ino) => writer.mayKeepNames(ino)), 1000, 'the delegations');
  await timers.resolve(writer.readdir(directory, bytes(''), 100, true));
  const file = await scene.make(mkfile(directory, 'e'));
  await timers.resolve(repeat(timers, 20, (at) => reader.getChunks(file, at, 1)));
  const { changesAhead } = writer.stats();
  const reading = repeat(timers, 20, (at) => reader.getChunks(file, 20 + at, 1));
  const waiting = writer.commit([mkfile(directory, 'g')]);
  for (const ino of others) await timers.resolve(plain.commit([mkfile(ino, 'h')]));
  await timers.resolve(Promise.all([reading, waiting]));
  assert.equal(writer.stats().changesAhead, changesAhead + 1);
});

test('a listing does not stop a writer in a subdirectory', async () => {
  const scene = await LendingScene.start();
  const [directory] = await scene.tree(1);
  await scene.list(ROOT_INO);
  await scene.makeAhead(directory!, 'g');
  assert.equal(await scene.list(ROOT_INO), 'd0,first');
  await scene.makeAhead(directory!, 'h');
  assert.deepEqual([scene.looks(), scene.reclaims()], [1, 1]);
});

test('a listing has all subdirectories once the delegation above them has ended', async () => {
  const scene = await LendingScene.start();
  const { timers, reader } = scene;
  const [directory, other] = await scene.tree(2);
  await scene.make(mkdir(directory!, 'below'));
  await timers.resolve(reader.getattr(directory!));
  await scene.makeAhead(other!, 'g');
  await timers.resolve(reader.commit([mkfile(other!, 'h')]));
  const { entries } = await timers.resolve(reader.readdir(directory!, bytes(''), 10, true));
  assert.deepEqual(
    entries.map(({ name, attr }) => attr && text(name)),
    ['below', 'f'],
  );
});

test('the subdirectories that a listing has left out come together, once one of them is read', async () => {
  const scene = await LendingScene.start();
  const { cluster, timers, reader } = scene;
  const plain = await cluster.leased('plain');
  const names = Array.from({ length: 12 }, (_, i) => `d${i}`);
  const made = await timers.resolve(plain.commit(names.map((name) => mkdir(ROOT_INO, name))));
  for (const { ino } of made.results) await scene.list(ino as Ino);
  for (const { ino } of made.results) await scene.make(mkfile(ino, 'f'));
  await timers.advance(100);
  await scene.list(ROOT_INO);
  const { requests } = reader.stats();
  for (const name of names) {
    assert.equal((await timers.resolve(reader.lookup(ROOT_INO, bytes(name))))?.size, 1);
    await timers.advance(1);
  }
  assert.ok(reader.stats().requests - requests <= 3, `${reader.stats().requests - requests} requests`);
});

test('the reader of a growing log does not list its directory each time', async () => {
  const scene = await LendingScene.start();
  const ino = await scene.make(mkfile(ROOT_INO, 'log'));
  const listings = scene.cluster.count('readDir');
  for (let size = 1; size <= 30; size++) {
    await scene.make(write(ino, [inline(size - 1, 'x')]));
    assert.equal((await scene.timers.resolve(scene.reader.lookup(ROOT_INO, bytes('log'))))?.size, size);
    await scene.list(ROOT_INO);
  }
  assert.ok(listings() <= 5, `${listings()} listings`);
});

test('a question about locks sees one that was taken in a lent directory', async () => {
  const scene = await LendingScene.start();
  const ino = await scene.make(mkfile(ROOT_INO, 'db'));
  await scene.list(ROOT_INO);
  const range = rangeMessage(0n, LOCK_END_MAX);
  const lock = { ino, owner: 1, flock: false, type: F_WRLCK, range, pid: 7, ticket: 0 };
  await scene.make({ body: { $case: 'setLock', value: lock } });
  assert.equal(scene.writer.stats().locksUnreported, 1);
  assert.equal((await scene.timers.resolve(scene.reader.getLock(lock)))?.held.pid, 7);
});

test('a holder of the last release gets a recall instead of a look', async () => {
  const scene = await LendingScene.start(({ network }) => {
    const { onDeliver } = network;
    network.onDeliver = (message) => {
      if (message.kind === 'request' && message.body.$case === 'hello') {
        (message.body.value as Hello).lends = undefined;
      }
      return onDeliver?.(message);
    };
  });
  const [directory] = await scene.tree(1);
  assert.equal(await scene.list(directory!), 'f');
  assert.deepEqual([scene.looks(), scene.writer.stats().delegationsRecalled], [0, 1]);
});

test('a new leader shows what the writer changed after a reclaim', async () => {
  const scene = await LendingScene.start();
  const [directory] = await scene.tree(1);
  await scene.list(directory!);
  await scene.makeAhead(directory!, 'g');
  scene.cluster.elect(1);
  assert.equal(await scene.list(directory!), 'f,g');
  await scene.make(mkfile(directory!, 'h'));
  assert.equal(await scene.list(directory!), 'f,g,h');
});

test('a change in a directory of another client is proposed once, after the recall', async () => {
  const scene = await LendingScene.start();
  const { timers, reader, writer } = scene;
  await scene.make(mkfile(ROOT_INO, 'f'));
  await timers.resolve(writer.durable());
  const before = writer.seenIndex();
  const { index } = await timers.resolve(reader.commit([unlink(ROOT_INO, 'f')]));
  assert.equal(index - before, 2, 'the batch that gives the directory back, and the commit');
});

test('a change of a removed directory is not answered ahead, because the leader may delete it', async () => {
  const scene = await LendingScene.start();
  const { writer, timers } = scene;
  const directory = (await timers.resolve(writer.lookup(ROOT_INO, bytes('first'))))!.ino as Ino;
  await timers.until(() => writer.isExclusive(directory), 1000, 'its own delegation');
  await scene.make(rmdir(ROOT_INO, 'first'));
  await timers.advance(20_000);
  await assert.rejects(scene.make(setAttr(directory, { uid: 5 })), { code: 'ESTALE' });
  await timers.resolve(writer.durable());
  assert.equal(writer.stats().changesLost, 0);
});
