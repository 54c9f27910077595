import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { scene } from '../../support/meta/busy-mounts.ts';
import { bytes, mkdir, mkfile, rename, setAttr } from '../../support/namespace/namespace-ops.ts';

/** The leader forgets contention within this time. */
const SETTLE_MS = 10_000;

/** `todo` is a cache with so many folders. */
async function cache(mounts: number, size: number) {
  const base = await scene(mounts);
  const { timers, plain, todo, repeat } = base;
  const made = plain.commit(Array.from({ length: size }, (_, i) => mkdir(todo, `${i}`)));
  const folders = (await timers.resolve(made)).results.map(({ ino }) => ino as Ino);
  await timers.advance(SETTLE_MS);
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
  const filling = (count: number) => base.clients.map((c) => repeat(count, () => add(c)));
  return { ...base, folders, add, filling };
}

describe('busy mounts in the folders of one cache', () => {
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
    await apart(SETTLE_MS / 3);
    const before = recalls();
    await apart(100);
    assert.equal(recalls(), before);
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
