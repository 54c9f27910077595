import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { FILES_HELD_MAX } from '../../../src/client/limits.ts';
import { WRITE_THROUGH_MS } from '../../../src/client/meta/write-behind/policy/write-through.ts';
import type { Reclaimed } from '../../../src/gen/ringfs/v1/meta.ts';
import { LendingScene } from '../../support/meta/lending-scene.ts';
import { bytes, inline, mkfile, write } from '../../support/namespace/namespace-ops.ts';

test('a file that is written all the time does not stop the reader of its neighbours', async () => {
  const scene = await LendingScene.start();
  const { timers, writer, reader } = scene;
  const [directory] = (await scene.tree(1)) as [Ino];
  const log = await scene.make(mkfile(directory, 'log'));
  let size = 0;
  const rounds = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) {
      await scene.make(write(log, [inline(size++, 'x')]));
      assert.ok(await timers.resolve(reader.lookup(directory, bytes('f'))));
      await timers.advance(5);
    }
  };
  await rounds(10);
  const [{ requests }, { changesAhead }] = [reader.stats(), writer.stats()];
  await rounds(30);
  assert.deepEqual([reader.stats().requests - requests, writer.stats().changesAhead - changesAhead], [0, 30]);
  // The second pause ends the delegation of the file.
  for (const pauseMs of [0, 3_000, 0]) {
    await timers.advance(pauseMs);
    await rounds(1);
    assert.equal((await timers.resolve(reader.getattr(log))).size, size);
  }
  await scene.makeAhead(directory, 'g');
  assert.equal(await scene.list(directory), 'f,g,log');
});

for (const synced of [true, false]) {
  test(`a file with a follower is ${synced ? 'committed for fsync' : 'reclaimed for other writes'}`, async () => {
    const scene = await LendingScene.start();
    const { timers, writer, reader } = scene;
    const log = await scene.make(mkfile(ROOT_INO, 'log'));
    const add = (at: number) => timers.resolve(writer.commit([write(log, [inline(at, 'x')])], { synced }));
    for (let size = 1; size <= 30; size++) {
      await add(size - 1);
      assert.equal((await timers.resolve(reader.getattr(log))).size, size);
    }
    assert.ok(synced ? scene.reclaims() < 3 : scene.reclaims() > 20, `${scene.reclaims()} reclaims`);
    for (let ms = 0; ms < WRITE_THROUGH_MS; ms += 100) await add(0).then(() => timers.advance(100));
    const { changesAhead } = writer.stats();
    await add(0);
    assert.equal(writer.stats().changesAhead, changesAhead + 1, 'ahead again without the follower');
  });
}

/** A writer makes a file every 20 ms, beside a reader that looks every `everyFiles` files. */
async function slowWriter(everyFiles: number) {
  const scene = await LendingScene.start();
  const [directory] = (await scene.tree(1)) as [Ino];
  const file = (await scene.timers.resolve(scene.reader.lookup(directory, bytes('f'))))!.ino as Ino;
  for (let i = 1; i <= 5 * everyFiles; i++) {
    await scene.make(write(await scene.make(mkfile(directory, `n${i}`)), [inline(0, 'x')]));
    if (i % everyFiles === 0) assert.equal((await scene.list(directory)).split(',').length, 1 + i);
    await scene.timers.advance(20);
  }
  return { scene, directory, file };
}

test('a slow writer leaves a steady reader its leases, until the reader has left', async () => {
  const { scene, directory, file } = await slowWriter(1);
  await scene.make(mkfile(directory, 'g'));
  assert.ok(scene.reader.watches(file));
  for (let ms = 0; ms < WRITE_THROUGH_MS; ms += 100) {
    await scene.make(mkfile(directory, `at${ms}`));
    await scene.timers.advance(100);
  }
  await scene.makeAhead(directory, 'h');
});

test('files that are read as soon as they are written need no reclaims, and leave no loans', async () => {
  const scene = await LendingScene.start();
  const { cluster, timers, reader } = scene;
  const { onDeliver } = cluster.network;
  let loans = 0;
  cluster.network.onDeliver = (message) => {
    if (message.body.$case === 'reclaimed') {
      loans = Math.max(loans, (message.body.value as Reclaimed).inos.length);
    }
    return onDeliver?.(message);
  };
  for (let i = 0; i < 3 * FILES_HELD_MAX; i++) {
    const ino = await scene.make(mkfile(ROOT_INO, `${i}`));
    await scene.make(write(ino, [inline(0, 'new')]));
    assert.equal((await timers.resolve(reader.lookup(ROOT_INO, bytes(`${i}`))))?.size, 3);
  }
  assert.ok(scene.reclaims() < 10, `${scene.reclaims()} reclaims`);
  assert.ok(loans > 0 && loans < 2 * FILES_HELD_MAX, `${loans} loans`);
});

test('a slow writer that becomes fast is soon ahead again', async () => {
  const { scene, directory } = await slowWriter(1);
  for (let i = 0; i < 20; i++) await scene.make(mkfile(directory, `burst${i}`));
  await scene.makeAhead(directory, 'g');
});

test('a slow writer stays ahead beside a reader that looks twice a second', async () => {
  const { scene, directory } = await slowWriter(25);
  await scene.makeAhead(directory, 'g');
});

test('a writer of many files of a lent directory reclaims it, and waits for no commit', async () => {
  const scene = await LendingScene.start();
  const files: Ino[] = [];
  for (let i = 0; i < 10; i++) files.push(await scene.make(mkfile(ROOT_INO, `f${i}`)));
  await scene.list(ROOT_INO);
  const { changesAhead } = scene.writer.stats();
  for (const file of [...files, ...files]) await scene.make(write(file, [inline(0, 'x')]));
  assert.deepEqual([scene.reclaims(), scene.writer.stats().changesAhead - changesAhead], [1, 20]);
});
