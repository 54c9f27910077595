import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  chownSync,
  closeSync,
  fsyncSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { createClient } from '@redis/client';
import { defined } from '../../src/base/assert.ts';
import { metaConnector } from '../../src/io/grpc/connectors.ts';
import { connect } from '../../src/library/index.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { removeFolder } from '../support/processes/remove-folder.ts';
import { environment, RINGFS_MAIN, ringfs, TestCluster, until } from '../support/processes/test-cluster.ts';

const withCode = (code: string) => (error: unknown) => (error as NodeJS.ErrnoException).code === code;

describe('a cluster with keys', () => {
  let cluster: TestCluster;
  let root = '';
  const mounts: string[] = [];
  before(async () => {
    cluster = await TestCluster.start();
    root = mkdtempSync(path.join(tmpdir(), 'ringfs-security-'));
  });
  after(async () => {
    for (const mount of mounts) ringfs('umount', '-l', mount);
    await cluster.remove();
    // A mount that was unmounted lazily may still write its log.
    removeFolder(root);
  });

  /** Returns the file of the new key. */
  function addClient(name: string, ...rights: string[]): string {
    const added = ringfs('client', 'add', name, ...rights, '--data', cluster.data);
    assert.equal(added.status, 0, added.stderr);
    const key = path.join(root, `${name}.key`);
    writeFileSync(key, added.stdout, { mode: 0o600 });
    return key;
  }

  /** Mounts with a new key. Returns the directory. */
  function mountAs(name: string, ...rights: string[]): string {
    const key = addClient(name, ...rights);
    const directory = mkdtempSync(path.join(root, name));
    const options = `nosharecache,key=${key},timeout=5,log=${root}/${name}.log`;
    const mounted = ringfs('mount', cluster.addresses.join(','), directory, '-o', options);
    assert.equal(mounted.status, 0, mounted.stderr);
    mounts.push(directory);
    return directory;
  }

  it('lets nobody in without one', async () => {
    const address = defined(cluster.addresses[0], 'a server');
    await assert.rejects(metaConnector().connect(address), /the server expects a key/);
  });

  it('keeps a client with --read-only from changing files', () => {
    writeFileSync(cluster.path('seen'), 'text');
    const mount = mountAs('reader', '--root', '--read-only');
    assert.equal(readFileSync(path.join(mount, 'seen'), 'utf8'), 'text');
    assert.throws(() => writeFileSync(path.join(mount, 'new'), ''), withCode('EROFS'));
  });

  it('gives the files of a client with --squash to that user', () => {
    mkdirSync(cluster.path('hers'));
    chownSync(cluster.path('hers'), 1234, 1235);
    const mount = mountAs('squashed', '--squash', '1234:1235');
    assert.throws(() => writeFileSync(path.join(mount, 'mine'), 'text'), withCode('EACCES'));
    writeFileSync(path.join(mount, 'hers/mine'), 'text');
    const { uid, gid } = statSync(cluster.path('hers/mine'));
    assert.deepEqual([uid, gid], [1234, 1235]);
    assert.throws(() => chownSync(path.join(mount, 'hers/mine'), 0, 0), withCode('EPERM'));
  });

  it('shows a client with --path only that directory', async () => {
    mkdirSync(cluster.path('projects'));
    writeFileSync(cluster.path('secret'), 'text');
    const mount = mountAs('pathed', '--root', '--path', '/projects');
    const at = (name: string): string => path.join(mount, name);
    assert.deepEqual(readdirSync(mount), []);
    mkdirSync(at('a'));
    mkdirSync(at('b'));
    writeFileSync(at('a/file'), 'text', { flush: true });
    linkSync(at('a/file'), at('b/other name'));
    renameSync(at('a/file'), at('file'));
    assert.equal(readFileSync(cluster.path('projects/b/other name'), 'utf8'), 'text');
    const open = openSync(at('file'), 'r+');
    rmSync(at('file'));
    rmSync(at('b/other name'));
    writeSync(open, 'deleted');
    fsyncSync(open);
    closeSync(open);
    writeFileSync(at('taken'), 'text', { flush: true });
    const files = await connect({ servers: cluster.addresses, keyFile: path.join(root, 'pathed.key') });
    assert.equal(Buffer.from(await files.readFile('/taken')).toString(), 'text');
    await assert.rejects(files.readFile('/projects/taken'), { code: 'ENOENT' });
    await files.close();
    renameSync(cluster.path('projects/b'), cluster.path('b'));
    assert.deepEqual(readdirSync(mount).sort(), ['a', 'taken']);
    renameSync(cluster.path('projects'), cluster.path('elsewhere'));
    writeFileSync(at('a/new'), 'text');
    assert.equal(readFileSync(cluster.path('elsewhere/a/new'), 'utf8'), 'text');
  });

  it('keeps uploads in parts and Redis keys of a gateway within the rights of its key', async () => {
    mkdirSync(cluster.path('served'));
    chownSync(cluster.path('served'), 1234, 1235);
    const key = addClient('gateway', '--path', '/served', '--squash', '1234:1235');
    const port = await freePorts(2);
    const [http, redis] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`];
    const server = ['server', '--id', 'g', '--roles', 'gateway', '--servers', cluster.addresses.join(',')];
    const args = [RINGFS_MAIN, ...server, '--key', key, '--http-listen', http, '--redis-listen', redis];
    const gateway = spawn(process.execPath, args, {
      stdio: ['ignore', 'pipe', 'ignore'],
      env: environment(),
    });
    try {
      await once(gateway.stdout, 'data');
      const put = async (target: string, body = ''): Promise<number> =>
        (await fetch(`http://${http}/v1/${target}`, { method: 'PUT', body })).status;
      const id = 'a'.repeat(32);
      assert.equal(await put(`uploads/${id}/0`, 'hello'), 204);
      assert.equal(await put(`files/joined?upload=${id}&size=5`), 201);
      const client = await createClient({ url: `redis://${redis}` }).connect();
      await client.set('key', 'hello').finally(() => client.close());
      for (const name of ['joined', '.redis/0/key']) {
        const file = cluster.path('served', name);
        assert.deepEqual([readFileSync(file, 'utf8'), statSync(file).uid], ['hello', 1234]);
      }
    } finally {
      gateway.kill('SIGTERM');
      await once(gateway, 'exit');
    }
  });

  it('stops a client that is revoked while it writes', async () => {
    const mount = mountAs('writer', '--root');
    const file = path.join(mount, 'log');
    appendFileSync(file, 'before');
    assert.equal(ringfs('client', 'revoke', 'writer', '--data', cluster.data).status, 0);
    await until('its writes fail', () => {
      try {
        appendFileSync(file, 'after', { flush: true });
        return undefined;
      } catch {
        return true;
      }
    });
    assert.throws(() => appendFileSync(file, 'later', { flush: true }));
    assert.match(readFileSync(cluster.path('log'), 'utf8'), /^before(after)*$/);
    assert.match(ringfs('client', 'list', '--data', cluster.data).stdout, /reader(.|\n)*squashed/);
  });
});
