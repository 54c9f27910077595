import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import type { MetaClient } from '../../../../src/client/meta/meta-client.ts';
import { listAll } from '../../../../src/client/vfs/listing.ts';
import { listKeys } from '../../../../src/protocols/s3/listing/list-keys.ts';
import { MetaCluster } from '../../../support/meta/meta-cluster.ts';
import { bytes, mkdir, mkfile, text } from '../../../support/namespace/namespace-ops.ts';

/** The directory `d`, in which a mount works ahead, and a client of another process. */
async function prepared(): Promise<{ readonly cluster: MetaCluster; readonly gateway: MetaClient }> {
  const cluster = new MetaCluster();
  const { timers } = cluster;
  const mount = await cluster.leased('mount', { worksAhead: true });
  // If the mount had the parent too, it would lend both.
  const maker = await cluster.leased('maker');
  const directory = (await timers.resolve(maker.commit([mkdir(ROOT_INO, 'd')]))).results[0]?.ino as Ino;
  await timers.resolve(mount.commit([mkfile(directory, 'f')]));
  await timers.until(() => mount.mayKeepNames(directory), 1000, 'a delegation');
  const gateway = await cluster.leased('gateway');
  const { entries } = await timers.resolve(gateway.readdir(ROOT_INO, bytes(''), 10, true));
  assert.deepEqual(
    entries.map(({ attr }) => attr),
    [undefined],
    'a page leaves the delegation alone',
  );
  return { cluster, gateway };
}

test('a listing has the directories in which another client works ahead', async () => {
  const { cluster, gateway } = await prepared();
  const listed = await cluster.timers.resolve(listAll(gateway, ROOT_INO, { limit: 10 }).next());
  assert.deepEqual(
    (listed.value ?? []).map(({ name }) => text(name)),
    ['d'],
  );
});

test('a listing of S3 has the objects in them', async () => {
  const { cluster, gateway } = await prepared();
  const query = { prefix: bytes(''), delimiter: bytes(''), from: bytes(''), itemsMax: 10 };
  const root = await cluster.timers.resolve(gateway.getattr(ROOT_INO));
  const { items } = await cluster.timers.resolve(listKeys(gateway, root, query));
  assert.deepEqual(
    items.map(({ key }) => text(key)),
    ['d/f'],
  );
});
