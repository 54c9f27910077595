import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { CROSSING_MS } from '../../../src/server/meta/leader/coherence/policy/contention-groups.ts';
import { ROUND_MS } from '../../../src/server/meta/leader/coherence/policy/slice-length.ts';
import { scene } from '../../support/meta/busy-mounts.ts';
import { withoutRequests } from '../../support/meta/holder-mistakes.ts';
import type { ClientChoices } from '../../support/meta/meta-cluster.ts';
import { recordingSlices } from '../../support/meta/policies.ts';
import { bytes, mkdir, mkfile, rename, setAttr } from '../../support/namespace/namespace-ops.ts';

/** `todo` is a cache with so many folders. */
async function cache(mounts: number, size: number, choices?: ClientChoices) {
  const handed = new Set<number>();
  const base = await scene(mounts, undefined, recordingSlices(handed), choices);
  const { timers, plain, todo, repeat, all } = base;
  const made = plain.commit(Array.from({ length: size }, (_, i) => mkdir(todo, `${i}`)));
  const folders = (await timers.resolve(made)).results.map(({ ino }) => ino as Ino);
  await timers.advance(CROSSING_MS + 1);
  const random = seededRandom(1);
  let files = 0;
  const add = async (client: MetaClient, at = random.below(size)) => {
    const [folder, name] = [folders[at]!, `f${files++}`];
    assert.equal((await client.lookup(todo, bytes(`${at}`)))?.ino, folder);
    assert.equal(await client.lookup(folder, bytes(`${name}~`)), undefined);
    await client.commit([mkfile(folder, `${name}~`)]);
    assert.equal(await client.lookup(folder, bytes(name)), undefined);
    await client.commit([rename(folder, `${name}~`, folder, name)]);
  };
  const filling = (count: number, clients = base.clients) => clients.map((c) => repeat(count, () => add(c)));
  const assertWhole = async () => {
    const attrs = await all(folders.map((folder) => plain.getattr(folder)));
    assert.equal(
      attrs.reduce((sum, attr) => sum + attr.size, 0),
      files,
    );
  };
  return { ...base, handed, folders, add, filling, assertWhole };
}

describe('busy mounts in the folders of one cache', () => {
  for (const [mounts, size] of [
    [2, 16],
    [4, 16],
    [2, 256],
  ] as const) {
    it(`take turns in all folders together: ${mounts} mounts, ${size} folders`, async () => {
      const { cluster, filling, all, assertWhole } = await cache(mounts, size);
      await all(filling(100));
      const [commits, listings] = [cluster.count('commit'), cluster.count('readDir')];
      const waits = await all(filling(200));
      assert.ok(commits() < 40 * mounts, `${commits()} commits for ${400 * mounts} changes`);
      assert.ok(listings() < 0.75 * mounts * size, `${listings()} listings`);
      assert.ok(Math.max(...waits) < 4 * ROUND_MS, `waits of ${waits} ms`);
      await assertWhole();
    });
  }

  it('let a further mount join', async () => {
    const { clients, filling, all, assertWhole } = await cache(3, 16);
    await all(filling(100, clients.slice(1)));
    await all([...filling(400, clients.slice(1)), ...filling(200, clients.slice(0, 1))]);
    const { changesAhead } = clients[0]!.stats();
    assert.ok(changesAhead > 300, `${changesAhead} of 400 changes`);
    await assertWhole();
  });

  it('let a client without turns in, and go on', async () => {
    const { cluster, plain, add, filling, repeat, all, assertWhole } = await cache(2, 16);
    await all(filling(100));
    const commits = cluster.count('commit');
    const [waitMs] = await all([repeat(4, () => add(plain), 200), ...filling(400)]);
    assert.ok(waitMs! < 4 * ROUND_MS, `a wait of ${waitMs} ms`);
    assert.ok(commits() < 400, `${commits()} commits for 1,600 changes`);
    await assertWhole();
  });

  it('work side by side with an fsync for each change, and read few folders ahead', async () => {
    const { cluster, clients, folders, filling, repeat, all, recalls } = await cache(2, 16);
    await all(filling(100));
    let n = 0;
    const synced = async (client: MetaClient) => {
      const folder = folders[seededRandom(++n).below(16)]!;
      const name = `s${n}`;
      await client.lookup(folder, bytes(name));
      await client.commit([mkfile(folder, name)]);
      await client.durable();
    };
    await all(clients.map((c) => repeat(1400, () => synced(c))));
    const [before, listings] = [recalls(), cluster.count('readDir')];
    await all(clients.map((c) => repeat(400, () => synced(c))));
    assert.ok(recalls() - before < 50, `${recalls() - before} recalls`);
    assert.ok(listings() < 25, `${listings()} listings`);
  });

  it('keep their own folders once they stop crossing', async () => {
    const { clients, add, filling, repeat, all, recalls } = await cache(2, 16);
    await all(filling(100));
    const apart = (steps: number) => all(clients.map((c, m) => repeat(steps, () => add(c, m), 3)));
    await apart(CROSSING_MS / 3);
    const before = recalls();
    await apart(100);
    assert.equal(recalls(), before);
  });

  it('leave the folders to a third mount that it holds or covers', async () => {
    // A run of changes would take the folders of an idle mount.
    const parts = withoutRequests('tree');
    const { timers, clients, todo, filling, all, handed } = await cache(3, 16, { parts });
    const [third, ...busy] = clients as [MetaClient, ...MetaClient[]];
    const own: Ino[] = [];
    for (const name of ['held', 'covered']) {
      await timers.resolve(third.lookup(todo, bytes(name)));
      own.push((await timers.resolve(third.commit([mkdir(todo, name)]))).results[0]!.ino as Ino);
      await timers.advance(300);
    }
    await all(filling(100, busy));
    assert.equal(handed.size, 16);
    for (const ino of own) assert.ok(third.mayKeepNames(ino) && !handed.has(ino));
  });
});

it('a listing of the parent brings back the recalled listings of unchanged folders', async () => {
  const { cluster, timers, plain, clients, todo, folders, all } = await cache(1, 8);
  const client = clients[0]!;
  const list = (ino: Ino) => client.readdir(ino, bytes(''), 1024, true);
  await timers.resolve(plain.commit(folders.map((folder) => mkfile(folder, 'old'))));
  await all(folders.map(list));
  await timers.resolve(
    plain.commit([...folders.map((ino) => setAttr(ino, { uid: 7 })), mkfile(folders[0]!, 'new')]),
  );
  await timers.resolve(list(todo));
  const lookups = cluster.count('lookup');
  const found = await all(folders.map((folder) => client.lookup(folder, bytes('new'))));
  assert.deepEqual(
    found.map(Boolean),
    folders.map((_, at) => at === 0),
  );
  assert.equal(lookups(), 1);
});
