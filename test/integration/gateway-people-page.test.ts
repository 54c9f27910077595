import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, existsSync, mkdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { assertAccessible, launched } from '../support/browser/browser.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { TestCluster, until } from '../support/processes/test-cluster.ts';

/** The page of a real cluster with logins, as a user and an administrator see it. */

useCommandThread();

/** No account of this machine has these numbers, so the page takes the name of the client. */
const ALICE = 61_001;
const MIB = 2 ** 20;
const ODD = '<img src=x onerror=alert(1)> & "Übung" #1';
const SCREENS = [
  [1280, 'light'],
  [390, 'dark'],
] as const;

describe('the web page with logins', () => {
  let cluster: TestCluster;
  let browser: Browser;
  let base: string;
  const tokens = { alice: '', admin: '', reader: '', bea: '' };
  const run = (...args: string[]): Promise<string> => succeeds(...args, '--data', cluster.data);
  const row = (page: Page, table: string, text: string) => page.locator(`#${table} tr`, { hasText: text });
  const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
  const tabs = (page: Page): Promise<string[]> => page.locator('.tabs a:not([hidden])').allTextContents();

  async function logIn(
    test: TestContext,
    name: keyof typeof tokens,
    [width, colorScheme]: (typeof SCREENS)[number] = SCREENS[0],
  ): Promise<Page> {
    const context = await browser.newContext({ colorScheme, viewport: { width, height: 844 } });
    const complaints: string[] = [];
    test.after(async () => {
      await context.close();
      assert.deepEqual(complaints, []);
    });
    const page = await context.newPage();
    page.on('pageerror', (error) => complaints.push(error.message));
    // As on plain HTTP to another machine.
    await page.addInitScript('delete Navigator.prototype.clipboard');
    await page.goto(base);
    await page.getByLabel('Token').fill(tokens[name]);
    await page.keyboard.press('Enter');
    await page.locator('#entries tr').first().waitFor();
    return page;
  }

  before(async () => {
    const port = await freePorts(1);
    base = `http://127.0.0.1:${port}`;
    [cluster, browser] = await Promise.all([
      TestCluster.startSingle('--http-port', String(port), '--http-login'),
      launched(),
    ]);
    mkdirSync(cluster.path('home/alice', ODD, 'deep'), { recursive: true });
    const file = cluster.path('home/alice', ODD, 'deep/data');
    writeFileSync(file, new Uint8Array(3 * MIB).fill(1), { flush: true });
    for (const each of [cluster.path('home/alice'), cluster.path('home/alice', ODD), file]) {
      chownSync(each, ALICE, ALICE);
    }
    const add = async (...args: string[]) => (await run('client', 'add', ...args, '--token')).trim();
    tokens.alice = await add('alice', '--path', '/home/alice', '--squash', `${ALICE}:${ALICE}`);
    tokens.admin = await add('admin', '--root');
    tokens.reader = await add('reader', '--root', '--read-only');
    await run('quota', 'set', '--default', '--bytes', '10M');
    await run('quota', 'set', `/home/alice/${ODD}`, '--bytes', '3200K');
  });
  after(async () => {
    await browser.close();
    await cluster.remove();
  });

  for (const screen of SCREENS) {
    it(`shows a user her name, owners, sizes and quota, and no more, at ${screen[0]} pixels`, async (t) => {
      const page = await logIn(t, 'alice', screen);
      await page.locator('#account').getByText('alice').waitFor();
      for (const text of ['3.0 MiB', 'alice']) {
        await row(page, 'entries', ODD).getByText(text).filter({ visible: true }).waitFor();
      }
      await page.locator('#room').getByText('3.0 MiB of 10.0 MiB').waitFor();
      await assertAccessible(page, 'files');
      await page.getByRole('link', { name: ODD }).click();
      await page.locator('#room').getByText(`Quota of ${ODD}: nearly full`).waitFor();
      await assertAccessible(page, 'a folder with a quota');
      assert.deepEqual(await tabs(page), ['Files', 'Links', 'Devices']);
      for (const view of ['manage', 'clients', 'usage', 'cluster']) {
        await page.goto(`${base}/#${view}`);
        await row(page, 'entries', ODD).waitFor();
        assert.ok(await page.locator(`#${view}`).isHidden());
      }
      for (const route of ['clients', 'usage/', 'backups']) {
        assert.equal((await page.request.get(`${base}/v1/${route}`)).status(), 403);
      }
      await button(page, 'Log out').click();
      await page.getByLabel('Token').waitFor();
      await assertAccessible(page, 'login');
      assert.equal(await page.locator('#entries tr').count(), 0);
      assert.equal((await page.request.get(`${base}/v1/list/`)).status(), 401);
    });

    it(`makes, copies and revokes a link at ${screen[0]} pixels`, async (t) => {
      const page = await logIn(t, 'alice', screen);
      await row(page, 'entries', ODD).getByRole('checkbox').check();
      await assertAccessible(page, 'a selection');
      await button(page, 'Share').click();
      await page.getByLabel('The link expires after').selectOption('1 day');
      await assertAccessible(page, 'the question');
      await button(page, 'Make link').click();
      await button(page, `Copy the link to ${ODD}`).click();
      await page.getByText(`Copied the link to “${ODD}”.`).waitFor();
      await assertAccessible(page, 'the link');
      await page.keyboard.press('Escape');
      await page.getByRole('searchbox').press('Control+V');
      const url = await page.getByRole('searchbox').inputValue();
      assert.equal((await (await fetch(`${url}deep/data`)).arrayBuffer()).byteLength, 3 * MIB);

      const receiver = await page.context().newPage();
      await receiver.goto(`${url}deep/`);
      await assertAccessible(receiver, 'the page of the link');
      await receiver.close();

      await page.getByRole('checkbox', { name: 'Select all' }).uncheck();
      await page.getByRole('link', { name: 'Links' }).click();
      assert.equal(await row(page, 'own-links', 'in 24 hours').getByRole('textbox').inputValue(), url);
      await assertAccessible(page, 'links');
      await button(page, `Revoke the link to ${ODD}`).click();
      await page.click('#ask-confirm');
      await page.getByText('You have no links.').waitFor();
      await until('the link has ended', async () => (await fetch(url, { method: 'HEAD' })).status >= 400);
      assert.equal(await page.locator('img').count(), 0);
    });

    it(`shows an administrator load, usage and quotas at ${screen[0]} pixels`, async (t) => {
      const page = await logIn(t, 'admin', screen);
      assert.deepEqual(await tabs(page), [
        'Files',
        'Links',
        'Devices',
        'Manage',
        'Clients',
        'Usage',
        'Cluster',
      ]);
      const loop = 'while :; do echo x >> "$0"; sync "$0"; done';
      const writer = spawn('sh', ['-c', loop, cluster.path('home/busy')]);
      t.after(() => writer.kill());
      await page.getByRole('link', { name: 'Clients' }).click();
      const busiest = page.locator('#sessions tr:first-child', { hasText: cluster.mount });
      await busiest.filter({ hasText: /operations? a second.*root\/home/ }).waitFor();
      writer.kill();
      await once(writer, 'close');
      await assertAccessible(page, 'clients');

      await page.getByRole('link', { name: 'Usage' }).click();
      await row(page, 'by-user', 'alice').getByText('3.0 MiB of 10.0 MiB, the default').waitFor();
      await row(page, 'quotas', ODD).getByText('nearly full').waitFor();
      for (const name of ['home', 'alice']) {
        await page.locator('#by-folder').getByRole('link', { name }).click();
      }
      await row(page, 'by-folder', ODD).waitFor();
      await assertAccessible(page, 'usage');
      await row(page, 'by-folder', ODD).getByRole('link').click();
      await row(page, 'by-folder', 'deep').waitFor();
      assert.equal(await page.locator('img').count(), 0);
    });
  }

  it('tells an administrator of the last backup, and nobody else', async (t) => {
    const page = await logIn(t, 'admin', SCREENS[1]);
    await page.getByRole('link', { name: 'Cluster' }).click();
    await page.locator('#summary', { hasText: 'Last backupnone' }).waitFor();
    await run('backup', 'create', path.join(cluster.data, '../backups'), '--path', `/home/alice/${ODD}`);
    await page.reload();
    await page.locator('#summary', { hasText: `only of /home/alice/${ODD}` }).waitFor();
    assert.match((await row(page, 'backups', ODD).textContent()) ?? '', /(just now|ago).*3\.0 MiB$/);
    await assertAccessible(page, 'cluster');
    assert.match(await run('status'), /the last backup of \/home\/alice\/<img/);
    for (const route of ['cluster', 'activity']) {
      const headers = { authorization: `Bearer ${tokens.alice}` };
      assert.doesNotMatch(
        await (await fetch(`${base}/v1/${route}`, { headers })).text(),
        /alice|lastBackups/,
      );
    }
  });

  for (const screen of SCREENS) {
    it(`shows no file after a logout, neither on Back nor in another tab, at ${screen[0]} pixels`, async (t) => {
      const url = `${base}/v1/files/diary.txt`;
      const headers = { authorization: `Bearer ${tokens.alice}` };
      const etag = (await fetch(url, { method: 'PUT', headers, body: 'tulip' })).headers.get('etag') ?? '';
      t.after(() => fetch(url, { method: 'DELETE', headers }));
      assert.equal((await fetch(url, { headers: { ...headers, 'if-none-match': etag } })).status, 304);
      for (const route of ['files/diary.txt', 'files/', 'list/', 'archive/', 'search/?name=d']) {
        const reply = await fetch(`${base}/v1/${route}`, { headers });
        await reply.arrayBuffer();
        assert.deepEqual([reply.status, reply.headers.get('cache-control')], [200, 'no-store'], route);
      }
      const page = await logIn(t, 'alice', screen);
      const other = await page.context().newPage();
      await other.goto(base);
      await row(other, 'entries', 'diary.txt').waitFor();
      await page.goto(url);
      await page.getByText('tulip').waitFor();
      await page.goto(base);
      await button(page, 'Log out').click();
      for (const each of [page, other]) await each.getByLabel('Token').waitFor();
      assert.equal(await other.locator('#entries tr').count(), 0);
      await page.goBack();
      await page.getByText('log in with a token').waitFor();
      await page.goBack();
      await page.getByLabel('Token').waitFor();
      assert.equal(await page.locator('#entries tr').count(), 0);
    });
  }

  it('asks for a token again if Back restores it after the login has ended', async (t) => {
    const page = await logIn(t, 'alice');
    // Playwright cannot follow a page into the back/forward cache, so the test sends its events.
    const send = (type: string) =>
      page.evaluate(`dispatchEvent(new PageTransitionEvent('${type}', { persisted: true }))`);
    await send('pagehide');
    assert.ok(await row(page, 'entries', ODD).isHidden());
    await page.context().clearCookies();
    await send('pageshow');
    await page.getByLabel('Token').waitFor();
    assert.equal(await page.locator('#entries tr').count(), 0);
  });

  it('marks its cookie as secure behind a proxy with TLS', async () => {
    const cookieFrom = async (origin: string): Promise<string> => {
      const headers = { authorization: `Bearer ${tokens.alice}`, origin };
      return (await fetch(`${base}/v1/login`, { method: 'POST', headers })).headers.get('set-cookie') ?? '';
    };
    assert.match(await cookieFrom(base.replace('http', 'https')), /; Secure$/);
    assert.match(await cookieFrom(base), /Max-Age=\d+$/);
  });

  it('fits a phone, and gives a user what an administrator makes in her home', async (t) => {
    const page = await logIn(t, 'admin', SCREENS[1]);
    await page.goto(`${base}/#/home/alice/`);
    await row(page, 'entries', ODD).waitFor();
    const box = async (selector: string) => (await page.locator(selector).first().boundingBox())!;
    assert.ok((await box('.entries')).y < 844 / 4, 'the list begins in the first quarter');
    for (const column of ['.number', '.when']) {
      const [head, cell] = [await box(`.entries thead ${column}`), await box(`#entries ${column}`)];
      assert.deepEqual([head.x, head.width], [cell.x, cell.width]);
    }
    await button(page, 'More actions').click();
    await assertAccessible(page, 'the menu');
    await button(page, 'New folder').click();
    await page.fill('#ask-input', 'gift');
    await page.keyboard.press('Enter');
    await page.getByRole('link', { name: 'gift' }).click();
    await page.getByText('This folder is empty').waitFor();
    await page.setInputFiles('#upload-files-input', {
      name: 'card',
      mimeType: '',
      buffer: Buffer.from('hi'),
    });
    await row(page, 'entries', 'card').waitFor();
    for (const name of ['gift', 'gift/card']) {
      assert.equal(statSync(cluster.path('home/alice', name)).uid, ALICE);
    }
  });

  it('says how much room an upload lacks, and leaves nothing of a person to the next one', async (t) => {
    const page = await logIn(t, 'alice');
    await page.getByRole('link', { name: ODD }).click();
    await row(page, 'entries', 'deep').waitFor();
    await page.setInputFiles('#upload-files-input', {
      name: 'large',
      mimeType: '',
      buffer: Buffer.alloc(MIB, 1),
    });
    await page.getByText('it needs 1.0 MiB, and 128.0 KiB are free').waitFor();
    const left = JSON.stringify([{ id: '0'.repeat(32), path: '/diary', size: 1, modified: 1 }]);
    await page.evaluate(`localStorage.setItem('ringfs-uploads:alice', '${left}')`);
    await page.goto(base);
    await page.getByText('was interrupted').waitFor();

    await button(page, 'New folder').click();
    await page.fill('#ask-input', 'of alice');
    await page.context().clearCookies();
    await page.keyboard.press('Enter');
    await page.getByLabel('Token').fill(tokens.admin);
    await page.keyboard.press('Enter');
    await row(page, 'entries', 'home').waitFor();
    assert.equal(await page.textContent('#login-name'), 'admin');
    assert.doesNotMatch((await page.textContent('main')) ?? '', /diary|of alice/);
  });

  it('removes the parts of an upload that a quota has refused', async (t) => {
    await run('quota', 'set', '--user', `${ALICE}`, '--bytes', '100M');
    const page = await logIn(t, 'alice');
    await page.getByRole('link', { name: ODD }).click();
    await row(page, 'entries', 'deep').waitFor();
    const buffer = Buffer.alloc(17 * MIB, 1);
    await page.setInputFiles('#upload-files-input', { name: 'in parts', mimeType: '', buffer });
    await page.getByText('it needs 17.0 MiB').waitFor();
    await until('the parts are gone', () => !existsSync(cluster.path('.uploads')));
  });

  it('takes an upload in parts that fills more than half of her quota', async (t) => {
    await run('quota', 'set', '--user', `${ALICE}`, '--bytes', '22M');
    const page = await logIn(t, 'alice');
    const headers = { authorization: `Bearer ${tokens.alice}` };
    const id = 'a'.repeat(32);
    const buffer = Buffer.alloc(17 * MIB, 1);
    await fetch(`${base}/v1/uploads/${id}/0`, { method: 'PUT', headers, body: buffer });
    // The quota of the folder refuses this file. Its parts then count for her again, or are gone.
    const short = await fetch(
      `${base}/v1/files/${encodeURIComponent(ODD)}/short?upload=${id}&size=${17 * MIB}`,
      { method: 'PUT', headers },
    );
    assert.equal(short.status, 507);
    const part = statSync(cluster.path('.uploads', id, '0'.repeat(16)), { throwIfNoEntry: false });
    assert.equal(part?.uid ?? ALICE, ALICE);
    await fetch(`${base}/v1/uploads/${id}`, { method: 'DELETE', headers });
    await until('her room is back', async () => {
      const room = (await (await fetch(`${base}/v1/quota/`, { headers })).json()) as { freeBytes: number };
      return room.freeBytes > buffer.length;
    });
    writeFileSync('most', buffer);
    await page.setInputFiles('#upload-files-input', 'most');
    await page.locator('#entries tr:has-text("most"), #transfers .noted').waitFor();
    assert.deepEqual(await page.locator('#transfers .noted').allTextContents(), []);
    await page.locator('#room').getByText('20.0 MiB of 22.0 MiB').waitFor();
  });

  it('offers a name that may only read no change and no link', async (t) => {
    const page = await logIn(t, 'reader');
    await row(page, 'entries', 'home').getByRole('checkbox').check();
    assert.deepEqual(await tabs(page), ['Files', 'Devices', 'Cluster']);
    const offered = await page
      .locator('#files .head button:visible, #selected button:visible')
      .allTextContents();
    assert.deepEqual(offered, ['Earlier', 'Deleted', 'Download', 'Versions']);
  });

  it('opens the home of a person who has the whole tree, and says what she may not do', async (t) => {
    mkdirSync(cluster.path('home/bea/closed'), { recursive: true });
    chmodSync(cluster.path('home/bea/closed'), 0o700);
    writeFileSync(cluster.path('home/bea/shut.txt'), 'x', { mode: 0o600, flush: true });
    chownSync(cluster.path('home/bea'), ALICE + 1, ALICE + 1);
    tokens.bea = (
      await run('client', 'add', 'bea', '--squash', `${ALICE + 1}:${ALICE + 1}`, '--token')
    ).trim();
    const page = await logIn(t, 'bea');
    const refusal = page.locator('#message').getByText('You do not have permission');
    assert.equal(new URL(page.url()).hash, '#/home/bea/');
    await page.getByRole('link', { name: 'closed' }).click();
    await refusal.waitFor();
    await button(page, 'My home').click();
    await refusal.waitFor({ state: 'hidden' });
    await row(page, 'entries', 'shut.txt').getByRole('checkbox').check();
    await button(page, 'Download').click();
    await refusal.waitFor();
    await assertAccessible(page, 'a refusal');
  });

  it('uploads into a drop box, and sends no part of a file that she may not make', async (t) => {
    mkdirSync(cluster.path('drop'));
    chmodSync(cluster.path('drop'), 0o1733);
    const page = await logIn(t, 'bea');
    await page.goto(`${base}/#/drop/`);
    await page.locator('#message').getByText('you can still upload files').waitFor();
    await page.setInputFiles('#upload-files-input', {
      name: 'essay',
      mimeType: '',
      buffer: Buffer.from('x'),
    });
    await until('the file is there', () => existsSync(cluster.path('drop/essay')));
    await page.goto(`${base}/#/home/`);
    await row(page, 'entries', 'alice').waitFor();
    const parts: string[] = [];
    page.on('request', (request) => request.url().includes('/v1/uploads/') && parts.push(request.url()));
    await page.setInputFiles('#upload-files-input', {
      name: 'film',
      mimeType: '',
      buffer: Buffer.alloc(17 * MIB),
    });
    await page.getByText('You do not have permission to do this').first().waitFor();
    assert.deepEqual(parts, []);
  });

  it('opens a linked folder at its real path, where history knows its files', async (t) => {
    mkdirSync(cluster.path('project'));
    symlinkSync('../../project', cluster.path('home/bea/work'));
    writeFileSync(cluster.path('project/plan'), 'x', { flush: true });
    const page = await logIn(t, 'bea');
    await page.getByRole('link', { name: 'work', exact: true }).click();
    await row(page, 'entries', 'plan').waitFor();
    assert.equal(new URL(page.url()).hash, '#/project/');
    await page.goBack();
    await row(page, 'entries', 'shut.txt').waitFor();
  });
});
