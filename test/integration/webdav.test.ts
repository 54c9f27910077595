import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { chromium } from 'playwright-core';
import { basic, DavClient, submit } from '../support/mount/dav-client.ts';
import { untilConfined } from '../support/processes/confined-login.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { sh, shAsync, TestCluster, until } from '../support/processes/test-cluster.ts';

const MIB = 2 ** 20;
const ODD_NAMES = [
  'with space',
  ' spaces around ',
  '100% #1?&=+;',
  '%41',
  `<a href="x">&amp;'`,
  'back\\slash:*|',
  'größe 日本語 😀',
  'de\u0301compose\u0301',
  '-dash',
  '.hidden',
  'dot.',
  'n'.repeat(200),
];

/** Each odd name is a folder, and a file in that folder. */
function makeTree(top: string): string {
  for (const name of ODD_NAMES) {
    mkdirSync(path.join(top, name), { recursive: true });
    writeFileSync(path.join(top, name, name), name);
  }
  mkdirSync(path.join(top, 'empty folder'));
  writeFileSync(path.join(top, 'empty'), '');
  writeFileSync(path.join(top, 'large'), randomBytes(5 * MIB));
  return top;
}

describe('WebDAV with real clients, beside a mount', () => {
  const local = mkdtempSync(path.join(tmpdir(), 'ringfs-dav-'));
  const tree = makeTree(path.join(local, 'tree'));
  let cluster: TestCluster;
  let alice: DavClient;
  let [url, token] = ['', ''];
  const home = (...names: string[]): string => cluster.path('home', 'alice', ...names);
  const command = (...args: string[]): Promise<string> => succeeds(...args, '--data', cluster.data);
  const assertSame = (copy: string): Promise<string> => shAsync(`diff -r ${tree} ${copy}`);
  const served = (): Promise<boolean> =>
    until(
      'the gateway takes the token',
      async () => (await alice.status('PROPFIND', '', { depth: '0' })) === 207,
    );

  before(async () => {
    const port = await freePorts(1);
    url = `http://127.0.0.1:${port}/dav/`;
    cluster = await TestCluster.startSingle('--http-port', String(port), '--http-login');
    token = (await command('client', 'home', 'alice', '--owner', '1001:1001', '--quota', '64M')).trim();
    await command('client', 'set', 'alice', '--path', '/home/alice');
    alice = new DavClient(port, basic('alice', token));
    await untilConfined(url, token, '/home/alice');
  });
  after(async () => {
    await cluster.remove();
    rmSync(local, { recursive: true });
  });

  it('passes all tests of litmus, without a warning', async () => {
    const output = await shAsync(`cd ${local}; litmus --keep-going ${url} alice ${token}`);
    const passed = [...output.matchAll(/summary for `(\w+)': of (\d+) tests run: \2 passed, 0 failed/g)];
    assert.deepEqual(
      passed.map(([, suite]) => suite),
      ['basic', 'copymove', 'props', 'locks', 'http'],
      output,
    );
    assert.doesNotMatch(output, /WARNING|skipped/i);
  });

  it('lets rclone copy a tree with odd names both ways', async () => {
    const rclone = (words: string): Promise<string> =>
      shAsync(
        `RCLONE_WEBDAV_PASS=$(echo ${token} | rclone obscure -) rclone --config ${local}/rclone.conf --retries 1 ` +
          `--webdav-url ${url} --webdav-user alice ${words}`,
      );
    await rclone(`copy --create-empty-src-dirs ${tree} :webdav:rclone`);
    sh(`echo old >${local}/old; touch -d @1000000000 ${local}/old`);
    await rclone(`copy --webdav-vendor owncloud ${local}/old :webdav:timed`);
    assert.equal(statSync(home('timed', 'old')).mtimeMs, 1e12);
    await assertSame(home('rclone'));
    assert.equal(statSync(home('rclone', 'large')).uid, 1001);
    sh(`cp -r ${tree} ${home('mount')}; chown -R 1001:1001 ${home('mount')}`);
    await rclone(`copy --create-empty-src-dirs :webdav:mount ${local}/by-rclone`);
    await assertSame(`${local}/by-rclone`);
    assert.equal(JSON.parse(await rclone('about --quiet --json :webdav:')).total, 64 * MIB);
    for (const name of ['rclone', 'mount', 'timed']) await rclone(`purge :webdav:${name}`);
    assert.deepEqual(
      readdirSync(home()).filter((name) => name !== 'litmus'),
      [],
    );
  });

  it('lets davfs2 copy a tree with odd names both ways', async (t) => {
    // Its daemon runs as the user davfs2.
    const own = mkdtempSync(path.join(tmpdir(), 'ringfs-davfs-'));
    const [point, config] = [path.join(own, 'mnt'), path.join(own, 'davfs2.conf')];
    sh(`chmod 755 ${own}; mkdir ${point}; install -d -m 775 -g davfs2 ${own}/cache`);
    // Newer kernels refuse its default buffer.
    writeFileSync(config, `cache_dir ${own}/cache\ndelay_upload 0\nbuf_size 64\n`);
    sh(`cp -r ${tree} ${home('for-davfs')}; chown -R 1001:1001 ${home('for-davfs')}`);
    await shAsync(
      `echo ${token} | env -i /sbin/mount.davfs ${url} ${point} -o conf=${config},username=alice >${own}/log 2>&1 || { cat ${own}/log; exit 1; }`,
    );
    const pidFile = `/var/run/mount.davfs/${point.slice(1).replaceAll('/', '-')}.pid`;
    t.after(async () => {
      sh(`umount --internal-only ${point}`);
      await until('davfs2 has ended', () => statSync(pidFile, { throwIfNoEntry: false }) === undefined);
      rmSync(own, { recursive: true });
    });
    await shAsync(`cp -r ${tree} ${point}/davfs; cp -r ${point}/for-davfs ${local}/by-davfs`);
    await assertSame(`${local}/by-davfs`);
    await until('davfs2 has sent all files', () =>
      assertSame(home('davfs')).then(
        () => true,
        () => false,
      ),
    );
    await shAsync(`mv ${point}/davfs ${point}/moved; rm -r ${point}/for-davfs`);
    await assertSame(home('moved'));
    rmSync(home('moved'), { recursive: true });
  });

  it('keeps flock(1) and lockf(3) of a mount out, and is kept out by them', async () => {
    const file = home('locked');
    const lockf = 'import fcntl, sys; fcntl.lockf(open(sys.argv[1], "r+"), fcntl.LOCK_EX | fcntl.LOCK_NB)';
    const mountMayLock = (): boolean[] =>
      [spawnSync('flock', ['-n', file, 'true']), spawnSync('python3', ['-c', lockf, file])].map(
        ({ status }) => status === 0,
      );
    const lock = await alice.lock('locked');
    assert.deepEqual(mountMayLock(), [false, false]);
    assert.equal(await alice.put('locked', 'saved', submit(lock)), 204);
    assert.deepEqual([mountMayLock(), readFileSync(file, 'utf8')], [[false, false], 'saved']);
    await alice.unlock('locked', lock);
    assert.deepEqual(mountMayLock(), [true, true]);
    const put = `rclone --config ${local}/rclone.conf --retries 1 --low-level-retries 1 --webdav-url ${url} --webdav-bearer-token ${token} deletefile :webdav:locked`;
    await assert.rejects(shAsync(`flock ${file} ${put}`), /423 Locked/);
    assert.equal(await alice.text('locked'), 'saved');
  });

  it('keeps the old file if the quota is full, and in history after a save', async () => {
    await alice.put('report', 'first');
    const versions = async (): Promise<{ at: string | null; by: { client: string | null } }[]> =>
      JSON.parse(
        String(
          (
            await new DavClient(Number(new URL(url).port), { authorization: `Bearer ${token}` }).ask(
              'GET',
              '/v1/history/report',
            )
          ).body,
        ),
      ).versions;
    const at = await until('history has the file', async () => (await versions())[0]?.at ?? undefined);
    const lock = await alice.lock('report');
    assert.equal(await alice.put('report', Buffer.alloc(70 * MIB, randomBytes(MIB + 1)), submit(lock)), 507);
    assert.deepEqual([await alice.put('report', 'x'), readFileSync(home('report'), 'utf8')], [423, 'first']);
    assert.equal(await alice.put('report', 'second', submit(lock)), 204);
    await alice.unlock('report', lock);
    assert.equal(await command('cat', '--at', at, '/home/alice/report'), 'first');
    assert.match(await command('history', '/home/alice/report'), /alice/);
  });

  it("has the room of a refused upload in the owner's quota at once", async () => {
    const token = (await command('client', 'home', 'bob', '--owner', '1002:1002')).trim();
    await command('client', 'set', 'bob', '--path', '/home/bob');
    await command('quota', 'set', '--user', '1002', '--bytes', '12M');
    const bob = new DavClient(Number(new URL(url).port), basic('bob', token));
    await untilConfined(url, token, '/home/bob');
    assert.equal(await bob.put('large', randomBytes(13 * MIB)), 507);
    assert.equal(await bob.put('fits', randomBytes(8 * MIB)), 201);
  });

  it('lets a browser that remembers the login run no stored page', async (t) => {
    await alice.put('page.html', '<p id="p">inert</p><script>p.textContent = "ran"</script>');
    const executablePath =
      process.env['CHROMIUM'] ?? sh('command -v chromium-headless-shell || command -v chromium').trim();
    const browser = await chromium.launch({ executablePath });
    t.after(() => browser.close());
    const page = await browser.newPage();
    await page.goto(`${url.replace('//', `//alice:${token}@`)}page.html`);
    await page.goto(`${url}page.html`);
    assert.equal(await page.textContent('#p'), 'inert');
    assert.equal((await page.goto(new URL('/v1/list/', url).href))?.status(), 401);
  });

  it('has no locks after a restart of the gateway, and refuses their tokens', async () => {
    const lock = await alice.lock('open');
    await cluster.stop();
    await cluster.up();
    await served();
    assert.equal(spawnSync('flock', ['-n', home('open'), 'true']).status, 0);
    assert.deepEqual([await alice.put('open', 'x', submit(lock)), await alice.tryLock('open')], [412, 200]);
    assert.deepEqual(cluster.loggedErrors(), []);
  });
});
