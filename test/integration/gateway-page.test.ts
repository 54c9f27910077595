import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { readRun } from '../../src/admin/discovery/run-state.ts';
import { gatewayAssets } from '../../src/daemon/gateway/gateway-assets.ts';
import { assertAccessible, launched } from '../support/browser/browser.ts';
import { GatewayFixture } from '../support/mount/gateway-fixture.ts';
import { GatewayHistory } from '../support/mount/gateway-history.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { TestCluster, until } from '../support/processes/test-cluster.ts';

/** The web page in a real browser, over a gateway with a cluster in memory. */

const MIB = 2 ** 20;
const PART = 16 * MIB;

describe('the web page', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-page-'));
  let browser: Browser;
  let fixture: GatewayFixture;
  let page: Page;
  /** Of the page's console: refused scripts, broken promises. */
  let complaints: string[];

  const local = (name: string, content: string | Uint8Array): string => {
    const file = path.join(folder, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, content);
    return file;
  };
  const row = (name: string) => page.locator('#entries tr', { has: page.getByText(name, { exact: true }) });
  const see = (text: string) => page.getByText(text).first().waitFor();
  const press = async (...keys: string[]): Promise<void> => {
    for (const key of keys) await page.keyboard.press(key);
  };
  const names = async (): Promise<string[]> => (await fixture.names()).sort();
  const show = async (): Promise<void> => {
    await page.goto(`http://127.0.0.1:${fixture.port}/`);
    await page.locator('#entries tr, #nothing:not([hidden])').first().waitFor();
  };

  before(async () => {
    browser = await launched();
  });
  after(async () => {
    await browser.close();
    rmSync(folder, { recursive: true });
  });
  beforeEach(async () => {
    fixture = await GatewayFixture.start({ assets: gatewayAssets(), uploadsMax: 32, downloadsMax: 32 });
    page = await (await browser.newContext()).newPage();
    complaints = [];
    page.on('pageerror', (error) => complaints.push(error.message));
  });
  afterEach(async () => {
    await page.context().close();
    await fixture.close();
    assert.deepEqual(complaints, []);
  });

  it('uploads a folder that is dropped, with empty folders', async () => {
    local('album/one.txt', 'first');
    local('album/deep/er/two.txt', 'second');
    mkdirSync(path.join(folder, 'album/empty'), { recursive: true });
    await show();
    const devtools = await page.context().newCDPSession(page);
    const data = { items: [], files: [path.join(folder, 'album')], dragOperationsMask: 1 };
    for (const type of ['dragEnter', 'dragOver', 'drop'] as const) {
      await devtools.send('Input.dispatchDragEvent', { type, x: 400, y: 300, data });
    }
    await row('album').waitFor();
    assert.equal(await fixture.otherReads('album/deep/er/two.txt'), 'second');
    await page.getByRole('link', { name: 'album' }).click();
    await row('empty').waitFor();
  });

  it('goes on with an upload after a reload, and sends no part twice', async () => {
    const content = randomBytes(2 * PART + 5);
    const file = local('film.bin', content);
    const sent: string[] = [];
    page.on('request', (request) => {
      const [, offset] = /\/v1\/uploads\/\w+\/(\d+)$/.exec(request.url()) ?? [];
      if (offset !== undefined) sent.push(offset);
    });
    // The second part never arrives before the reload.
    const second = `**/v1/uploads/*/${PART}`;
    await page.route(second, (route) => route.abort());
    await show();
    await page.setInputFiles('#upload-files-input', file);
    await see('waiting for the connection');
    assert.deepEqual(await names(), ['.uploads']);
    page.on('dialog', (dialog) => void dialog.accept());
    await page.reload();
    await see('was interrupted');
    await page.unroute(second);
    sent.length = 0;
    await page.setInputFiles('#upload-files-input', file);
    await row('film.bin').waitFor();
    assert.deepEqual(sent, [String(PART), String(2 * PART)]);
    const { body } = await fixture.ask('/v1/files/film.bin');
    const hash = (data: Uint8Array): string => createHash('sha256').update(data).digest('hex');
    assert.equal(hash(body), hash(content));
    assert.deepEqual(await names(), ['film.bin']);
  });

  it('goes on by itself when the connection is back', async () => {
    await show();
    await page.context().setOffline(true);
    await page.setInputFiles('#upload-files-input', local('late.txt', 'late'));
    await see('waiting for the connection');
    await page.context().setOffline(false);
    await row('late.txt').waitFor();
  });

  it('begins an upload again that is stuck, and knows its own file after a lost answer', async () => {
    const url = '**/v1/files/stuck.txt?*';
    let tries = 0;
    await page.route(url, async (route) => {
      if (++tries === 1) return;
      const { pathname, search } = new URL(route.request().url());
      await fixture.ask(`${pathname}${search}`, { method: 'PUT', body: 'late' });
      await route.abort();
    });
    await page.clock.install();
    await show();
    await page.setInputFiles('#upload-files-input', local('stuck.txt', 'late'));
    await until('the upload has begun', () => tries === 1);
    await page.clock.runFor(121_000);
    await page.locator('#transfers').waitFor({ state: 'hidden' });
    assert.deepEqual([tries, await fixture.otherReads('stuck.txt')], [2, 'late']);
  });

  it('removes the parts of an upload that is cancelled', async () => {
    await page.route(`**/v1/uploads/*/${PART}`, (route) => route.abort());
    await show();
    await page.setInputFiles('#upload-files-input', local('large.bin', new Uint8Array(PART + 1)));
    await see('waiting for the connection');
    await page.getByRole('button', { name: 'Cancel all' }).click();
    await page.locator('#transfers').waitFor({ state: 'hidden' });
    assert.deepEqual(await names(), []);
  });

  it('asks before it replaces a file, and leaves an equal one alone', async () => {
    await fixture.put('notes', 'old');
    await show();
    const file = local('notes', 'new');
    await page.setInputFiles('#upload-files-input', file);
    const replaced = page.waitForResponse((response) => response.request().method() === 'PUT');
    await page.getByRole('button', { name: 'Replace' }).click();
    await replaced;
    await page.locator('#transfers').waitFor({ state: 'hidden' });
    assert.equal(await fixture.otherReads('notes'), 'new');
    const { headers } = await fixture.ask('/v1/files/notes');
    await page.setInputFiles('#upload-files-input', file);
    await see('Not sent: a file of this name, size and time');
    assert.equal((await fixture.ask('/v1/files/notes')).headers.etag, headers.etag);
  });

  it('does not take the answer to one question for another', async () => {
    await fixture.put('notes', 'old');
    await fixture.put('precious', 'kept');
    await show();
    await row('precious').getByRole('checkbox').check();
    await page.click('#delete');
    const looked = page.waitForResponse(/\/v1\/stat\/notes/);
    await page.setInputFiles('#upload-files-input', local('notes', 'new'));
    await looked;
    await page.locator('#transfers').waitFor({ state: 'hidden' });
    assert.equal(await page.textContent('#ask-title'), 'Delete?');
    await page.click('#ask-cancel');
    const replaced = page.waitForResponse((response) => response.request().method() === 'PUT');
    await page.getByRole('button', { name: 'Replace' }).click();
    await replaced;
    assert.equal(await fixture.otherReads('notes'), 'new');
    assert.equal(await fixture.otherReads('precious'), 'kept');
  });

  it('works by keyboard alone', async () => {
    for (const name of ['a', 'b', 'c', 'd']) await fixture.put(name, name);
    await fixture.ask('/v1/mkdir/target', { method: 'POST' });
    await show();
    await row('a').getByRole('link').focus();
    await press('ArrowDown', 'Shift+ArrowDown', 'Delete');
    await see('These 2 entries will be gone');
    await press('Tab', 'Enter');
    await row('b').waitFor({ state: 'detached' });
    assert.deepEqual(await names(), ['a', 'd', 'target']);
    assert.equal(await page.locator(':focus').textContent(), 'd');
    await press('F2');
    await page.locator('#ask-input').fill('renamed');
    await press('Enter');
    await row('renamed').waitFor();
    await row('a').getByRole('checkbox').focus();
    await press('Space');
    await page.getByRole('button', { name: 'Move' }).focus();
    await press('Enter');
    await page.locator('#ask-input').fill('/target');
    await press('Enter');
    await row('a').waitFor({ state: 'detached' });
    assert.equal(await fixture.otherReads('target/a'), 'a');
  });

  it('sorts the whole folder, and follows other clients without losing its place', async () => {
    for (let i = 1; i <= 230; i++) await fixture.otherWrites(`f${i}`, i === 229 ? 'largest' : '');
    await fixture.ask('/v1/mkdir/zoo', { method: 'POST' });
    const first = async () => (await page.locator('#entries a').allTextContents()).slice(0, 3);
    await page.clock.install();
    await show();
    assert.deepEqual(await first(), ['zoo', 'f1', 'f2']);
    await page.getByRole('button', { name: 'Size' }).click();
    await row('f229').waitFor();
    assert.deepEqual(await first(), ['zoo', 'f229', 'f230']);
    await page.getByRole('button', { name: 'Name', exact: true }).click();
    await row('f1').waitFor();
    // The last row that is shown. New entries push it beyond the first page.
    await row('f199').getByRole('checkbox').check();
    const before = (await row('f199').boundingBox())?.y ?? Number.NaN;
    for (const name of ['a1', 'a2', 'a3']) await fixture.otherWrites(name, '');
    await page.clock.fastForward(60_000);
    await row('a3').waitFor();
    assert.equal(await page.locator(':checked:focus').getAttribute('aria-label'), 'Select f199');
    assert.ok(Math.abs(((await row('f199').boundingBox())?.y ?? Number.NaN) - before) <= 1);
  });

  it('shows the characters with which a name could pass for another', async () => {
    await fixture.otherWrites('rtl\u202etxt.exe', 'text');
    await show();
    await row('rtl[U+202E]txt.exe').getByRole('checkbox').check();
    await page.getByRole('button', { name: 'Delete', exact: true }).click();
    await see('“rtl[U+202E]txt.exe” will be gone');
    await press('Escape');
    await row('rtl[U+202E]txt.exe').getByRole('link').click();
    await page.locator('#preview-content pre').waitFor();
    assert.doesNotMatch(await page.content(), /\u202e/);
  });

  it('searches below the folder, and saves the selection as a ZIP file', async () => {
    for (const name of ['x/Report', 'x/y/report', 'x/other']) {
      await fixture.ask(`/v1/files/${name}?parents`, { method: 'PUT', body: 'x' });
    }
    await show();
    await page.getByRole('searchbox').fill('report');
    await press('Enter');
    await see('2 results');
    await page.getByRole('checkbox', { name: 'Select all' }).check();
    const download = page.waitForEvent('download');
    await page.getByRole('button', { name: 'Download' }).click();
    const zip = readFileSync(await (await download).path(), 'latin1');
    assert.ok(zip.includes('x/Report') && zip.includes('x/y/report') && !zip.includes('x/other'));
  });

  it('shows versions, deleted files and an earlier folder, and brings them back', async (t) => {
    const history = await GatewayHistory.of(fixture);
    t.after(() => history.stop());
    const { files, meta } = history;
    const button = (name: string | RegExp) => page.getByRole('button', { name, exact: true });
    await files.write('/notes.txt', 'first draft');
    await files.write('/<b>gone.txt', 'nearly lost');
    await files.write('/sub/key', 'secret', { parents: true });
    await meta.snapshots.take('monday', '/', false);
    await history.moment();
    await files.write('/notes.txt', 'second draft');
    await files.remove('/<b>gone.txt');
    await files.remove('/sub', { recursive: true });
    await meta.snapshots.purge('/sub/key');
    await show();

    await row('notes.txt').getByRole('checkbox').check();
    await button('Versions').click();
    await button(/^Preview the version/)
      .last()
      .click();
    await see('first draft');
    await press('Escape');
    await button(/^Restore the version/).click();
    await page.locator('#ask-confirm').click();
    await see('What had its name is now');
    assert.equal(await files.readText('/notes.txt'), 'first draft');
    await page.locator('#past-close').click();

    await button('Deleted').click();
    await button('Undelete <b>gone.txt').click();
    await row('<b>gone.txt').waitFor();
    await page.locator('#past-close').click();

    await button('Earlier').click();
    await page.getByRole('link', { name: 'monday' }).click();
    await see('as it was at monday');
    await row('sub').getByRole('checkbox').check();
    assert.ok(await page.locator('#delete').isDisabled());
    await button('Restore').click();
    await button('Bring back the others').click();
    await see('Restored “sub”');
    await page.getByRole('link', { name: 'sub' }).click();
    await row('key').getByText('not kept').waitFor();
    await page.getByRole('link', { name: 'Back to the present' }).click();
    await see('This folder is empty');
  });

  it('does not say after an undeletion that nothing was deleted', async (t) => {
    const history = await GatewayHistory.of(fixture);
    t.after(() => history.stop());
    await history.files.write('/main.tex', 'thesis');
    await history.moment();
    await history.files.remove('/main.tex');
    await show();
    await page.click('#deleted');
    await page.getByRole('button', { name: 'Undelete main.tex' }).click();
    await see('“main.tex” is back.');
    await see('Nothing else was deleted here.');
  });

  it('previews no refusal as the text of a file', async () => {
    await fixture.put('notes.txt', 'text');
    await show();
    await page.route('**/v1/files/notes.txt', (route) =>
      route.request().method() === 'GET' ? route.fulfill({ status: 503, body: 'busy' }) : route.continue(),
    );
    await page.getByRole('link', { name: 'notes.txt' }).click();
    const shown = await page.locator('#preview-content > :not(.note)').textContent();
    assert.equal(shown, 'The gateway cannot do this at the moment. Try again soon.');
  });

  it('previews pictures, texts and PDFs, and runs no script of the tree', async () => {
    const script = '<script>document.documentElement.dataset.ran = "yes"</script>';
    await fixture.put(
      '1.svg',
      `<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9">${script}</svg>`,
    );
    await fixture.put('2.html', `<p>plain</p>${script}`);
    await fixture.put('3.pdf', '%PDF-1.4 not really');
    await show();
    await page.getByRole('link', { name: '1.svg' }).click();
    await page.locator('#preview-content img').waitFor();
    assert.equal(await page.locator('#preview-content img').evaluate((image) => image.clientWidth), 9);
    await press('ArrowRight');
    await see(script);
    await press('ArrowRight');
    await page.locator('#preview-content iframe').waitFor();
    assert.equal(await page.locator('html').getAttribute('data-ran'), null);
    await press('Escape');
    await page.locator('#preview').waitFor({ state: 'hidden' });
  });
});

it('the page of a real cluster shows a dead server, is accessible, and fits wide and narrow screens', async (test) => {
  const port = await freePorts(1);
  const cluster = await TestCluster.start('--http-port', String(port));
  const run = readRun(cluster.data)!;
  test.after(() => process.kill(run.pid, 'SIGCONT'));
  test.after(() => cluster.remove());
  writeFileSync(cluster.path('a.txt'), randomBytes(MIB), { flush: true });
  // The supervisor would start the server again.
  process.kill(run.pid, 'SIGSTOP');
  process.kill(run.servers[2]!.pid, 'SIGKILL');
  const browser = await launched();
  test.after(() => browser.close());
  for (const [colorScheme, ...widths] of [
    ['light', 1280, 390],
    ['dark', 390, 1280],
  ] as const) {
    for (const width of widths) {
      const context = await browser.newContext({ colorScheme, viewport: { width, height: 900 } });
      const page = await context.newPage();
      for (const [part, shown] of [
        ['', '#entries tr'],
        ['#/?at=-0s', '.in-past #entries tr'],
        ['#cluster', '#nodes tr.down'],
      ] as const) {
        await page.goto(`http://127.0.0.1:${port}/${part}`);
        await page.locator(shown).first().waitFor();
        await assertAccessible(page, `${colorScheme} ${width} ${part}`);
      }
      await page.locator('#summary', { hasText: 'Lacking copies1every block' }).waitFor();
      // The death of s3 changes the figure, and other tests use the disk meanwhile.
      await until('the page shows the free space of df', async () => {
        const summary = (await page.textContent('#summary')) ?? '';
        const [, free, unit = ''] = /Free for files([\d.]+) (.iB)/.exec(summary) ?? [];
        const shownBytes = Number(free) * 1024 ** ['B', 'KiB', 'MiB', 'GiB', 'TiB'].indexOf(unit);
        const { bavail, bsize } = statfsSync(cluster.path());
        return Math.abs(shownBytes / (bavail * bsize) - 1) < 0.1;
      });
      await page.locator('#history', { hasText: 'History is kept for1 d' }).waitFor();
      assert.equal(await page.locator('#ring .arc.down').textContent(), 's3 is down');
      const shares = await page.locator('#nodes [data-label=Share]').allTextContents();
      assert.equal(Math.round(shares.reduce((sum, text) => sum + Number.parseFloat(text), 0)), 100);
      assert.match((await page.locator('.u-value').first().textContent()) ?? '', /^\d\d:\d\d:\d\d$/);
      await context.close();
    }
  }
});
