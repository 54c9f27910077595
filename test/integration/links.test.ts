import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import { forEachLimited } from '../../src/base/async.ts';
import { READDIR_ENTRIES_MAX } from '../../src/base/limits.ts';
import { connect, type RingFs } from '../../src/library/index.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { type Asking, PeopleSite } from '../support/processes/people-site.ts';
import { fails } from '../support/processes/run-ringfs.ts';

useCommandThread();

/** The content of every file that no link may reach. */
const PRIVATE = 'private words';

interface Link {
  readonly id: string;
  readonly url: string;
  readonly path: string;
  readonly problem: string | null;
}

describe('links to files and folders', () => {
  let site: PeopleSite;
  let tree: RingFs;
  let alice: string;
  const made: Link[] = [];

  const write = (path: string, text = 'shared'): Promise<unknown> =>
    tree.write(path, text, { parents: true });
  const statusOf = async (url: string, asking?: Asking): Promise<number> =>
    (await site.ask(url, asking)).status;
  const listed = async (token: string): Promise<Link[]> =>
    JSON.parse((await site.done('/v1/links', { token })).text).links;

  async function link(path: string, token = alice): Promise<Link> {
    const each: Link = JSON.parse((await site.done(`/v1/links/${path}`, { method: 'POST', token })).text);
    made.push(each);
    assert.equal(await statusOf(each.url, { gateway: 1 }), 200);
    return each;
  }

  async function ends({ url }: Link): Promise<void> {
    for (const gateway of [0, 1]) await site.answers(404, url, { gateway });
  }

  before(async () => {
    site = await PeopleSite.make();
    await site.start(2);
    tree = await connect({ servers: [site.group.addresses()], keyFile: site.file('cluster.key') });
    alice = await site.token('home', 'alice', '--owner', '1001:1001');
    await site.confine('alice', alice);
    for (const path of ['/diary', '/home/diary', '/home/alice/diary']) await write(path, PRIVATE);
  });
  after(async () => {
    await tree?.close();
    await site.close();
  });

  it('serve a file, a listing and a ZIP file on every gateway, without a login', async () => {
    await write('/home/alice/pub/sub/a b.txt', '0123456789');
    const [folder, file] = [await link('pub'), await link('pub/sub/a%20b.txt')];
    assert.match(file.url, /^\/s\/[\w-]{48}\/a%20b\.txt$/);
    const part = await site.ask(file.url, { gateway: 1, headers: { range: 'bytes=2-4' } });
    assert.deepEqual([part.status, part.text], [206, '234']);
    assert.equal((await site.ask(file.url, { method: 'HEAD' })).headers['content-length'], '10');
    assert.match((await site.ask(folder.url)).text, /Shared by alice.*href="\.\/sub\/"/s);
    assert.match((await site.ask(`${folder.url}sub/`)).text, /href="\.\/a%20b\.txt"/);
    assert.equal((await site.ask(`${folder.url}sub`)).headers['location'], './sub/');
    assert.equal(await statusOf(folder.url.slice(0, -1)), 302);
    assert.equal((await site.ask(`${folder.url}sub/a%20b.txt`)).text, '0123456789');
    assert.equal((await site.ask(`${folder.url}./sub/a%20b.txt`)).text, '0123456789');
    assert.match((await site.ask(`${folder.url}?zip`)).bytes, /^PK.*sub\/a b\.txt.*0123456789/s);
    for (const method of ['PUT', 'POST', 'DELETE']) assert.equal(await statusOf(file.url, { method }), 405);
    assert.equal(await statusOf('/v1/list/', { token: folder.url.split('/')[2]! }), 401);
  });

  it('give at most what their maker may read at that moment', async () => {
    const top = '/home/alice/rights';
    await write(`${top}/shared/open`);
    await write(`${top}/shared/shut`, PRIVATE);
    await write(`${top}/shared/closed/inner`, PRIVATE);
    await tree.setAttributes(`${top}/shared/shut`, { mode: 0o600 });
    await tree.setAttributes(`${top}/shared/closed`, { mode: 0o700 });
    const [folder, file] = [await link('rights/shared'), await link('rights/shared/open')];
    for (const path of ['shut', 'closed/', 'closed/?zip', 'closed/inner']) {
      for (const method of ['GET', 'HEAD']) assert.equal(await statusOf(folder.url + path, { method }), 404);
      const making = { method: 'POST', token: alice };
      assert.equal(await statusOf(`/v1/links/rights/shared/${path}`, making), 403);
    }
    const { bytes } = await site.ask(`${folder.url}?zip`);
    assert.match(bytes, /NOT-INCLUDED\.txt/);
    assert.doesNotMatch(bytes, /private words|inner/);
    const statuses = (): Promise<number[]> => Promise.all([folder, file].map(({ url }) => statusOf(url)));
    await tree.setAttributes(top, { mode: 0o744 });
    assert.deepEqual(await statuses(), [404, 404]);
    await tree.setAttributes(top, { mode: 0o711 });
    assert.deepEqual(await statuses(), [200, 200]);
    await tree.setAttributes('/home/alice', { mode: 0o600 });
    assert.deepEqual(await statuses(), [404, 404]);
    await tree.setAttributes('/home/alice', { mode: 0o700 });
    await tree.rename(`${top}/shared/open`, `${top}/shared/closed/open`);
    assert.deepEqual(await statuses(), [200, 404]);
    assert.deepEqual((await listed(alice)).slice(0, 2), [{ ...file, problem: 'unreadable' }, folder]);
  });

  it('list all of a large folder on one page, and lead a crawler to no ZIP file', async () => {
    const names = Array.from(
      { length: READDIR_ENTRIES_MAX + 2 },
      (_, at) => `a+b %ä&${String(at).padStart(4, '0')}`,
    );
    await tree.mkdir('/home/alice/many');
    await forEachLimited(names, 64, (name) => tree.mkdir(`/home/alice/many/${name}`));
    const { url } = await link('many');
    const found = [...(await site.ask(url)).text.matchAll(/href="([^"]+)"/g)];
    assert.deepEqual(
      found.map(([, href]) => decodeURIComponent(href!)),
      names.map((name) => `./${name}/`),
    );
  });

  it('reach nothing outside their folder, and nothing of its past', async () => {
    await write('/home/alice/trip/draft', PRIVATE);
    await write('/home/alice/trip/removed', PRIVATE);
    await site.ok('snapshot', 'create', '/', 'before');
    await write('/home/alice/trip/draft');
    await tree.remove('/home/alice/trip/removed');
    await write('/home/alice/trip/moved/file', PRIVATE);
    const ways = { up: '..', near: '../diary', rooted: '/diary', far: '/home/alice/diary', top: '/' };
    for (const [name, target] of Object.entries(ways)) await tree.symlink(target, `/home/alice/trip/${name}`);
    const [{ url }, file] = [await link('trip'), await link('trip/draft')];
    assert.equal(await statusOf(`${url}moved/file`), 200);
    await tree.rename('/home/alice/trip/moved', '/home/alice/moved');
    const attempts = [
      ...['../diary', '%2e%2e/diary', '..%2fdiary', '%252e%252e/diary', '/diary', './../diary', '..\\diary'],
      ...[
        'near',
        'rooted',
        'far',
        'up/diary',
        'up/',
        'top/diary',
        'top/?zip',
        'moved/file',
        'moved/',
        'diary',
      ],
      ...['.snapshots/', '.snapshots/before/draft', '.snapshots/-1s/draft', 'removed', 'removed?at=before'],
    ];
    for (const rest of attempts) {
      assert.match(String(await statusOf(url + rest, { token: alice })), /^40[04]$/, rest);
    }
    const answered = [
      '',
      '?at=before',
      'draft?at=before',
      '?zip',
      '?zip&at=before',
      '?zip&path=up/diary&path=near',
    ];
    for (const target of [...answered.map((rest) => url + rest), file.url.replace('draft', 'diary')]) {
      const { status, bytes } = await site.ask(target);
      assert.equal(status, 200, target);
      assert.doesNotMatch(bytes, /private words|diary|removed|rooted|home/, target);
    }
    assert.equal(await statusOf(`${file.url}/../diary`), 400);
    const forged = [
      url.replace(/.\/$/, (end) => (end === 'A/' ? 'B/' : 'A/')),
      `/s/${file.id}${url.slice(19)}`,
      `/s/${file.id}/`,
    ];
    for (const target of forged) assert.equal(await statusOf(target), 404);
  });

  it('follow a rename, and never lead to an unrelated file or folder of the same name', async () => {
    await write('/home/alice/old/file');
    const [folder, file] = [await link('old'), await link('old/file')];
    await tree.rename('/home/alice/old', '/home/alice/new');
    await write('/home/alice/old/file', PRIVATE);
    for (const url of [`${folder.url}file`, file.url]) assert.equal((await site.ask(url)).text, 'shared');
    await tree.remove('/home/alice/new/file');
    await write('/home/alice/new/file', PRIVATE);
    assert.equal(await statusOf(file.url), 404);
    await tree.remove('/home/alice/new', { recursive: true });
    await write('/home/alice/new/file', PRIVATE);
    for (const url of [folder.url, `${folder.url}file`]) assert.equal(await statusOf(url), 404);
    const lost = (await listed(alice)).filter(({ problem }) => problem === 'lost');
    assert.deepEqual(lost.map(({ id }) => id).sort(), [file.id, folder.id].sort());
    await site.done(`/v1/links?id=${file.id}`, { method: 'DELETE', token: alice });
  });

  it('show each save of their file at once, on every gateway', async (t) => {
    const credentials = {
      accessKeyId: 'app',
      secretAccessKey: await site.token('add', 'app', '--root', '--token'),
    };
    const s3 = new S3({
      endpoint: `http://${site.s3Address}`,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials,
    });
    t.after(() => s3.destroy());
    const object = { Bucket: 'home', Key: 'alice/doc' };
    const [put, doc] = [{ method: 'PUT', token: alice }, '/home/alice/doc'];
    const move = (from: string, to: string) =>
      site.done(`/dav/${from}`, { method: 'MOVE', token: alice, headers: { destination: `/dav/${to}` } });
    await site.done('/v1/files/draft', { ...put, body: 'restore' });
    const { url } = await link('draft');
    await move('draft', 'doc');
    await site.ok('snapshot', 'create', '/', 'drafted');
    const saves: Record<string, (body: string) => Promise<unknown>> = {
      page: (body) => site.done('/v1/files/doc', { ...put, body }),
      webdav: (body) => site.done('/dav/doc', { ...put, body }),
      large: (body) => site.done('/dav/doc', { ...put, body: body.padEnd(300_000) }),
      parts: async (body) => {
        const id = 'a'.repeat(32);
        await site.done(`/v1/uploads/${id}/0`, { ...put, body });
        await site.done(`/v1/files/doc?upload=${id}&size=${body.length}`, put);
      },
      s3: (Body) => s3.putObject({ ...object, Body }),
      multipart: async (Body) => {
        const upload = { ...object, UploadId: (await s3.createMultipartUpload(object)).UploadId };
        const { ETag } = await s3.uploadPart({ ...upload, PartNumber: 1, Body });
        await s3.completeMultipartUpload({
          ...upload,
          MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
        });
      },
      library: (body) => write(doc, body),
      office: async (body) => {
        await site.done('/dav/new.tmp', { ...put, body });
        await move('doc', 'old.tmp');
        await move('new.tmp', 'doc');
        await site.done('/dav/old.tmp', { method: 'DELETE', token: alice });
      },
      removing: async (body) => {
        await site.done('/dav/new.tmp', { ...put, body });
        await site.done('/dav/doc', { method: 'DELETE', token: alice });
        assert.equal(await statusOf(url), 404);
        await move('new.tmp', 'doc');
      },
      emacs: (body) => tree.rename(doc, `${doc}~`).then(() => write(doc, body)),
      restore: () => site.done('/v1/restore/doc?at=drafted&replace', { method: 'POST', token: alice }),
    };
    for (const [name, save] of Object.entries(saves)) {
      await save(name);
      for (const gateway of [0, 1]) assert.equal((await site.ask(url, { gateway })).text.trim(), name);
    }
  });

  it('stop at once when their folder or file leaves the directory of the maker', async () => {
    await write('/home/alice/handed/over/file');
    const links = [await link('handed/over'), await link('handed/over/file')];
    await tree.rename('/home/alice/handed', '/home/handed');
    for (const { url } of links) assert.equal(await statusOf(url, { gateway: 1 }), 404);
    await tree.symlink('/home/diary', '/home/alice/way');
    assert.equal(await statusOf('/v1/links/way', { method: 'POST', token: alice }), 404);
  });

  it('keep names as text, run no shared page, and tell no site their address', async () => {
    const names = ['x.html', 'x.svg', 'x.xhtml', 'x.xml', 'x.pdf', 'x'];
    for (const name of [...names, 'x.png', '<img src=x onerror="a()">']) {
      await write(`/home/alice/<b>/${name}`);
    }
    const { url } = await link('%3Cb%3E');
    const page = await site.ask(url);
    assert.doesNotMatch(page.text, /<img|<b>/);
    assert.match(String(page.headers['content-security-policy']), /^default-src 'none'/);
    for (const name of [...names, 'x.png']) {
      const { headers } = await site.ask(url + name);
      assert.equal(headers['content-disposition'], name === 'x.png' ? undefined : 'attachment', name);
      assert.match(String(headers['content-security-policy']), /^sandbox;/);
      assert.equal(headers['x-content-type-options'], 'nosniff');
    }
    for (const rest of ['', 'x.png', 'missing', '?zip']) {
      const { headers } = await site.ask(url + rest);
      assert.deepEqual([headers['referrer-policy'], headers['cache-control']], ['no-referrer', 'no-store']);
    }
  });

  it('expire, and refuse a wrong time', async () => {
    await ends(
      JSON.parse((await site.done('/v1/links/pub?expires=1s', { method: 'POST', token: alice })).text),
    );
    for (const expires of ['', '0', '-1d', '366d', 'never', '1e3']) {
      assert.equal(
        await statusOf(`/v1/links/pub?expires=${expires}`, { method: 'POST', token: alice }),
        400,
        expires,
      );
    }
  });

  it('are listed and revoked by their maker and by an administrator, and by no other', async () => {
    const bob = await site.token('add', 'bob', '--root', '--token');
    const reader = await site.token('add', 'reader', '--root', '--token', '--read-only');
    const [own, other] = [await link('pub'), await link('pub/sub')];
    assert.deepEqual((await listed(alice)).slice(0, 2), [other, own]);
    assert.deepEqual(await listed(bob), []);
    assert.equal(await statusOf(`/v1/links?id=${own.id}`, { method: 'DELETE', token: bob }), 404);
    assert.equal(await statusOf('/v1/links/diary', { method: 'POST', token: reader }), 403);
    assert.equal(await statusOf('/v1/links/diary', { method: 'POST' }), 401);
    await site.done(`/v1/links?id=${own.id}`, { method: 'DELETE', token: alice });
    await ends(own);
    assert.match(
      await site.ok('link', 'list', 'alice'),
      new RegExp(`${other.id} │ alice +│ /home/alice/pub/sub/ `),
    );
    await site.ok('link', 'revoke', other.id, '--dry-run');
    assert.match(await site.ok('link', 'revoke', `https://host1${other.url}`), /^revoked the link of alice/);
    await ends(other);
    await fails(/no open link/, 'link', 'revoke', other.id, ...site.flags());
    site.file('bob.key', await site.ok('client', 'key', 'bob'));
    await fails(/may not/, 'link', 'list', ...site.flags('bob.key'));
    await site.audited({ audit: 'link.create', target: own.id, who: 'client alice', via: 'g0' });
    await site.audited({ audit: 'link.revoke', target: own.id, who: 'client alice', outcome: 'done' });
  });

  it('end with their token, with a change of the rights, and with their maker', async () => {
    const phone = await site.token('token', 'alice', '--label', 'phone');
    const [ofPhone, ofWeb] = [await link('pub', phone), await link('trip')];
    assert.deepEqual((await listed(phone)).slice(0, 2), [{ ...ofWeb, url: null }, ofPhone]);
    await site.ok('client', 'revoke', 'alice', '--only', 'phone');
    await ends(ofPhone);
    assert.equal(await statusOf(ofWeb.url), 200);
    const narrow = await site.token('add', 'alice', '--token', '--path', '/home/alice/pub');
    await ends(ofWeb);
    const last = await link('', narrow);
    await site.ok('client', 'revoke', 'alice');
    await site.ok('client', 'add', 'alice', '--token');
    await ends(last);
    assert.equal(await site.ok('link', 'list'), '0 links are open\n');
  });

  it('have their secret in no log', () => {
    for (const { url } of made) assert.ok(!site.logs.includes(url.slice(19, 51)));
  });
});
