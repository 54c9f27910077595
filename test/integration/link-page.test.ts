import assert from 'node:assert/strict';
import { it } from 'node:test';
import { connect } from '../../src/library/index.ts';
import { assertAccessible, launched } from '../support/browser/browser.ts';
import { PeopleSite } from '../support/processes/people-site.ts';
import { until } from '../support/processes/test-cluster.ts';

/** One second of silence: 8,000 samples of one byte. */
const SOUND = Buffer.concat([
  Buffer.from(
    '52494646641f000057415645666d74201000000001000100401f0000401f00000100080064617461401f0000',
    'hex',
  ),
  Buffer.alloc(8_000, 0x80),
]);

it('a browser lists the folder of a link, plays its sound, and runs none of its pages', async (t) => {
  const site = await PeopleSite.make();
  t.after(() => site.close());
  await site.start(1);
  const token = await site.token('add', 'alice', '--root', '--token');
  await using tree = await connect({ servers: site.group.addresses(), keyFile: site.file('cluster.key') });
  const files = {
    'a.wav': SOUND,
    'a.html': '<script>document.title = "ran"</script>',
    [`sub/${'long'.repeat(50)}`]: '',
  };
  for (const [name, content] of Object.entries(files)) {
    await tree.write(`/pub/${name}`, content, { parents: true });
  }
  const { url } = JSON.parse((await site.done('/v1/links/pub', { method: 'POST', token })).text);
  const browser = await launched();
  t.after(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  const referers: string[] = [];
  page.on('request', (request) => void referers.push(request.headers()['referer'] ?? ''));
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    await page.goto(`${site.origin}/s/wrong/`);
    await assertAccessible(page, `a wrong link at ${width}`);
    await page.goto(site.origin + url);
    await page.click('text=sub/');
    await page.waitForSelector('text=Folder above');
    await assertAccessible(page, `a folder at ${width}`);
    await page.click('text=Folder above');
  }
  const [download] = await Promise.all([page.waitForEvent('download'), page.click('text=a.html')]);
  assert.deepEqual([download.suggestedFilename(), await page.title()], ['a.html', 'pub']);
  const [zip] = await Promise.all([page.waitForEvent('download'), page.click('text=as ZIP')]);
  assert.deepEqual([zip.suggestedFilename(), await zip.failure()], ['pub.zip', null]);
  await page.click('text=a.wav');
  await page.waitForURL('**/a.wav');
  await until(
    'the sound is loaded',
    async () => (await page.evaluate("document.querySelector('video')?.duration")) === 1,
  );
  assert.deepEqual(
    referers.filter((each) => each !== ''),
    [],
  );
  await tree.remove('/pub', { recursive: true });
  await page.context().addCookies([{ name: 'ringfs-token', value: token, url: site.origin }]);
  await page.goto(`${site.origin}/#links`);
  await page.waitForSelector('#own-links >> text=This link no longer works');
});
