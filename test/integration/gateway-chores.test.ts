import assert from 'node:assert/strict';
import { chownSync, existsSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { CREDENTIALS_MAX } from '../../src/core/namespace/credentials.ts';
import { connect } from '../../src/library/index.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { TestCluster } from '../support/processes/test-cluster.ts';

/** Own tokens and the chores of an administrator, at a real cluster. */

useCommandThread();

const MIB = 2 ** 20;

interface Listed {
  readonly id: string;
  readonly label: string;
}

describe('tokens and chores at a gateway', () => {
  let cluster: TestCluster;
  let base: string;
  let s3Port: number;
  let admin: string;
  /** No account of this machine has these numbers. */
  let nextUid = 61_001;
  const run = (...args: string[]): Promise<string> => succeeds(...args, '--data', cluster.data);

  async function call(token: string, method: string, route: string, body?: object) {
    const headers = { authorization: `Bearer ${token}` };
    const reply = await fetch(`${base}/v1/${route}`, {
      method,
      headers,
      body: body ? JSON.stringify(body) : null,
    });
    const answer = JSON.parse((await reply.text()) || '{}');
    return { ...answer, status: reply.status, message: answer.error?.message };
  }
  const works = async (token: string): Promise<boolean> => (await call(token, 'GET', 'login')).status === 200;
  const newToken = async (maker: string, label: string): Promise<string> =>
    (await call(maker, 'POST', 'tokens', { label })).token;
  const idOf = async (name: string, label: string): Promise<string> =>
    (await call(admin, 'GET', `tokens?name=${name}`)).credentials.find((each: Listed) => each.label === label)
      .id;
  const addName = async (name: string, ...flags: string[]): Promise<string> =>
    (await run('client', 'add', name, '--token', '--label', 'web', ...flags)).trim();
  const addPerson = (name: string, ...flags: string[]): Promise<string> =>
    addName(name, '--squash', `${nextUid++}:100`, ...flags);

  before(async () => {
    const port = await freePorts(2);
    [base, s3Port] = [`http://127.0.0.1:${port}`, port + 1];
    cluster = await TestCluster.startSingle(
      '--http-port',
      `${port}`,
      '--s3-port',
      `${s3Port}`,
      '--http-login',
    );
    admin = await addName('admin', '--root');
  });
  after(() => cluster.remove());

  it('ends all that a token has made with that token, also by the command', async () => {
    const web = await addPerson('anna');
    const [mac, phone] = [await newToken(web, 'mac'), await newToken(web, 'phone')];
    const spare = await newToken(await newToken(phone, 'copy'), 'spare');
    const listed = JSON.stringify(await call(web, 'GET', 'tokens'));
    for (const token of [web, mac, phone]) assert.ok(!listed.includes(token));
    const { ended } = await call(mac, 'DELETE', `tokens?id=${await idOf('anna', 'phone')}`);
    assert.deepEqual(ended, ['phone', 'copy', 'spare']);
    assert.deepEqual(await Promise.all([web, mac, phone, spare].map(works)), [true, true, false, false]);
    assert.match(await run('client', 'revoke', 'anna', '--only', 'web'), /tokens that it has made: mac/);
    // The gateway may still take the token, and then the leader refuses it.
    assert.equal(await newToken(mac, 'late'), undefined);
    assert.deepEqual((await call(admin, 'GET', 'tokens?name=anna')).credentials, []);
  });

  it('gives a new token the rights of its login, and a name no more than its limit', async () => {
    const web = await addPerson('guest', '--read-only');
    const made = await newToken(web, 'mac');
    assert.deepEqual(await call(made, 'GET', 'login'), {
      ...(await call(web, 'GET', 'login')),
      label: 'mac',
    });
    assert.equal((await call(made, 'POST', 'mkdir/mine')).status, 403);
    assert.equal(
      (await call(web, 'POST', 'tokens', { label: 'mac' })).message,
      'guest has the label mac already',
    );
    await run('client', 'key', 'guest', '--label', 'laptop');
    assert.match(
      (await call(web, 'DELETE', `tokens?id=${await idOf('guest', 'laptop')}`)).message,
      /^only an administrator/,
    );
    assert.equal((await call(web, 'DELETE', `tokens?id=${await idOf('admin', 'web')}`)).status, 404);
    const many = await Promise.all(
      Array.from({ length: CREDENTIALS_MAX - 2 }, (_, n) => call(web, 'POST', 'tokens', { label: `t${n}` })),
    );
    assert.deepEqual(
      many.flatMap(({ message }) => message ?? []),
      ['guest has 16 keys and tokens; revoke one first'],
    );
    const program = await addName('program', '--machine');
    assert.match((await call(program, 'POST', 'tokens', { label: 'x' })).message, /a machine or a program/);
    assert.match(
      (await call(admin, 'POST', 'tokens?name=program', { label: 'x' })).message,
      /needs a command/,
    );
  });

  it('adds a person with her home, and gives her nothing that is another’s', async () => {
    const [uid, former] = [nextUid++, nextUid++];
    const { token, home } = await call(admin, 'POST', 'people', { name: 'dora', uid, quota: MIB });
    const made = statSync(cluster.path(home));
    assert.deepEqual([home, made.uid, made.mode & 0o777], ['/home/dora', uid, 0o700]);
    assert.equal((await call(token, 'GET', 'quota/home/dora')).quotas[0].bytes, MIB);
    mkdirSync(cluster.path('left'));
    chownSync(cluster.path('left'), former, former);
    const refused: [object, number, RegExp][] = [
      [{ name: 'dora', uid }, 409, /^the name dora exists already$/],
      [{ name: 'emil', uid, force: true }, 409, /^dora has the user number \d+ already/],
      [{ name: 'emil' }, 400, /no account emil.*such as 7\d{4}$/],
      [{ name: 'daemon' }, 400, /only as a system account/],
      [{ name: 'emil', uid: 1 }, 412, /that of the account daemon/],
      [{ name: 'emil', uid: former }, 412, /owns 1 file or folder already/],
      [{ name: 'emil', uid: 65_534, force: true }, 400, /no single person/],
      [{ name: 'emil', uid: 61_999, home: '/home/dora' }, 409, /exists, and belongs to/],
      [{ name: 'emil', uid: 61_999, home: '/' }, 409, /cannot be a home/],
    ];
    for (const [person, status, words] of refused) {
      const answer = await call(admin, 'POST', 'people', person);
      assert.match(answer.message, words);
      assert.equal(answer.status, status, answer.message);
    }
    assert.ok(!existsSync(cluster.path('home/emil')));
    assert.equal(
      (await call(admin, 'POST', 'people', { name: 'emil', uid: former, home: '/left', force: true })).status,
      201,
    );
  });

  it('revokes all names and invitations of a person, and first says which', async () => {
    const squash = ['--squash', `${nextUid++}:100`];
    const tokens = [await addName('fay', ...squash), await addName('fay-project', ...squash)];
    await run('invite', 'client', 'fay-laptop', ...squash);
    await call(tokens[0]!, 'POST', 'links/');
    const plan = await call(admin, 'DELETE', 'people/fay?person&dryRun');
    assert.deepEqual(plan.revoked, [
      { name: 'fay-project', credentials: ['web'], links: 0 },
      { name: 'fay', credentials: ['web'], links: 1 },
    ]);
    assert.deepEqual([plan.invitations.length, await works(tokens[0]!)], [1, true]);
    assert.deepEqual(await call(admin, 'DELETE', 'people/fay?person'), plan);
    assert.deepEqual(await Promise.all(tokens.map(works)), [false, false]);
    assert.match(await run('invite', 'list'), /revoked/);
  });

  it('lists quotas beyond a page of the leader, each under its type', async (t) => {
    const uids = Array.from({ length: 257 }, (_, n) => 200_000 + n);
    const fs = await connect({
      servers: cluster.addresses,
      keyFile: path.join(cluster.data, 'keys/cluster.key'),
    });
    await Promise.all(uids.map((uid) => fs.quotas.set({ uid }, { files: 5 })));
    t.after(async () => {
      await Promise.all(uids.map((uid) => fs.quotas.set({ uid }, { files: null })));
      await fs.close();
    });
    await call(admin, 'PUT', 'quotas?type=group&name=daemon', { bytes: MIB });
    const first = await call(admin, 'GET', 'quotas?type=user');
    const second = await call(admin, 'GET', `quotas?type=user&after=${first.next}`);
    assert.deepEqual([[...first.quotas, ...second.quotas].map(({ id }) => id), second.next], [uids, null]);
    assert.deepEqual(
      (await call(admin, 'GET', 'quotas?type=group')).quotas.map(({ name }: { name: string }) => name),
      ['daemon'],
    );
    assert.equal(
      (await call(admin, 'PUT', 'quotas?type=directory&name=/absent', { bytes: 1 })).message,
      'there is no folder /absent',
    );
  });

  it('names the person at the gateway in the audit log', () => {
    const lines = readFileSync(path.join(cluster.data, 'logs/s1.log'), 'utf8')
      .split('\n')
      .filter((line) => line.includes('"audit"'))
      .map((line) => JSON.parse(line));
    const noted = new Set(
      lines
        .filter(({ via, from }) => via && from === '127.0.0.1')
        .map(({ audit, outcome, who }) => `${who} ${audit} ${outcome}`),
    );
    const ofAdmin = ['client.add', 'client.revoke', 'invite.revoke', 'quota.set'].map(
      (action) => `admin ${action} done`,
    );
    for (const line of [
      ...ofAdmin,
      'anna credential.add done',
      'anna credential.revoke done',
      'program credential.add refused',
    ]) {
      assert.ok(noted.has(`client ${line}`), line);
    }
  });
});
