import assert from 'node:assert/strict';
import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { S3Store } from '../../src/io/objects/s3-store.ts';
import { ownKeyFile } from '../../src/io/os/own-clusters.ts';
import { EVERY_KIND_OF_FILE, rsyncDifferences, SECRET } from '../support/mount/sample-tree.ts';
import { RealStore } from '../support/objects/real-store.ts';
import { fails, succeeds } from '../support/processes/run-ringfs.ts';
import { shAsync, TestCluster, until } from '../support/processes/test-cluster.ts';

const PLACE = 's3://bucket/backups';

describe('an encrypted cluster of three servers, with a tier and backups in a real object store', () => {
  let store: RealStore;
  let objects: S3Store;
  let cluster: TestCluster;
  const local = (name: string): string => path.join(store.root, name);
  const ringfs = (...args: string[]): Promise<string> => succeeds(...args, '--data', cluster.data);
  const offline = (command: string): string[] => ['backup', command, PLACE, '--key', local('cluster.key')];
  const copyIn = (): Promise<string> =>
    shAsync(`rsync -aHAXS --fsync --delete ${local('original')}/ ${cluster.mount}/`);
  const isEqual = async (): Promise<void> =>
    assert.equal(await rsyncDifferences(local('original'), cluster.mount), '');

  before(async () => {
    store = await RealStore.start();
    objects = new S3Store(store.bucket(''));
    assert.notEqual(store.name, 'RingFS', 'install Garage or micromamba, or set RINGFS_TEST_WEED');
    process.env['AWS_ENDPOINT_URL'] = store.endpoint;
    cluster = await TestCluster.start('--encrypt');
    copyFileSync(ownKeyFile(cluster.data), local('cluster.key'));
    await shAsync(`mkdir ${local('original')} && cd ${local('original')} && set -e; ${EVERY_KIND_OF_FILE}`);
  });
  after(async () => {
    objects.close();
    await cluster?.remove();
    await store.close();
  });

  it('reads all files from the tier after every block disk is lost', async () => {
    await ringfs('tier', 'add', 'home', 's3://bucket/tier', '--write-through');
    await copyIn();
    await cluster.stop();
    for (const server of ['s1', 's2', 's3']) {
      rmSync(path.join(cluster.data, server, 'block'), { recursive: true });
    }
    await cluster.up();
    await isEqual();
  });

  it('frees the space of a pruned backup', async () => {
    await shAsync(`head -c 20000000 /dev/urandom > ${local('original/passing')}`);
    await copyIn();
    await ringfs('backup', 'create', PLACE);
    rmSync(local('original/passing'));
    await copyIn();
    await ringfs('backup', 'create', PLACE, '--existing');
    assert.match(await succeeds(...offline('prune'), '--keep', '1'), /deleted 1 backup; 1 left/);
    let bytes = 0;
    for await (const name of objects.list('backups/')) bytes += (await objects.get(name))!.length;
    assert.ok(bytes > 9e6 && bytes < 13e6, `${bytes} bytes`);
  });

  it('sends a deleted bundle again', async () => {
    await objects.delete([`backups/data/${(await store.names('backups/data'))[0]}`]);
    await ringfs('backup', 'create', PLACE, '--keep', '1');
    assert.match(await succeeds(...offline('verify')), /no damage/);
  });

  it('shows the store neither names nor content', async () => {
    for await (const name of objects.list('')) {
      assert.ok(!Buffer.from((await objects.get(name)) ?? []).includes(SECRET), name);
    }
  });

  it('comes back whole after the loss of all servers, the tier and the index', async () => {
    await cluster.stop();
    rmSync(cluster.data, { recursive: true });
    for (const prefix of ['tier', 'backups/index']) {
      await objects.delete((await store.names(prefix)).map((name) => `${prefix}/${name}`));
    }
    await fails(/ringfs backup repair/, ...offline('verify'));
    await succeeds(...offline('repair'));
    mkdirSync(path.dirname(ownKeyFile(cluster.data)), { recursive: true, mode: 0o700 });
    copyFileSync(local('cluster.key'), ownKeyFile(cluster.data));
    await cluster.up();
    await ringfs('backup', 'restore', PLACE);
    await isEqual();
    assert.match(await ringfs('backup', 'create', PLACE, '--adopt', '--keep', '1'), /spared 1 backup/);
  });

  it('moves the restored blocks to a new tier, and back', async () => {
    await ringfs('tier', 'add', 'cold', 's3://bucket/cold', '--after', '0');
    await until('the tier has the large file', async () => (await store.names('cold/forms')).length >= 3);
    await ringfs('tier', 'drain', 'cold');
    await ringfs('fsck');
  });
});
