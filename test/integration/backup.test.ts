import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { EVERY_KIND_OF_FILE, rsyncDifferences, SECRET } from '../support/mount/sample-tree.ts';
import { RealStore } from '../support/objects/real-store.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { fails, succeeds } from '../support/processes/run-ringfs.ts';
import { environment, RINGFS_MAIN, shAsync, TestCluster, until } from '../support/processes/test-cluster.ts';
import { ReleaseData } from '../support/releases/fixtures.ts';

useCommandThread();

describe('backups of a cluster', () => {
  let store: RealStore;
  let cluster: TestCluster;
  const local = (name: string): string => path.join(store.root, name);
  const backup = (...args: string[]): string[] => ['backup', ...args, '--data', cluster.data];
  const json = async (...args: string[]) => JSON.parse(await succeeds(...backup(...args, '--json')));

  before(async () => {
    [store, cluster] = await Promise.all([RealStore.start(), TestCluster.startSingle()]);
    await shAsync(`mkdir ${local('original')} && cd ${local('original')} && set -e; ${EVERY_KIND_OF_FILE}`);
    await shAsync(`rsync -aHAXS ${local('original')}/ ${cluster.mount}/`);
  });
  after(async () => {
    await cluster.remove();
    await store.close();
  });

  it('in a bucket bring everything back after all servers and disks are gone', async () => {
    const bucket = ['s3://bucket/backups', '--endpoint', store.endpoint];
    await fails(
      /it is not empty, and has no backups/,
      ...backup('create', 's3://bucket/ready', ...bucket.slice(1)),
    );
    assert.ok((await json('create', ...bucket)).sentBytes > 9e6);
    for (const top of [local('original'), cluster.mount]) {
      await shAsync(`cd ${top}/project/src && echo new > 1.c && touch -d 2020-01-01 1.c`);
    }
    const names = await store.names('backups');
    assert.equal((await json('create', ...bucket, '--keep', '1', '--dry-run')).removed.length, 1);
    assert.deepEqual(await store.names('backups'), names);
    assert.ok((await json('create', ...bucket, '--keep', '1')).sentBytes < 500_000);
    await cluster.remove();
    assert.match(await succeeds('backup', 'verify', ...bucket), /of 1 backup, in .*: no damage/);
    cluster = await TestCluster.startSingle();
    assert.match(await succeeds(...backup('restore', ...bucket, '--dry-run')), /^would restore \/ from/);
    assert.deepEqual(readdirSync(cluster.mount), []);
    await succeeds(...backup('restore', ...bucket));
    assert.equal(await rsyncDifferences(local('original'), cluster.mount), '');
    await succeeds('fsck', '--data', cluster.data);
    await fails(/\/ is not empty/, ...backup('restore', ...bucket));
    await fails(/the backups of another cluster/, ...backup('create', ...bucket));
  });

  it('in a directory follow a schedule, and bring one path back', async (t) => {
    await fails(/that its disk is mounted/, ...backup('create', local('disk'), '--existing'));
    const args = backup('create', local('disk'), '--path', '/project', '--every', '1', '--keep', '2');
    const child = spawn(process.execPath, [RINGFS_MAIN, ...args], { env: environment() });
    t.after(() => child.kill('SIGKILL'));
    let output = '';
    child.stdout.on('data', (text) => {
      output += text;
    });
    await until('an old backup is deleted', () => output.includes('deleted 1 backup; 2 left'));
    child.kill('SIGKILL');
    await once(child, 'close');
    assert.match(await succeeds('status', '--data', cluster.data), /the last backup of \/project is as of 2/);
    await succeeds('backup', 'prune', local('disk'), '--keep', '1');
    assert.match(await succeeds('backup', 'list', local('disk')), /\/project +│ 67 /);
    await fails(
      /of \/project does not have \/shared/,
      ...backup('restore', local('disk'), '--path', '/shared'),
    );
    await succeeds(...backup('restore', local('disk'), '--path', '/project/src', '--to', '/again'));
    assert.equal(await rsyncDifferences(local('original/project/src'), cluster.path('again')), '');
    rmSync(
      local(
        `disk/data/${readdirSync(local('disk/data')).find((name) => readdirSync(local(`disk/data/${name}`)).length > 0)}`,
      ),
      { recursive: true },
    );
    await fails(/missing or damaged/, 'backup', 'verify', local('disk'), '--fast');
  });

  it('of several directories are listed together, and a deleted one is reported', async () => {
    const place = local('several');
    await shAsync(`cd ${cluster.mount} && mkdir one two && touch one/a 'two/b\nc'`);
    const { name } = await json('create', place, '--path', '/one');
    await json('create', place, '--path', '/two');
    const two = await succeeds('ls', '-R', '/two', '--data', cluster.data);
    assert.equal(await succeeds('backup', 'ls', place), `/one/a\n${two}`);
    assert.equal(await succeeds('backup', 'ls', place, '/one/a'), '/one/a\n');
    await fails(/no backup has all of \/three/, 'backup', 'ls', place, '/three');
    await fails(/several directories/, ...backup('restore', place));
    await shAsync(`rm ${place}/backups/${name}*`);
    await fails(new RegExp(`1 backup is missing: ${name}`), 'backup', 'verify', place);
    assert.match(await succeeds('backup', 'repair', place), /gave up the missing backup/);
    await succeeds('backup', 'verify', place);
  });

  it('of the whole tree are not replaced by those of a subtree-restricted client', async () => {
    const [place, key] = [local('keys'), local('bob.key')];
    const added = await succeeds('client', 'add', 'bob', '--root', '--path', '/one', '--data', cluster.data);
    writeFileSync(key, added, { mode: 0o600 });
    await json('create', place);
    const asBob = ['create', place, '--keep', '1', '--key', key];
    await fails(/the last backup of \/ was for the whole tree/, ...backup(...asBob));
    assert.deepEqual((await json(...asBob, '--adopt')).removed, []);
    assert.equal((await json(...asBob)).removed.length, 1);
  });

  it('refuse a place whose disk of the last time is not mounted', async () => {
    const [usb, args] = [local('usb'), backup('create', local('usb/ringfs'), '--path', '/one')];
    const create = [process.execPath, RINGFS_MAIN, ...args].join(' ');
    await shAsync(`mkdir ${usb} && unshare -rm sh -ec 'mount -t tmpfs usb ${usb}; ${create}'`);
    await fails(/went to a disk at .*usb, which is not mounted/, ...args);
    assert.deepEqual(readdirSync(usb), []);
    await succeeds(...args, '--force');
    await succeeds(...args);
  });

  for (const release of ['a24003d2', '1140d1bb', '9e3f7e73'] as const) {
    it(`of commit ${release} are read, repaired and pruned`, async (t) => {
      const old = new ReleaseData(release, 'backups');
      t.after(() => old.remove());
      const [{ name }] = await json('list', old.path('plain'));
      for (const [tree, ...choice] of [['first', '--backup', name], ['second']]) {
        await succeeds(...backup('restore', old.path('plain'), '--to', `/${release}-${tree}`, ...choice));
        await shAsync(
          `diff -r --no-dereference ${old.path(`${tree}/src`)} ${cluster.path(`${release}-${tree}`)}`,
        );
      }
      for (const place of [
        [old.path('plain')],
        [old.path('encrypted'), '--key', old.path('encrypted.key')],
      ]) {
        assert.match(await succeeds('backup', 'verify', ...place), /of 2 backups, in .*: no damage/);
        rmSync(`${place[0]}/index`, { recursive: true });
        await fails(/ringfs backup repair/, 'backup', 'verify', ...place);
        await succeeds('backup', 'repair', ...place);
        assert.match(await succeeds('backup', 'prune', ...place, '--keep', '1'), /deleted 1 backup; 1 left/);
        assert.deepEqual(
          (await succeeds('backup', 'ls', '-R', ...place)).trim().split('\n'),
          ['added', 'empty', 'kept', 'kept/large', 'link', 'small'].map((each) => `/src/${each}`),
        );
      }
    });
  }

  it('of an encrypted cluster show neither names nor content, and need its key', async (t) => {
    const encrypted = await TestCluster.startSingle('--encrypt');
    t.after(() => encrypted.remove());
    const on = [local('secret'), '--data', encrypted.data];
    await shAsync(`rsync -aHAXS ${local('original')}/ ${encrypted.mount}/`);
    await succeeds('backup', 'create', ...on);
    assert.equal(await shAsync(`grep -rl ${SECRET} ${local('secret')} || true`), '');
    await fails(/encrypted, and their key is missing/, ...backup('verify', local('secret')));
    await fails(/encrypted, and the cluster is not/, ...backup('restore', local('secret'), '--to', '/x'));
    await succeeds('backup', 'restore', ...on, '--to', '/again');
    assert.equal(await rsyncDifferences(local('original'), encrypted.path('again')), '');
  });
});
