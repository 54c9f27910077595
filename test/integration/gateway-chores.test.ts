import assert from 'node:assert/strict';
import { once } from 'node:events';
import { chownSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { CREDENTIALS_MAX } from '../../src/core/namespace/credentials.ts';
import { connect } from '../../src/library/index.ts';
import { assertAccessible, launched, photograph } from '../support/browser/browser.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { TestCluster, until } from '../support/processes/test-cluster.ts';

/** Own tokens and the chores of an administrator, at a real cluster and in a browser. */

useCommandThread();

const MIB = 2 ** 20;
const SCREENS = [
  [1280, 'light'],
  [390, 'dark'],
] as const;

interface Listed {
  readonly id: string;
  readonly label: string;
}

describe('tokens and chores at a gateway', () => {
  let cluster: TestCluster;
  let browser: Browser;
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
    [admin, browser] = await Promise.all([addName('admin', '--root'), launched()]);
  });
  after(async () => {
    await browser.close();
    await cluster.remove();
  });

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

  const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
  const row = (page: Page, table: string, text: string) => page.locator(`#${table} tr`, { hasText: text });
  const field = (page: Page, name: string) => page.getByRole('textbox', { name, exact: true }).last();
  const confirm = async (page: Page, words: RegExp, shot?: string): Promise<void> => {
    await page.locator('#ask[open]').getByText(words).waitFor();
    if (shot !== undefined) await photograph(page, shot);
    await page.click('#ask-confirm');
  };
  async function look(page: Page, what: string): Promise<void> {
    await photograph(page, what);
    await assertAccessible(page, what);
  }

  async function open(
    t: TestContext,
    token: string,
    view: string,
    [width, colorScheme]: (typeof SCREENS)[number],
  ): Promise<Page> {
    const context = await browser.newContext({ colorScheme, viewport: { width, height: 844 } });
    const complaints: string[] = [];
    t.after(async () => {
      await context.close();
      assert.deepEqual(complaints, []);
    });
    await context.request.post(`${base}/v1/login`, { headers: { authorization: `Bearer ${token}` } });
    const page = await context.newPage();
    page.on('pageerror', (error) => complaints.push(error.message));
    await page.goto(`${base}/#${view}`);
    return page;
  }

  for (const screen of SCREENS) {
    const [width] = screen;

    it(`lets a person connect a device and revoke its token at ${width} pixels`, async (t) => {
      const name = `gina${width}`;
      const page = await open(t, await addPerson(name, '--read-only'), 'devices', screen);
      await button(page, 'New token').click();
      await page.getByLabel('Which device').fill('Gina’s Mac');
      await page.keyboard.press('Enter');
      await page.getByText(/^A label has up to 63 letters/).waitFor();
      await page.getByLabel('Which device').fill(' my mac ');
      await page.keyboard.press('Enter');
      await button(page, 'Copy: Token').click();
      await page.getByText('Copied.').waitFor();
      await look(page, 'new-token');
      const [token = '', user, address = ''] = await Promise.all(
        ['Token', 'Name', 'Address for WebDAV'].map((each) => field(page, each).inputValue()),
      );
      const dav = async (): Promise<number> => {
        const headers = { authorization: `Basic ${btoa(`${user}:${token}`)}`, depth: '0' };
        return (await fetch(address, { method: 'PROPFIND', headers })).status;
      };
      assert.equal(await dav(), 207);
      await button(page, 'Done').click();
      await page.locator('dialog.form').waitFor({ state: 'detached' });
      assert.ok(!(await page.content()).includes(token));
      await row(page, 'own-tokens', 'my-mac').getByText('with “web”').waitFor();
      await photograph(page, 'devices');
      for (const summary of await page.locator('.way summary').all()) await summary.click();
      assert.equal(await field(page, 'Endpoint').inputValue(), `http://127.0.0.1:${s3Port}`);
      assert.equal(
        await page.getByLabel(/^Or in the Command/).inputValue(),
        `net use R: ${base}/dav/ /user:${name} * /persistent:yes`,
      );
      await look(page, 'devices-steps');

      await button(page, 'Revoke web').click();
      await confirm(
        page,
        /end too: “my-mac”\. You will be logged out\. .*only an administrator/,
        'revoke-token',
      );
      await page.getByRole('dialog', { name: 'Log in' }).waitFor();
      assert.equal(await dav(), 401);
    });

    it(`lets an administrator add a person, limit her and revoke her at ${width} pixels`, async (t) => {
      const [name, uid] = [`hana${width}`, nextUid++];
      const page = await open(t, admin, 'manage', screen);
      await button(page, 'Add a person').click();
      await field(page, 'Name').fill(name);
      await field(page, 'Quota of her home').fill('1,5');
      await button(page, 'Add').click();
      await page.getByText(`The server has no account ${name}`).waitFor();
      await look(page, 'add-person');
      await field(page, 'User number (uid)').fill(`${uid}`);
      await button(page, 'Add').click();
      const token = await field(page, 'Token').inputValue();
      await button(page, 'Done').click();
      await row(page, 'people', name).waitFor();
      await look(page, 'people');
      await page.getByRole('searchbox').fill(`${uid}`);
      await page.getByText('1 of 1', { exact: true }).waitFor();
      await page.getByRole('link', { name }).click();
      await row(page, 'person-quotas', `/home/${name}`).getByText('1.5 GiB').waitFor();

      writeFileSync(cluster.path('home', name, 'data'), new Uint8Array(2 * MIB).fill(1), { flush: true });
      await button(page, `Change the quota of /home/${name}`).click();
      await field(page, 'Space').fill('1');
      await page.getByLabel('Unit').selectOption('MiB');
      await button(page, 'Save').click();
      await confirm(page, /^This folder has 2\.0 MiB in 1 file already/, 'quota-too-low');
      await row(page, 'person-quotas', '1.0 MiB').getByText('full').waitFor();
      await button(page, 'New token').click();
      await page.getByLabel('Which device').fill('phone');
      await page.keyboard.press('Enter');
      const phone = await field(page, 'Token').inputValue();
      await button(page, 'Done').click();
      await row(page, 'person-tokens', 'phone').waitFor();
      await look(page, 'person');
      await button(page, 'Revoke web').click();
      await confirm(page, /^Every device that uses “web” will lose access\. No file changes\.$/);
      await row(page, 'person-tokens', 'web').waitFor({ state: 'detached' });
      assert.deepEqual([await works(token), await works(phone)], [false, true]);
      await button(page, 'Revoke all access').click();
      await confirm(page, /with 1 key or token and 0 shared links\. Files and quotas stay/, 'revoke-person');
      await page.getByText('No name fits this search.').waitFor();
      assert.equal(await works(phone), false);

      await page.getByRole('link', { name: 'Quotas' }).click();
      await button(page, 'Set a quota').click();
      await page.getByLabel('Quota of a').selectOption('User');
      await field(page, 'User').fill('bin');
      await field(page, 'Number of files').fill('1000');
      await look(page, 'set-quota');
      await button(page, 'Save').click();
      await row(page, 'quotas-user', 'user bin').getByText('0 B in 0 files').waitFor();
      await look(page, 'quotas');
      assert.match(await run('quota', 'get', '--user', 'bin'), /1000/);
      await button(page, 'Remove the quota of user bin').click();
      await confirm(page, /^The limit of 1,000 files ends/);
      await page.getByText('No user has a quota of its own.').waitFor();
    });
  }

  it('shows alerts and backups without their secrets', async (t) => {
    const hook = createServer((_request, reply) => reply.end());
    t.after(() => hook.close());
    await once(hook.listen(0, '127.0.0.1'), 'listening');
    await run(
      'alert',
      'set',
      '--webhook',
      `http://127.0.0.1:${(hook.address() as AddressInfo).port}/SECRET`,
      '--backup-within',
      '2d',
    );
    const [place, password] = [path.join(cluster.data, '../backups'), path.join(cluster.data, '../password')];
    writeFileSync(password, 'SECRET of the place', { mode: 0o600 });
    await run(
      'backup',
      'schedule',
      place,
      '--password-file',
      password,
      '--path',
      '/home/dora',
      '--verify-days',
      '0',
    );
    await until(
      'the first backup is made',
      async () => (await call(admin, 'GET', 'backups')).schedules[0].last,
    );
    assert.match(
      await run('backup', 'schedules'),
      /with a password\n.*dora each day.*\n.*last one began.*\n.*next one begins at/,
    );
    for (const route of ['alerts', 'backups']) {
      assert.doesNotMatch(JSON.stringify(await call(admin, 'GET', route)), /SECRET/);
    }
    assert.ok(!JSON.stringify(await call(admin, 'GET', 'cluster')).includes(place));
    for (const screen of SCREENS) {
      const page = await open(t, admin, 'manage/alerts/', screen);
      await row(page, 'channels', 'Webhook').getByText('127.0.0.1').waitFor();
      await page
        .locator('#problems')
        .getByText(/backup/)
        .first()
        .waitFor();
      await look(page, 'alerts');
      await page.getByRole('link', { name: 'Backups' }).click();
      await row(page, 'schedules', place)
        .filter({ hasText: /with a password.*Done.*in \w/ })
        .waitFor();
      await row(page, 'newest-backups', '/home/dora').waitFor();
      await look(page, 'backups');
    }
  });

  it('says in plain words that the clients are old figures', async (t) => {
    const page = await open(t, admin, 'clients', SCREENS[1]);
    await row(page, 'sessions', `mount at ${cluster.mount}`).waitFor();
    const error = { code: 'EAGAIN', message: 'gave up waiting: nothing was tried' };
    await page.route('**/v1/sessions', (route) => route.fulfill({ status: 503, json: { error } }));
    await page.getByRole('heading', { name: 'Connected at that time' }).waitFor();
    await page.getByText(/^These figures are old, from/).waitFor();
    assert.doesNotMatch(
      (await page.textContent('#clients')) ?? '',
      /EAGAIN|was tried|:\d+:gateway|Connected now/,
    );
    await photograph(page, 'clients-old');
    await page.unroute('**/v1/sessions');
    await page.getByRole('heading', { name: 'Connected now' }).waitFor();
  });

  it('lists quotas beyond a page of the leader, each under its type', async () => {
    const uids = Array.from({ length: 257 }, (_, n) => 200_000 + n);
    const fs = await connect({
      servers: cluster.addresses,
      keyFile: path.join(cluster.data, 'keys/cluster.key'),
    });
    await Promise.all(uids.map((uid) => fs.quotas.set({ uid }, { files: 5 })));
    await fs.close();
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
});
