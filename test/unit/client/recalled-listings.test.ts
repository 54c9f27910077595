import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { EDITS_PER_DIRECTORY_MAX } from '../../../src/server/meta/leader/entry-history.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, mkdir, mkfile, rename, text, unlink } from '../../support/namespace/namespace-ops.ts';

const FILES = Array.from({ length: 100 }, (_, i) => `f${100 + i}`);

/** A directory with FILES. The reader has listed it and the root. */
async function scene() {
  const cluster = new MetaCluster();
  const { timers } = cluster;
  const [writer, reader] = [await cluster.leased('writer'), await cluster.leased('reader')];
  const commit = (ops: Op[], client: MetaClient = writer) => timers.resolve(client.commit(ops));
  const dir = (await commit([mkdir(ROOT_INO, 'd')])).results[0]!.ino as Ino;
  await commit(FILES.map((name) => mkfile(dir, name)));
  const names = async (): Promise<string[]> =>
    (await timers.resolve(reader.readdir(dir, bytes(''), 1000, false))).entries.map(({ name }) => text(name));
  const has = async (name: string, parent: Ino = dir): Promise<boolean> =>
    (await timers.resolve(reader.lookup(parent, bytes(name)))) !== undefined;
  await timers.resolve(reader.readdir(ROOT_INO, bytes(''), 1000, true));
  await timers.resolve(reader.readdir(dir, bytes(''), 1000, true));
  const counters = ['lookup', 'getAttr', 'readDir'].map((request) => cluster.count(request));
  const requests = (): number => counters.reduce((sum, count) => sum + count(), 0);
  return { cluster, reader, dir, commit, names, has, requests, listings: counters[2]! };
}

describe('a listing that a change of another client has recalled', () => {
  it('is complete again after one lookup', async () => {
    const { dir, commit, names, has, requests } = await scene();
    await commit([unlink(dir, 'f100')]);
    await commit([rename(dir, 'f101', dir, 'moved')]);
    assert.deepEqual([await has('f100'), await has('f101'), await has('f102')], [false, false, true]);
    assert.equal(await has('never'), false);
    assert.deepEqual(await names(), [...FILES.slice(2), 'moved']);
    assert.equal(requests(), 1);
  });

  it('is complete again after the walk of a path to it', async () => {
    const { dir, commit, has, requests } = await scene();
    await commit([unlink(dir, 'f100')]);
    assert.deepEqual([await has('d', ROOT_INO), await has('f100'), await has('f101')], [true, false, true]);
    assert.equal(requests(), 1);
  });

  it('gets the changes that the client itself has made meanwhile', async () => {
    const { reader, dir, commit, names, listings } = await scene();
    await commit([mkfile(dir, 'g')]);
    await commit([mkfile(dir, 'h'), unlink(dir, 'g')], reader);
    assert.deepEqual(await names(), [...FILES, 'h']);
    assert.equal(listings(), 0);
  });

  it('is read again after more edits than the leader keeps', async () => {
    const { dir, commit, names, listings } = await scene();
    await commit([mkfile(dir, 'g')]);
    const thereAndBack = [rename(dir, 'f100', dir, 'x'), rename(dir, 'x', dir, 'f100')];
    const ops = Array.from({ length: 64 }, () => thereAndBack).flat();
    for (let edits = 0; edits < EDITS_PER_DIRECTORY_MAX; edits += 2 * ops.length) await commit(ops);
    assert.deepEqual(await names(), [...FILES, 'g']);
    assert.equal(listings(), 1);
  });

  it('is read again from a new leader', async () => {
    const { cluster, dir, commit, names, listings } = await scene();
    await commit([mkfile(dir, 'g')]);
    cluster.elect(1);
    await commit([mkfile(dir, 'h')]);
    assert.deepEqual(await names(), [...FILES, 'g', 'h']);
    assert.equal(listings(), 1);
  });
});
