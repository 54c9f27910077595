import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import path from 'node:path';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';
import type { Browser, Page, Route } from 'playwright-core';
import { readRun } from '../../src/admin/discovery/run-state.ts';
import { assertAccessible, launched, photograph } from '../support/browser/browser.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { TestCluster, until } from '../support/processes/test-cluster.ts';

/**
 * The page skips and hides nothing in silence, marks old figures, and speaks plain words. All cases
 * share one real cluster, and those of a screen share one page.
 */

useCommandThread();

const MIB = 2 ** 20;
const ALICE = 61_001;
/** More than one request of the page brings. Their names do not fit into one address. */
const MANY = 1_100;
/** Names of errno, of processes and of moments. */
const JARGON = /\bE[A-Z]{3,}\b|[a-z]:\d+:|@\d+|\binode\b/;

let cluster: TestCluster;
let browser: Browser;
let base: string;
let page: Page;

const run = (...args: string[]): Promise<string> => succeeds(...args, '--data', cluster.data);
const see = (text: string | RegExp) => page.getByText(text).filter({ visible: true }).first().waitFor();
const button = (name: string | RegExp) => page.getByRole('button', { name, exact: true });
const row = (name: string) => page.locator('#entries tr', { has: page.getByText(name, { exact: true }) });
const upload = (files: Parameters<Page['setInputFiles']>[1]) =>
  page.setInputFiles('#upload-files-input', files);
const filled = (name: string, size: number) => ({ name, mimeType: '', buffer: Buffer.alloc(size, 1) });

function write(name: string, content: string | Uint8Array = ''): void {
  fs.mkdirSync(path.dirname(cluster.path(name)), { recursive: true });
  fs.writeFileSync(cluster.path(name), content, { flush: content.length > 0 });
}

async function open(folder: string, shown: string): Promise<void> {
  await page.goto(`${base}/#/${folder}/`);
  await row(shown).waitFor();
}

async function answer(text: string): Promise<void> {
  await page.fill('#ask-input', text);
  await page.keyboard.press('Enter');
}

/** On a phone, the actions of the folder are in a menu. */
async function folderAction(name: string): Promise<void> {
  if (await button('More actions').isVisible()) await button('More actions').click();
  await button(name).click();
}

/** Checks the words and the width of what the page shows. */
async function look(name: string): Promise<void> {
  assert.doesNotMatch(await page.evaluate<string>('document.body.innerText'), JARGON, name);
  assert.equal(await page.evaluate('document.documentElement.scrollWidth > innerWidth'), false, name);
  await photograph(page, name);
}

/** Holds back the requests to `url`. The result lets them go on. */
async function hold(url: string): Promise<() => Promise<void>> {
  const held: Route[] = [];
  await page.route(url, (route) => void held.push(route));
  return async () => {
    await page.unroute(url);
    for (const route of held) await route.continue().catch(() => undefined);
  };
}

/** The addresses of the uploads with content that the page begins during `work`. */
async function sentDuring(work: () => Promise<void>): Promise<string[]> {
  const sent: string[] = [];
  const note = (request: { url(): string; resourceType(): string }): void => {
    if (request.resourceType() === 'xhr') sent.push(request.url());
  };
  page.on('request', note);
  await work();
  page.off('request', note);
  return sent;
}

before(async () => {
  const port = await freePorts(1);
  base = `http://127.0.0.1:${port}`;
  [cluster, browser] = await Promise.all([TestCluster.startSingle('--http-port', String(port)), launched()]);
  for (let i = 0; i < MANY; i++) write(`many/a picture of the summer ${i}`);
  write('space/large', Buffer.alloc(8 * MIB, 1));
  write('space/six/data', Buffer.alloc(6 * MIB, 1));
  const odd = Buffer.concat([Buffer.from(cluster.path('space/caf')), Buffer.of(0xe9)]);
  fs.mkdirSync(Buffer.concat([odd, Buffer.from('/inner')]), { recursive: true });
  write('find/Résumé.pdf', 'x');
});
after(async () => {
  await browser.close();
  await cluster.remove();
});

for (const width of [1280, 390]) {
  describe(`the web page at ${width} pixels`, () => {
    const top = `w${width}`;
    const complaints: string[] = [];

    before(async () => {
      const colorScheme = width > 400 ? 'light' : 'dark';
      page = await (await browser.newContext({ colorScheme, viewport: { width, height: 844 } })).newPage();
      page.on('pageerror', (error) => complaints.push(error.message));
      await page.clock.install();
    });
    // Requests may slip through while the browser begins to intercept, so that begins early.
    beforeEach(() => page.route('**/never', (route) => route.abort()));
    afterEach(async () => {
      await page.unrouteAll();
      assert.deepEqual(complaints.splice(0), []);
    });
    after(() => page.context().close());

    it('says that it has not sent files of the same size and time, and sends them on request', async () => {
      const locals = ['a', 'b'].map((name) => path.resolve(name));
      for (const local of locals) {
        const remote = `${top}/alike/${path.basename(local)}`;
        write(remote, 'old');
        fs.writeFileSync(local, 'new');
        for (const file of [local, cluster.path(remote)]) fs.utimesSync(file, 1e9, 1e9);
      }
      await open(`${top}/alike`, 'a');
      await upload(locals);
      await page.getByText('Which files?').click();
      await see(`/${top}/alike/b`);
      await look('alike');
      await button('Replace anyway 2 files').click();
      await page.locator('#transfers').waitFor({ state: 'hidden' });
      for (const name of ['a', 'b']) {
        assert.equal(fs.readFileSync(cluster.path(top, 'alike', name), 'utf8'), 'new');
      }
    });

    it('refuses an upload that cannot fit before it is sent, and follows the space', async () => {
      write(`${top}/tight/old`, Buffer.alloc(MIB, 1));
      await run('quota', 'set', `/${top}/tight`, '--bytes', '3M');
      await open(`${top}/tight`, 'old');
      const refused = await sentDuring(async () => {
        await upload(filled('big', 2.5 * MIB));
        await see('It does not fit: it needs 2.5 MiB, and 2.0 MiB are free.');
        await look('no-room');
        await button(/^Try again/).click();
        await button(/^Dismiss/).click();
      });
      assert.deepEqual(refused, []);
      const oneOfTwo = await sentDuring(async () => {
        await upload([filled('one', 1.5 * MIB), filled('two', 1.5 * MIB)]);
        await see('it needs 1.5 MiB, and 512.0 KiB are free');
        await button(/^Dismiss/).click();
      });
      assert.equal(oneOfTwo.length, 1);
      // The replaced file gives its room back.
      await upload(filled('old', 1.25 * MIB));
      await button('Replace').click();
      await see('2.8 MiB of 3.0 MiB');
      await run('quota', 'set', `/${top}/tight`, '--bytes', '4M');
      await page.clock.fastForward(10_000);
      await see('2.8 MiB of 4.0 MiB');
    });

    it('knows the quota of the person into whose folder an administrator uploads', async () => {
      const uid = ALICE + width;
      write(`${top}/hers/note`);
      fs.chownSync(cluster.path(top, 'hers'), uid, uid);
      await run('quota', 'set', '--user', String(uid), '--bytes', '1M');
      await open(`${top}/hers`, 'note');
      const sent = await sentDuring(async () => {
        await upload(filled('gift', 2 * MIB));
        await see('it needs 2.0 MiB, and 1.0 MiB are free');
        await button(/^Dismiss/).click();
      });
      assert.deepEqual(sent, []);
    });

    it('selects all entries of a large folder, or says that it has not', async () => {
      await open('many', 'a picture of the summer 0');
      const all = page.locator('#select-all');
      await all.check();
      await see('1,100 selected');
      await look('select-all');
      const download = page.waitForEvent('download');
      await page.click('#download');
      const zip = fs.readFileSync(await (await download).path(), 'latin1');
      assert.equal(new Set(zip.match(/summer \d+/g)).size, MANY);
      await all.uncheck();
      await page.route('**/v1/list/many/*limit=1024*', (route) => route.abort());
      await all.click();
      await see('Only the 200 entries that are shown are selected. The gateway does not answer.');
      assert.equal(await all.isChecked(), false);
      await all.click();
      assert.equal(await page.textContent('#selected-count'), 'Nothing selected');
    });

    it('acts on the entries without a row too, and names each one that fails', async () => {
      for (let i = 0; i < 203; i++) write(`${top}/sweep/f${i}`);
      await open(`${top}/sweep`, 'f0');
      await page.check('#select-all');
      await see('203 selected');
      await page.getByLabel('Select f1', { exact: true }).uncheck();
      const error = { code: 'EAGAIN', message: 'gave up waiting: nothing was tried' };
      await page.route(/sweep\/f[23]$/, (route) => route.fulfill({ status: 503, json: { error } }));
      await page.click('#delete');
      await see('These 202 entries will be gone');
      await page.click('#ask-confirm');
      await page.getByText('Deleting has failed for 2 entries.').waitFor({ timeout: 120_000 });
      await see('“f3”: The servers cannot do this at the moment.');
      await look('failures');
      assert.deepEqual(fs.readdirSync(cluster.path(top, 'sweep')).sort(), ['f1', 'f2', 'f3']);
      await page.route(/sweep\/f1$/, (route) => route.abort());
      await page.check('#select-all');
      await page.click('#delete');
      await page.click('#ask-confirm');
      await see('may or may not have been made. It was stopped, and 2 of 3 entries are untouched.');
    });

    it('refuses a blank name, and moves to a folder that is typed without a path', async () => {
      write(`${top}/move/letter`, 'x');
      fs.mkdirSync(cluster.path(top, 'move/sub dir'));
      await open(`${top}/move`, 'letter');
      await row('letter').getByRole('checkbox').check();
      await page.click('#rename');
      await answer('   ');
      await see('A name needs more than spaces.');
      await answer('a/b');
      await see('A name cannot contain a slash.');
      await page.click('#ask-cancel');
      await page.click('#move');
      await answer('/sub dir');
      await see('There is no folder “/sub dir/”.');
      await look('move');
      await answer('sub dir');
      await row('letter').waitFor({ state: 'detached' });
      assert.deepEqual(fs.readdirSync(cluster.path(top, 'move/sub dir')), ['letter']);
    });

    it('closes a preview on Back, and stays in the folder', async () => {
      write(`${top}/back/inner/poem.txt`, 'tulip');
      await open(`${top}/back`, 'inner');
      await page.getByRole('link', { name: 'inner' }).click();
      await page.getByRole('link', { name: 'poem.txt' }).click();
      await see('tulip');
      await page.goBack();
      await page.locator('#preview').waitFor({ state: 'hidden' });
      assert.equal(new URL(page.url()).hash, `#/${top}/back/inner/`);
      // After Close, one Back leaves the folder.
      await page.getByRole('link', { name: 'poem.txt' }).click();
      await page.click('#preview-close');
      await page.evaluate('history.back()');
      await row('inner').waitFor();
    });

    it('finds names without their accents, and says when a search was cut off', async () => {
      await page.route(/name=cut$/, (route) => route.fulfill({ body: '{"looked":1000}\n' }));
      await open('find', 'Résumé.pdf');
      await page.getByRole('searchbox').fill('resume');
      await page.keyboard.press('Enter');
      await see(/^1 result\.$/);
      await page.getByRole('searchbox').fill('cut');
      await page.keyboard.press('Enter');
      await see('The search did not reach its end');
      await see('Nothing was found.');
      await look('search');
    });

    it('restores beside a file that keeps its extension, and lists only deletions as deleted', async () => {
      const folder = `${top}/past`;
      const url = `${base}/v1/files/${folder}`;
      for (const name of ['report.txt', 'gone', 'before']) {
        await fetch(`${url}/${name}?parents`, { method: 'PUT', body: 'first' });
      }
      const { headers } = await fetch(`${url}/?at=-0s`);
      await fetch(`${url}/report.txt`, { method: 'PUT', body: 'second' });
      await fetch(`${url}/gone`, { method: 'DELETE' });
      fs.renameSync(cluster.path(folder, 'before'), cluster.path(folder, 'after'));
      await open(folder, 'after');
      await row('report.txt').getByRole('checkbox').check();
      await page.click('#versions');
      await button(/^Restore the version/).click();
      await page.click('#ask-confirm');
      await see(/What had its name is now “report\.replaced-[^”]*Z\.txt”/);
      await see('through the gateway');
      await look('versions');
      await page.click('#past-close');

      // A folder is restored in a private folder, which history then knows as deleted.
      await fetch(`${base}/v1/mkdir/${folder}/.ringfs-restore-0123`, { method: 'POST' });
      await fetch(`${url}/?at=-0s`);
      await fetch(`${url}/.ringfs-restore-0123`, { method: 'DELETE' });
      await fetch(`${url}/?at=-0s`);
      await folderAction('Deleted');
      await button('Undelete gone').waitFor();
      assert.deepEqual(await page.locator('#past-rows th').allInnerTexts(), ['gone']);
      await look('deleted');
      await button('Show 1 that was renamed or moved').click();
      await button('Preview before').waitFor();
      assert.equal(await button(/^Undelete/).count(), 0);
      await page.click('#past-close');
      const told = await run('history', `/${folder}`);
      assert.match(told, /moved before +not deleted/);
      assert.doesNotMatch(told, /ringfs-restore/);

      fs.mkdirSync(cluster.path(folder, 'young'));
      await page.goto(`${base}/#/${folder}/young/?at=${headers.get('ringfs-at')}`);
      await see('This folder did not exist at that time.');
      assert.ok(await page.locator('#message').isHidden());
      await look('earlier');
      await page.goto(`${base}/#/${folder}/?at=2001-01-01T00:00:00.000Z`);
      await see('History has not kept this folder for that time.');
    });

    it('shows usage that adds up, a sign of loading, and folders whose names are no UTF-8', async () => {
      await page.goto(`${base}/#usage/space/`);
      const rows = page.locator('#by-folder tr');
      await rows.getByRole('link', { name: 'six' }).waitFor();
      assert.deepEqual(await rows.locator('[data-label=Used]').allTextContents(), [
        '6.0 MiB',
        '0 B',
        '8.0 MiB',
      ]);
      assert.equal(await rows.last().locator('[data-label=Files]').textContent(), '1');
      await see('14.0 MiB');
      await rows.last().scrollIntoViewIfNeeded();
      await look('usage');
      const release = await hold('**/v1/usage/**');
      await rows.getByRole('link', { name: 'caf\ufffd' }).click();
      await page.locator('#usage-crumbs').getByText('caf\ufffd').waitFor();
      assert.deepEqual(await rows.allTextContents(), ['Loading …']);
      await release();
      await rows.getByRole('link', { name: 'inner' }).click();
      await see('This folder is empty.');
      await page.locator('#usage-crumbs').getByText('space').click();
      await rows.getByRole('link', { name: 'Files directly in this folder' }).click();
      await row('large').waitFor();
    });

    it('marks the clients as old while their request waits, and lets a slow request finish', async () => {
      await page.goto(`${base}/#clients`);
      await page.locator('#sessions th').first().waitFor();
      const waiting = page.waitForRequest('**/v1/sessions');
      const release = await hold('**/v1/sessions');
      await page.clock.runFor(3_000);
      await waiting;
      for (let seconds = 0; seconds < 20; seconds += 5) {
        const alive = page.waitForResponse(/healthz$/);
        await page.clock.runFor(5_000);
        await alive;
      }
      await see(/These figures are old, from .* The page waits for newer ones\./);
      await look('clients-old');
      await release();
      await page.locator('#clients > .age').waitFor({ state: 'hidden' });
    });

    it('advises a backup, and claims no health while the gateway hangs', async (t) => {
      await page.goto(`${base}/#cluster`);
      await page.locator('#findings').getByText('No backup of all files is known.').waitFor();
      const tile = page.locator('#summary dd').first();
      assert.deepEqual([await tile.textContent(), await page.textContent('#health')], ['ok', 'ok']);
      await look('cluster');
      const pid = readRun(cluster.data)!.gatewayPid!;
      t.after(() => process.kill(pid, 'SIGCONT'));
      process.kill(pid, 'SIGSTOP');
      await until('the page has noticed the silence', async () => {
        await page.clock.runFor(10_000);
        const told = await page.locator('#health, #cluster > .age').allInnerTexts();
        return told.every((text) => text.includes('The gateway does not answer.'));
      });
      assert.equal(await tile.textContent(), 'unknown');
      await see('The present state is not known.');
      await look('cluster-hung');
      // On a wide screen, the table of the nodes may scroll if the machine is slow.
      if (width < 400) await assertAccessible(page, 'old figures');
      process.kill(pid, 'SIGCONT');
      await page.locator('#cluster > .age').waitFor({ state: 'hidden' });
      await page.locator('#health', { hasText: /^ok$/ }).waitFor();
    });

    it('counts no holes in the size of a backup', async () => {
      write(`${top}/sparse/disk`, Buffer.alloc(MIB, 1));
      fs.truncateSync(cluster.path(top, 'sparse/disk'), 1024 * MIB);
      const place = path.resolve(`backups-${width}`);
      if (width > 400) assert.match(await run('status'), /no backup is known/);
      const made = await run('backup', 'create', place, '--path', `/${top}/sparse`, '--force');
      assert.match(made, /1 file, 1 directory, 1\.0 MiB without holes/);
      await page.clock.fastForward(10_000);
      await page.locator('#backups tr', { hasText: top }).getByText('1.0 MiB').waitFor();
    });
  });
}
