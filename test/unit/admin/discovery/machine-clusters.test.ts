import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import {
  defaultCluster,
  type MachineFiles,
  readMachineFiles,
} from '../../../../src/admin/discovery/machine-clusters.ts';
import { machineKeyFor } from '../../../../src/admin/discovery/machine-key.ts';

/** `ETC` in a text becomes the folder. */
function machine(files: Record<string, string>): MachineFiles {
  const directory = mkdtempSync(path.join(tmpdir(), 'etc-'));
  mkdirSync(path.join(directory, 'mount'));
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(path.join(directory, name), text.replaceAll('ETC', directory));
  }
  return readMachineFiles(directory, path.join(directory, 'fstab'));
}

const serversOf = (files: Record<string, string>): string | undefined =>
  defaultCluster(machine(files))?.servers.join();
const example = (name: string): string =>
  readFileSync(path.resolve(import.meta.dirname, `../../../../../packaging/etc/${name}.example`), 'utf8');

describe('the cluster of a machine', () => {
  it('is found in each of the example files', () => {
    for (const [name, file] of [
      ['server.yaml', 'server.yaml'],
      ['gateway.yaml', 'gateway.yaml'],
      ['mount.conf', 'mount/main.conf'],
    ] as const) {
      const { servers, keyFile } = defaultCluster(machine({ [file]: example(name) }))!;
      assert.equal(servers.join(), 'host1:7400,host2:7400,host3:7400', name);
      assert.match(keyFile!, /^\/etc\/ringfs\/\w+\.key$/, name);
    }
  });

  it('is found in the forms that people write', () => {
    for (const [file, text, servers] of [
      ['server.yaml', 'id: b\nlisten: 0.0.0.0:1\npeers: { a: a:1, b: b:1 }\nlater-setting: 1', 'b:1,a:1'],
      ['server.yaml', 'id: b\r\nLISTEN: "[::]:7"\r\njoin: [a:1]\r\n', '127.0.0.1:7,a:1'],
      ['mount/m.conf', '#SERVERS=x:1\nSERVERS=y:1\n SERVERS = "a:1,\\\nb:1:/my dir"\r\n', 'a:1,b:1'],
      ['fstab', '#x:1:/ /x ringfs rw\nnfs:/ /n nfs rw\n a:1,b:1:/d\t/m\\040n fuse.ringfs', 'a:1,b:1'],
    ] as const) {
      assert.equal(serversOf({ [file]: text }), servers, text);
    }
    assert.equal(serversOf({ 'mount/main.conf.example': 'SERVERS=a:1', 'cluster.key': '' }), undefined);
  });

  it('is that of its server, and is not guessed among mounts or beside a broken file', () => {
    const mounts = { 'mount/a.conf': 'SERVERS=a:1', 'mount/b.conf': 'SERVERS=b:1', 'mount/c.conf': '' };
    assert.equal(serversOf({ ...mounts, 'server.yaml': 'listen: s:1' }), 's:1');
    assert.throws(() => serversOf(mounts), /from .*c\.conf: it names no HOST:PORT/);
    assert.throws(() => serversOf({ ...mounts, 'mount/c.conf': 'SERVERS=a:1' }), /several clusters/);
    assert.throws(() => serversOf({ 'server.yaml': 'a: [', 'mount/a.conf': 'SERVERS=a:1' }), /server\.yaml/);
  });
});

describe('the key of a machine', () => {
  /** `answer`: whether the servers take the key when they are asked. Undefined: they are silent. */
  async function keyOf(files: Record<string, string>, address: string, answer?: boolean): Promise<string> {
    const file = await machineKeyFor([address], machine(files), () => Promise.resolve(answer));
    return path.basename(file ?? 'none');
  }
  const server = { 'server.yaml': 'listen: a:1\nkey: ETC/cluster.key', 'cluster.key': '' };
  const mountOf = (name: string, servers: string): Record<string, string> => ({
    [`mount/${name}.conf`]: `SERVERS=${servers}\nOPTIONS=hard,key=ETC/${name}.key`,
    [`${name}.key`]: '',
  });

  it('is the one that a file names for the servers', async () => {
    const files = { ...server, ...mountOf('alice', 'a:1'), ...mountOf('other', 'b:1') };
    assert.equal(await keyOf(files, 'A:1', false), 'cluster.key');
    assert.equal(await keyOf(files, 'b:1', true), 'other.key');
  });

  it('is not that of one of several people', async () => {
    assert.equal(await keyOf({ ...mountOf('alice', 'a:1'), ...mountOf('bob', 'a:1') }, 'a:1', true), 'none');
  });

  it('goes to other servers only if it is theirs', async () => {
    assert.equal(await keyOf(server, 'b:1', true), 'cluster.key');
    assert.equal(await keyOf(server, 'b:1', false), 'none');
    assert.equal(await keyOf({ fstab: 'a:1:/ /m ringfs rw', 'cluster.key': '' }, 'a:1', false), 'none');
  });

  it('goes to silent servers, unless they are an experiment or have no keys', async () => {
    assert.equal(await keyOf({ 'client.key': '' }, 'a:1'), 'client.key');
    assert.equal(
      await keyOf({ fstab: 'localhost:1 /m ringfs', 'client.key': '' }, 'localhost:1'),
      'client.key',
    );
    assert.equal(await keyOf(server, '127.0.0.1:9'), 'none');
    assert.equal(await keyOf({ ...server, 'server.yaml': 'listen: a:1' }, 'a:1'), 'none');
  });
});
