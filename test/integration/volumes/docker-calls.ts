import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { json } from 'node:stream/consumers';
import { it } from 'node:test';
import { fails, succeeds } from '../../support/processes/run-ringfs.ts';
import type { TestCluster } from '../../support/processes/test-cluster.ts';
import { DriverProcess } from '../../support/volumes/driver-process.ts';

interface Reply {
  readonly Err?: string;
  readonly Mountpoint: string;
  readonly Volumes: readonly { readonly Name: string }[];
}

export function dockerCalls(cluster: () => TestCluster): void {
  const socketPath = `${mkdtempSync(`${tmpdir()}/d-`)}/ringfs.sock`;
  const words = (directory: string): string[] => [
    'volume',
    'plugin',
    directory,
    '--root',
    '/docker',
    '--socket',
    socketPath,
  ];
  async function call(name: string, Name?: unknown, Opts: object | null = null): Promise<Reply> {
    const sent = request({ socketPath, method: 'POST', path: `/VolumeDriver.${name}` }).end(
      JSON.stringify({ Name, Opts }),
    );
    const reply = (await json((await once(sent, 'response'))[0])) as Reply;
    if (reply.Err !== undefined) throw new Error(reply.Err);
    return reply;
  }

  it('answer each call alike when it is repeated, and after a kill', async () => {
    await using plugin = await new DriverProcess(...words(cluster().mount)).start();
    assert.equal(statSync(socketPath).mode & 0o077, 0);
    await call('Create', 'old');
    const all = async (): Promise<Reply[]> => {
      const replies = [
        await call('Remove', 'old'),
        await call('Create', 'v', { size: '1M', uid: '7', mode: '750' }),
      ];
      for (const name of ['Create', 'Get', 'List', 'Path', 'Mount', 'Unmount', 'Capabilities']) {
        replies.push(await call(name, 'v'));
      }
      return replies;
    };
    const first = await all();
    assert.deepEqual(await all(), first);
    await plugin.killAndRestart();
    assert.deepEqual(await all(), first);
    await fails(/another process listens there/, ...words(cluster().mount));

    const { Mountpoint } = await call('Mount', 'v');
    assert.deepEqual([statSync(Mountpoint).uid, statSync(Mountpoint).mode], [7, 0o40750]);
    writeFileSync(`${Mountpoint}/file`, 'content');
    await call('Create', 'copy', { from: 'v' });
    await call('Remove', 'copy');
    await assert.rejects(call('Get', 'copy'), /there is no volume copy/);
    const place = ['--data', cluster().data, '--root', '/docker'];
    assert.match(await succeeds('volume', 'discard', 'copy', '--dry-run', ...place), /^would remove copy/);
    const { handle } = JSON.parse(await succeeds('volume', 'undelete', 'copy', '--json', ...place));
    assert.equal(readFileSync(`${(await call('Mount', 'copy')).Mountpoint}/file`, 'utf8'), 'content');
    await succeeds('volume', 'delete', handle, ...place);

    await assert.rejects(call('Create', 'v', { size: '2M', uid: '7', mode: '750' }), /another size/);
    await assert.rejects(call('Create', 'w', { sise: '1G' }), /'sise' is unknown; use only these: size/);
    await assert.rejects(call('Create', 'w', { size: '10' }), /add a unit/);
    await assert.rejects(call('Create', 5), /no request of Docker/);
    assert.deepEqual(
      (await call('List')).Volumes.map(({ Name }) => Name),
      ['v'],
    );

    // This machine's note gets the name of another machine, which then removes the volume too.
    const machines = `${dirname(Mountpoint)}/machines`;
    const [own] = readdirSync(machines);
    renameSync(`${machines}/${own}`, `${machines}/web2+0`);
    await call('Mount', 'v');
    await assert.rejects(call('Remove', 'v'), /also used by web2; .*ringfs volume delete v\+/);
    assert.equal(readFileSync(`${Mountpoint}/file`, 'utf8'), 'content');
    assert.deepEqual(readdirSync(machines), ['web2+0']);
    renameSync(`${machines}/web2+0`, `${machines}/${own}`);
    await call('Remove', 'v');
    await assert.rejects(call('Get', 'v'), /there is no volume v/);
  });

  it('are neither made on the local disk nor denied while the mount is missing', async () => {
    const local = mkdtempSync(`${tmpdir()}/local-`);
    await using _plugin = await new DriverProcess(...words(local)).start();
    for (const name of ['Create', 'Mount', 'Remove']) {
      await assert.rejects(call(name, 'v'), /no RingFS mount answers.*mount it/);
    }
    await assert.rejects(call('Get', 'v'), { code: 'ECONNRESET' });
    assert.deepEqual(readdirSync(local), []);
  });
}
