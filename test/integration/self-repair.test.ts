import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { TABLE } from '../../src/core/namespace/keys.ts';
import { openMetaStorage } from '../../src/io/rocksdb/meta-storage.ts';
import { flipByte } from '../support/disk/flip-byte.ts';
import { ServerGroup, type ServerHandle } from '../support/processes/server-group.ts';
import { ringfs, until } from '../support/processes/test-cluster.ts';

describe('a server with damaged or lost metadata', () => {
  let group: ServerGroup;
  let first: ServerHandle;
  const content = randomBytes(100_000).toString('hex');
  const run = (...args: string[]) => ringfs(...args, '--servers', group.addresses());
  const meta = (id: string, ...names: string[]): string => path.join(group.data(id), 'meta', ...names);
  const logs = (server: ServerHandle, line: RegExp) =>
    until(String(line), () => {
      assert.ok(server.running, server.stderr);
      return line.test(server.stderr);
    });
  const isRepaired = (server: ServerHandle) =>
    logs(server, /has fetched the metadata from the leader, and is repaired/);

  async function servesAsLeader(id: string): Promise<void> {
    await until(`${id} leads`, () => run('cluster', 'transfer', id).status === 0);
    assert.equal(run('cat', '/file').stdout, content);
  }

  async function loseRow(id: string): Promise<void> {
    const storage = await openMetaStorage(meta(id));
    const state = await storage.openState((await storage.current())!);
    for await (const [key] of state.scan({
      gte: Uint8Array.of(TABLE.inode),
      lt: Uint8Array.of(0xff),
      limit: 1,
    })) {
      await state.write([{ type: 'del', key }], { sync: true });
    }
    await state.close();
  }

  before(async () => {
    group = await ServerGroup.make(3);
    first = group.founders.map((id) => group.start(id))[0]!;
    await group.healthy();
    writeFileSync(path.join(group.root, 'file'), content);
    assert.equal(run('put', path.join(group.root, 'file'), '/file').status, 0);
    // A put needs only two of the three copies.
    await until('all servers have the block', () => run('fsck').status === 0);
  });
  after(() => group.close());

  it('sets rows aside that lack one, fetches them, and keeps its blocks', async () => {
    await group.kill('s3');
    await loseRow('s3');
    await flipByte(path.join(group.data('s3'), 'ringfs.json'), 40);
    const segments = readdirSync(path.join(group.data('s3'), 'block')).filter((name) =>
      name.startsWith('seg-'),
    );
    const server = group.start('s3');
    await isRepaired(server);
    assert.match(server.stderr, /ringfs\.json was damaged or missing, and is written again/);
    assert.ok(existsSync(meta('s3', 'damaged', 'rows-1')));
    for (const name of segments) assert.ok(existsSync(path.join(group.data('s3'), 'block', name)));
    const { health, detail } = (await group.status()).servers.find(({ id }) => id === 's3')!;
    assert.equal(health, 'degraded');
    assert.match(detail, /is damaged \(the rows at log index \d+ have the hash/);
    await servesAsLeader('s3');
    // The block node joins the ring by itself, before or after the repair of the metadata.
    await until('the ring is whole', async () =>
      (await group.status()).servers.every(({ ring }) => ring?.members === 3),
    );
    const { status, stdout } = run('fsck', '--json');
    const states = JSON.parse(stdout).metadataReplicas.map(({ state }: { state: string }) => state);
    assert.deepEqual([states, status], [['sound', 'sound', 'sound'], 0], stdout);
  });

  it('notices that its log and its segments are deleted while it runs', async () => {
    rmSync(meta('s1', 'wal'), { recursive: true });
    const blocks = path.join(group.data('s1'), 'block');
    const segments = () => readdirSync(blocks).filter((name) => name.startsWith('seg-'));
    for (const name of segments()) rmSync(path.join(blocks, name));
    await isRepaired(first);
    await logs(first, /seg-\d+\.dat has been deleted.*the block store was opened again/);
    await until(
      'repair has copied the blocks again',
      () => run('fsck').status === 0 && segments().length > 0,
    );
  });

  it('comes back from an empty disk only with --rejoin, and its old disk counts no more', async () => {
    const old = path.join(group.root, 'old');
    await group.kill('s2');
    renameSync(group.data('s2'), old);
    assert.equal(await group.start('s2').ended, 1);
    await isRepaired(group.start('s2', { flags: ['--rejoin'] }));
    await servesAsLeader('s2');
    await group.kill('s2');
    const server = group.start('s2', { data: old });
    await logs(server, /the cluster has since readmitted s2 with another store/);
    await isRepaired(server);
    await group.wipe('s2');
    await isRepaired(group.start('s2', { join: ['s1', 's3'], flags: ['--rejoin'] }));
  });

  it('changes nothing without a sound majority, and is repaired after the command that it names', async () => {
    for (const id of group.founders) await group.kill(id);
    const states = ['s1', 's2'].map((id) => meta(id, readFileSync(meta(id, 'CURRENT'), 'utf8').trim()));
    writeFileSync(meta('s1', 'CURRENT'), 'rows-7\n');
    rmSync(meta('s2', 'CURRENT'));
    const [s1, s2] = group.founders.map((id) => group.start(id)) as [ServerHandle, ServerHandle];
    for (const server of [s1, s2]) {
      await logs(server, /its data: stop s3, and run there: ringfs meta recover/);
    }
    assert.ok(states.every((folder) => existsSync(folder)));
    await group.kill('s3');
    assert.equal(ringfs('meta', 'recover', '--data', group.data('s3'), '--force-new-cluster').status, 0);
    group.start('s3');
    await logs(s1, /s1 is not a member; add it: ringfs cluster add s1=/);
    const added = run('cluster', 'add', `s1=${group.address('s1')}`);
    assert.equal(added.status, 0, added.stderr);
    await servesAsLeader('s1');
  });
});
