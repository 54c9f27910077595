import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { addClientKey, admitClient } from '../../src/admin/clients/credentials.ts';
import { askForClients, askForLinks, askLeader, ClusterClient } from '../../src/admin/cluster-client.ts';
import { useAdministratorKeys } from '../../src/admin/discovery/keys.ts';
import { invite } from '../../src/admin/invitations/invite.ts';
import { readInvitation } from '../../src/admin/invitations/redeem.ts';
import { askForKeys, surveyServers } from '../../src/admin/keys/survey.ts';
import { newKey, newKeyFile } from '../../src/admin/new-keys.ts';
import { rowsAtLeader } from '../../src/admin/settings/setting-store.ts';
import { CONFIG_DIRECTORY_VARIABLE } from '../../src/io/os/config-directory.ts';
import { formatClientKey, issueClientKey, parseClientKey } from '../../src/io/tls/client-key.ts';
import { ClusterKey } from '../../src/io/tls/cluster-key.ts';
import { rekeyClient } from '../../src/setup/rekey.ts';
import { takesThread, useCommandThread } from '../support/processes/command-thread.ts';
import { fails, runRingfs, succeeds } from '../support/processes/run-ringfs.ts';
import { ServerGroup, type ServerHandle } from '../support/processes/server-group.ts';
import { until } from '../support/processes/test-cluster.ts';

useCommandThread();
// To save CPU time, these get no process of their own.
for (const words of ['key rotate', 'key status', 'key renew', 'client list', 'link list']) {
  takesThread(words.split(' '));
}

/** The cases are the life of one encrypted cluster, in order. Each server has a file of its own. */
describe('ringfs key rotate', () => {
  const first = newKeyFile(true);
  const [oldLine = '', contentLine] = first.split('\n');
  const [oldKey, nextLine] = [ClusterKey.parse(first), newKey()];
  const handles: ServerHandle[] = [];
  let group: ServerGroup;

  function file(name: string, text?: string): string {
    const at = path.join(group.root, name);
    if (text !== undefined) writeFileSync(at, text, { mode: 0o600 });
    return at;
  }
  const textOf = (name: string): string => readFileSync(file(name), 'utf8');
  const flags = (key = 'admin.key') => [
    '--servers',
    group.addresses(),
    '--key',
    file(key),
    '--timeout',
    '600',
  ];
  const ok = (...args: string[]): Promise<string> => succeeds(...args, ...flags());
  function cluster(key = 'admin.key'): ClusterClient {
    useAdministratorKeys(file(key));
    return new ClusterClient([group.addresses()], 600_000);
  }
  async function holders(): Promise<string[]> {
    const listed: Record<string, string>[] = JSON.parse(await ok('key', 'status', '--json')).holders;
    return listed.map(({ name, state, kind }) => `${name}: ${state} ${kind}`);
  }
  async function start(id: string): Promise<void> {
    const asNode = id === 's1' ? [] : ['--roles', 'block'];
    const own = ['--key', file(`${id}.key`), ...asNode];
    handles.push(group.start(id, { flags: own, ...(id !== 's1' && { join: ['s1'] }) }));
    await handles.at(-1)!.ready();
  }

  before(async () => {
    group = await ServerGroup.make(1);
    for (const name of ['admin.key', 's1.key']) file(name, first);
    file('s2.key', oldLine);
    await start('s1');
    await start('s2');
    await cluster().leaderStatus();
    const asRoot = { servers: [group.addresses()], timeout: 600, root: true };
    for (const name of ['busy', 'late', 'client', 'gone']) {
      file(`${name}.key`, await addClientKey(name, asRoot));
    }
    await askForClients(cluster(), { $case: 'revoke', value: 'gone' });
    // As from release 0.4.0, this token has no issuer.
    const keyId = 'a'.repeat(32);
    await admitClient('web', { keyId, label: 'token', isToken: true, added: undefined }, asRoot);
    const value = { id: '0'.repeat(16), ino: 1, isDirectory: true, path: new Uint8Array(), lifeSec: 86_400 };
    await askForLinks(cluster(), { login: { name: 'web', keyId, remote: '' }, ask: { $case: 'add', value } });
    const rows = rowsAtLeader(cluster());
    await rows.replace({
      ...(await rows.read('backups')),
      sealed: oldKey.settingsWrap.seal(new Uint8Array()),
    });
    await until('s2 is registered', async () => (await surveyServers(cluster())).servers.length === 2);
    mkdirSync(file('mnt'));
    const options = `nosharecache,key=${file('busy.key')},log=${file('mount.log')}`;
    await succeeds('mount', group.addresses(), file('mnt'), '-o', options);
  });
  after(async () => {
    await runRingfs('umount', '--force', file('mnt'));
    await group.close();
  });

  it('goes on after an interruption, renews a mount with an open file, and lists the others', async () => {
    file('admin.key.next', nextLine);
    await cluster().leaderStatus();
    const value = { key: nextLine.trim(), replaces: oldKey.fingerprint };
    await askForKeys({ id: 's1', address: group.address('s1') }, { $case: 'handOver', value });
    await using opened = await open(file('mnt/file'), 'w');
    await opened.write('before');
    const said = await ok('key', 'rotate');
    await opened.write(Buffer.alloc(40_000));
    await opened.sync();
    assert.match(said, /going on with.*handed the new key to s2.*still opens the cluster/s);
    assert.deepEqual([textOf('admin.key'), textOf('s2.key')], [nextLine + first, `${nextLine}${oldLine}\n`]);
    assert.ok(!existsSync(file('admin.key.next')));
    await until('the mount has renewed its key', async () => {
      const [busy] = await askForClients(cluster(), undefined, 'busy');
      return busy?.rights?.credentials?.all[0]?.issuer === ClusterKey.parse(nextLine).fingerprint;
    });
    assert.deepEqual(
      (await holders()).filter((holder) => /^(client|late|web|gone):/.test(holder)),
      ['client: old key', 'late: old key', 'web: old token'],
    );
  });

  it('lets a late client catch up, but neither a revoked key nor another key with its id', async () => {
    const { name, keyId } = parseClientKey(textOf('late.key')).principal;
    file('twin.key', formatClientKey(issueClientKey(oldKey, name, Date.now(), keyId)));
    await assert.rejects(askLeader(cluster('twin.key'), 'renewKey', { trusted: [] }), /another key file/);
    await assert.rejects(askLeader(cluster('gone.key'), 'renewKey', { trusted: [] }), /revoked/);
    assert.match(await succeeds('key', 'renew', ...flags('late.key')), /is renewed/);
    assert.ok(textOf('late.key').endsWith(`${contentLine}\n`));
  });

  it('ends the old key, keeps the settings, and shows what is dead', async () => {
    await ok('key', 'rotate', '--finish');
    assert.deepEqual([textOf('s1.key'), textOf('s2.key')], [`${nextLine}${contentLine}\n`, nextLine]);
    assert.equal(textOf(`admin.key.old-${oldKey.fingerprint}`), `${oldLine}\n`);
    assert.deepEqual(await holders(), ['client: dead key', 'web: dead token']);
    assert.match(await ok('client', 'list', 'web'), /token \(dead\)/);
    assert.match(await ok('link', 'list'), /│ dead .*0 links are open/s);
    assert.deepEqual(
      (await askForLinks(cluster(), { ask: { $case: 'find', value: '0'.repeat(16) } })).links,
      [],
    );
    const { sealed } = await rowsAtLeader(cluster()).read('backups');
    assert.notEqual(ClusterKey.parse(nextLine).settingsWrap.open(sealed), undefined);
    await writeFile(file('mnt/file'), 'later', { flush: true });
    assert.match(await succeeds('key', 'renew', ...flags('late.key')), /is renewed/);
    await fails(/key of another cluster/, 'key', 'renew', ...flags('client.key'));
    assert.match(await ok('key', 'rotate', '--finish'), /no replacement is under way/);
  });

  it('gives a client with a dead key a new one for an invitation of its own name', async () => {
    process.env[CONFIG_DIRECTORY_VARIABLE] = group.root;
    const record = { state: 'member', command: 'join', role: 'client', name: 'client', servers: [] } as const;
    async function join(name: string): Promise<boolean> {
      const joins = (await askForClients(cluster(), undefined, name))[0]?.rights;
      const { text } = await invite(cluster(), file('admin.key'), { kind: 'client', name, joins });
      return await rekeyClient(record, readInvitation(text), {});
    }
    await assert.rejects(join('late'), /the invitation is for late/);
    assert.equal(await join('client'), true);
    assert.match(await succeeds('key', 'renew', ...flags('client.key')), /is up to date/);
    assert.ok(textOf('client.key').endsWith(`${contentLine}\n`));
    assert.deepEqual(await holders(), ['web: dead token']);
  });

  it('changes nothing in a dry run, or while a server is down', async () => {
    const earlier = textOf('s1.key');
    assert.match(await ok('key', 'rotate', '--dry-run'), /would hand the new key to s2/);
    await group.kill('s2');
    await fails(/every server must take part.*s2/, 'key', 'rotate', ...flags());
    assert.deepEqual([textOf('admin.key'), textOf('s1.key')], [earlier, earlier]);
  });

  it('has noted its steps, and no key', () => {
    const logs = handles.map(({ stdout, stderr }) => stdout + stderr).join('') + textOf('mount.log');
    for (const action of ['rotate', 'finish', 'renew']) {
      assert.ok(logs.includes(`"audit":"key.${action}","outcome":"done"`), action);
    }
    assert.doesNotMatch(logs, /rfsc?1\./);
  });
});
