import assert from 'node:assert/strict';
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { connect } from '../../src/library/index.ts';
import { ringfs, TestCluster, until } from '../support/processes/test-cluster.ts';

/** Files of the servers in which `text` occurs. */
function filesWith(directory: string, text: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => path.join(directory, name))
    .filter((file) => statSync(file).isFile() && readFileSync(file).includes(text));
}

describe('a cluster with --encrypt', () => {
  const SECRET = 'a-secret-that-is-in-every-file';
  const line = `${SECRET}\n`;
  let cluster: TestCluster;
  let folder = '';
  before(async () => {
    cluster = await TestCluster.start('--encrypt');
    folder = mkdtempSync(path.join(tmpdir(), 'ringfs-encryption-'));
  });
  after(async () => {
    await cluster.remove();
    rmSync(folder, { recursive: true });
  });

  it('has no content on the disks of its servers that can be read without the key', async () => {
    const sizes = [1, 32, 63, 64, 5_000, 40_000, 65_537, 5_000_000];
    const contentOf = (size: number): string => line.repeat(Math.ceil(size / line.length)).slice(0, size);
    mkdirSync(cluster.path('name-that-can-be-seen'));
    for (const size of sizes) writeFileSync(cluster.path(`${size}`), contentOf(size), { flush: true });
    // These share packs.
    const inTree = Array.from({ length: 50 }, (_, i) => `name-that-can-be-seen/${i}`);
    for (const [i, name] of inTree.entries()) writeFileSync(cluster.path(name), contentOf(3_000 + i));
    for (let i = 0; i < 20; i++) appendFileSync(cluster.path('log'), line, { flush: true });
    const file = openSync(cluster.path('5000000'), 'r+');
    writeSync(file, 'X', 3_000_000);
    copyFileSync(cluster.path('65537'), cluster.path('copy'));

    const files = await connect({
      servers: cluster.addresses,
      keyFile: path.join(cluster.data, 'keys/cluster.key'),
    });
    for (const size of sizes.slice(0, -1)) assert.equal(await files.readText(`/${size}`), contentOf(size));
    for (const [i, name] of inTree.entries()) {
      assert.equal(await files.readText(`/${name}`), contentOf(3_000 + i));
    }
    await Promise.all(inTree.map((name) => files.write(`/${name}.new`, contentOf(40_000))));
    assert.equal(await files.readText('/copy'), contentOf(65_537));
    assert.equal(await files.readText('/log'), line.repeat(20));
    await files.close();

    const servers = readdirSync(cluster.data).filter((name) => name !== 'keys');
    const found = servers.flatMap((name) => {
      const at = path.join(cluster.data, name);
      return statSync(at).isDirectory() ? filesWith(at, SECRET) : [];
    });
    assert.deepEqual(found, []);
    // The search finds what is there.
    assert.notDeepEqual(
      servers.flatMap((name) => {
        const at = path.join(cluster.data, name);
        return statSync(at).isDirectory() ? filesWith(at, 'name-that-can-be-seen') : [];
      }),
      [],
    );
    // A write ends with two of three copies. In a young ring, the last one may come with a repair.
    await until('every block has three copies', () => ringfs('fsck', '--data', cluster.data).status === 0);
  });

  it('keeps its content key when the key of the cluster is replaced, says so, and keeps it from servers', () => {
    const file = path.join(cluster.data, 'keys/cluster.key');
    const [old, content] = readFileSync(file, 'utf8').split('\n');
    const { stdout, stderr } = ringfs('key', 'rotate', file);
    const rotated = stdout.split('\n');
    assert.match(String(content), /^rfsc1\./);
    assert.deepEqual(rotated.slice(1), [old, content, '']);
    assert.match(stderr, /has the content key.*\n.*ringfs key for-servers/);
    const next = path.join(folder, 'new.key');
    writeFileSync(next, stdout, { mode: 0o600 });
    assert.equal(ringfs('key', 'for-servers', next).stdout, `${rotated[0]}\n${old}\n`);
  });

  it('gives clients the content key, and refuses those that have none', async () => {
    writeFileSync(cluster.path('shared'), line, { flush: true });
    const { stdout, status, stderr } = ringfs('client', 'add', 'alice', '--root', '--data', cluster.data);
    assert.equal(status, 0, stderr);
    const keyFile = path.join(folder, 'alice.key');
    writeFileSync(keyFile, stdout, { mode: 0o600 });
    const files = await connect({ servers: cluster.addresses, keyFile });
    assert.equal(await files.readText('/shared'), line);
    await files.close();
    writeFileSync(keyFile, stdout.replace(/^rfsc1.*\n/m, ''));
    await assert.rejects(connect({ servers: cluster.addresses, keyFile }), /encrypted.*has no content key/);
    const refused = ringfs('ls', '--servers', cluster.addresses.join(','), '--key', keyFile);
    assert.match(refused.stderr, /encrypted.*has no content key/);
  });
});
