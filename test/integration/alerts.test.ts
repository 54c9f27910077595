import assert from 'node:assert/strict';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { serveMail, serveWebhook } from '../support/net/recipients.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { fails, runRingfs } from '../support/processes/run-ringfs.ts';
import { ServerGroup } from '../support/processes/server-group.ts';
import { until } from '../support/processes/test-cluster.ts';

const PASSWORD = 'A LONG#SECRET';

useCommandThread();

it('alerts and backups outlive the server that took them, and no output has their secrets', async (t) => {
  const group = await ServerGroup.make(3, 0);
  t.after(() => group.close());
  const [mail, hook] = [await serveMail(t, { user: 'me', password: PASSWORD }), await serveWebhook(t)];
  const [key, password, dump] = ['key', 'password', 'dump'].map((name) => path.join(group.root, name)) as [
    string,
    string,
    string,
  ];
  writeFileSync(password, `\ufeff${PASSWORD}\r\n`);
  writeFileSync(key, (await runRingfs('key', 'new')).stdout, { mode: 0o600 });
  process.env['RINGFS_KEY_FILE'] = key;
  const servers = group.founders.map((id) => group.start(id, { flags: ['--key', key] }));
  await Promise.all(servers.map((server) => server.ready()));
  let printed = '';
  const run = async (...args: string[]) => {
    const { status, stdout, stderr } = await runRingfs(...args, '--servers', group.addresses());
    assert.equal(status, 0, stderr);
    printed += stdout + stderr;
    return stdout;
  };

  const smtp = [
    '--mail-to',
    'it@example.org',
    '--smtp',
    `smtp://me@${mail.address}`,
    '--password-file',
    password,
  ];
  assert.match(await run('alert', 'set', ...smtp, '--webhook', hook.url, '--name', 'lab'), /sent a test/);
  assert.deepEqual([mail.received.length, hook.received.map(({ body }) => body.state)], [1, ['test']]);
  await until(
    'each server has sent a test',
    async () => (await runRingfs('alert', 'test', '--servers', group.addresses())).status === 0,
  );
  assert.match(await run('alert', 'show'), /mail: to it@example.org.*\nwebhook: at 127.0.0.1:\d+\n/);
  const place = path.join(group.root, 'place');
  const schedule = ['backup', 'schedule', place, '--password-file', password, '--verify-days', '0'];
  assert.match(await run(...schedule, '--at', '3:15', '--zone', 'UTC'), /each day at 03:15 UTC/);
  await run('meta', 'dump', '--out', dump);
  await run('alert', 'set', '--delay', '2s');

  const { leader } = JSON.parse(await run('status', '--json'));
  await group.wipe(leader);
  const mailWith = (text: string) =>
    until(text, () => mail.received.find(({ raw }) => raw.replaceAll('=\r\n', '').includes(text)), 120_000);
  assert.match(
    (await mailWith(`- ${leader} at ${group.address(leader)} does not answer`)).raw,
    /To do: start it/,
  );
  const [{ record }] = JSON.parse(await run('backup', 'run', '--json')).schedules;
  assert.ok(record.madeMs > 0 && record.madeBy !== leader);
  assert.match(await run('backup', 'list', place, '--password-file', password), /│ \/ /);
  renameSync(place, `${place}.unmounted`);
  await fails(/its backups are gone/, ...schedule, '--servers', group.addresses());
  await group.kill(group.founders.find((id) => id !== leader)!);
  await mailWith('there is no leader');
  await until('the webhook has it too', () =>
    hook.received.some(({ body }) => body.subject.startsWith('lab: there is no leader')),
  );

  const logs = servers.map(({ stdout, stderr }) => stdout + stderr).join('');
  assert.match(logs, /"audit":"alert.set"/);
  assert.doesNotMatch(printed + logs + readFileSync(dump, 'latin1'), /SECRET/);
});
