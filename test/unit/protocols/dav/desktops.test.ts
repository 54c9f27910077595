import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { textIn } from '../../../../src/protocols/http/xml.ts';
import { DavClient, multistatus, submit } from '../../../support/mount/dav-client.ts';
import { DavFixture } from '../../../support/mount/dav-fixture.ts';
import type { Answer } from '../../../support/mount/gateway-fixture.ts';

/** Requests as the Finder and Windows send them. Each suite names its sources. */

const tokenIn = ({ body }: Answer): string => /<D:locktoken><D:href>([^<]+)/.exec(String(body))?.[1] ?? '';

const lockInfo = (owner: string): string => `<?xml version="1.0" encoding="utf-8" ?>
<D:lockinfo xmlns:D="DAV:">
<D:lockscope><D:exclusive/></D:lockscope>
<D:locktype><D:write/></D:locktype>
<D:owner>\n<D:href>${owner}</D:href>\n</D:owner>
</D:lockinfo>\n`;

// Headers and bodies: Apple's webdavfs 403, mount.tproj/webdav_network.c. The order of requests:
// sabre.io/dav/clients/finder, and the logs in pydio/pydio-core#581 and owncloud/core#24753.
describe('the requests of the Finder', () => {
  const site = new DavFixture();
  const connect = (): DavClient =>
    site.as('alice', { 'user-agent': 'WebDAVFS/3.0.0 (03008000) Darwin/15.4.0 (x86_64)', accept: '*/*' });
  const STAT = ['D:getlastmodified', 'D:getcontentlength', 'D:creationdate', 'D:resourcetype'];
  const find = (finder: DavClient, path: string, names = STAT, depth = '0'): Promise<Answer> => {
    const prop = `<D:prop xmlns:A="http://www.apple.com/webdav_fs/props/">\n${names.map((name) => `<${name}/>\n`).join('')}</D:prop>`;
    const body = `<?xml version="1.0" encoding="utf-8"?>\n<D:propfind xmlns:D="DAV:">\n${prop}\n</D:propfind>\n`;
    return finder.ask('PROPFIND', path, { 'content-type': 'text/xml', depth }, body);
  };
  const LOCK = { depth: '0', timeout: 'Second-600', 'content-type': 'text/xml; charset="utf-8"' };
  const lock = async (finder: DavClient, path: string): Promise<string> =>
    tokenIn(await finder.ask('LOCK', path, LOCK, lockInfo('http://www.apple.com/webdav_fs/')));

  /** open(2) with O_CREAT, write(2) and close(2). */
  async function create(finder: DavClient, path: string, content: string): Promise<void> {
    assert.equal((await find(finder, path)).status, 404);
    assert.equal(await finder.put(path, ''), 201);
    const token = await lock(finder, path);
    const chunked = { 'transfer-encoding': 'chunked', 'x-expected-entity-length': String(content.length) };
    assert.equal(await finder.put(path, content, { ...chunked, ...submit(token) }), 204);
    multistatus(await find(finder, path, ['D:getlastmodified', 'D:getetag']));
    assert.equal(await finder.unlock(path, token), 204);
  }

  it('mount the tree for writing, with its free space', async () => {
    const finder = connect();
    const stranger = new DavClient(site.gateway.port, { 'user-agent': 'WebDAVFS/3.0.0 (03008000)' });
    assert.equal(await stranger.status('OPTIONS', ''), 401);
    assert.equal((await finder.ask('OPTIONS', '')).headers['dav'], '1, 2');
    const top = multistatus(await find(finder, '')).get('/dav/')!;
    assert.match(textIn(top.get('creationdate')!.element), /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/);
    const quotas = ['D:quota-available-bytes', 'D:quota-used-bytes', 'D:quota', 'D:quotaused'];
    const space = multistatus(await find(finder, '', quotas)).get('/dav/')!;
    assert.deepEqual(
      [...space.values()].map(({ status }) => status),
      [200, 200, 404, 404],
    );
    assert.match(textIn(space.get('quota-available-bytes')!.element), /^\d+$/);
    for (const name of ['._.', 'mach_kernel', '.Spotlight-V100']) {
      assert.equal((await find(finder, name)).status, 404);
    }
    const listing = multistatus(await find(finder, '', [...STAT, 'A:appledoubleheader'], '1'));
    assert.deepEqual([...listing.keys()], ['/dav/', '/dav/home/']);
  });

  it('copy a file with its AppleDouble file', async () => {
    await create(connect(), 'home/some%20file.txt', 'content');
    await create(connect(), 'home/._some%20file.txt', 'labels');
    assert.deepEqual(await site.names('/home'), ['._some file.txt', 'some file.txt']);
    assert.equal(await site.files.readText('/home/some file.txt'), 'content');
  });

  it('save through a temporary name', async () => {
    await site.files.write('/page.jpg', 'old', { mode: 0o600 });
    await create(connect(), 'page.jpg_exiftool_tmp', 'new');
    const destination = `http://127.0.0.1:${site.gateway.port}/dav/page.jpg`;
    assert.equal(await connect().status('MOVE', 'page.jpg_exiftool_tmp', { destination }), 204);
    assert.deepEqual(
      [await site.files.readText('/page.jpg'), await site.traits('/page.jpg')],
      ['new', '0:0 600'],
    );
  });

  it('refresh a lock, and rename the folder of an open file', async () => {
    const finder = connect();
    await create(finder, 'home/a', 'x');
    const token = await lock(finder, 'home/a');
    assert.equal(tokenIn(await finder.ask('LOCK', 'home/a', { ...LOCK, ...submit(token) })), token);
    assert.equal(await finder.move('home/', 'house', submit(token)), 201);
  });
});

// Headers and bodies: [MS-WDV], and the capture in swisspol/GCDWebServer#319. The order:
// the logs in nextcloud/server#2986, #9790 and #19180, and mar10/wsgidav#112.
// The renames and deletions that end Excel's save are inferred from the names in its log.
describe('the requests of Windows', () => {
  const site = new DavFixture();
  const HEADERS = { 'user-agent': 'Microsoft-WebDAV-MiniRedir/10.0.22000', translate: 'f' };
  const connect = (): DavClient => site.as('alice', HEADERS);
  const XML = { 'content-type': 'text/xml; charset="utf-8"' };
  const TIME = 'Wed, 20 Jun 2007 20:29:30 GMT';
  const lock = async (windows: DavClient, path: string): Promise<string> =>
    tokenIn(await windows.ask('LOCK', path, { ...XML, timeout: 'Second-3600' }, lockInfo('PC\\alice')));

  async function setTimes(windows: DavClient, path: string, token: string): Promise<void> {
    const times = ['Creation', 'LastAccess', 'LastModified'].map(
      (kind) => `<Z:Win32${kind}Time>${TIME}</Z:Win32${kind}Time>`,
    );
    const body =
      '<?xml version="1.0" encoding="utf-8" ?><D:propertyupdate xmlns:D="DAV:" xmlns:Z="urn:schemas-microsoft-com:">' +
      `<D:set><D:prop>${times.join('')}<Z:Win32FileAttributes>00000020</Z:Win32FileAttributes></D:prop></D:set></D:propertyupdate>`;
    const [set] = multistatus(
      await windows.ask('PROPPATCH', path, { ...XML, ...submit(token) }, body),
    ).values();
    assert.deepEqual(
      [...set!.values()].map(({ status }) => status),
      [200, 200, 200, 200],
    );
  }

  async function create(windows: DavClient, path: string, content: string): Promise<void> {
    assert.equal(await windows.status('PROPFIND', path, { depth: '0' }), 404);
    assert.equal(await windows.put(path, ''), 201);
    const token = await lock(windows, path);
    await setTimes(windows, path, token);
    assert.equal(await windows.status('HEAD', path), 200);
    assert.equal(await windows.put(path, content, submit(token)), 204);
    await setTimes(windows, path, token);
    assert.equal(await windows.unlock(path, token), 204);
  }

  it('map a drive, after asking the top of the server', async () => {
    const stranger = new DavClient(site.gateway.port, HEADERS);
    const { status, headers } = await stranger.ask('OPTIONS', '/');
    assert.deepEqual([status, headers['dav'], headers['ms-author-via']], [200, '1, 2', 'DAV']);
    for (const path of ['/', '/dav']) {
      assert.equal(await stranger.status('PROPFIND', path, { depth: '0' }), 401);
    }
    const listed = async (path: string, depth: string): Promise<string[]> => [
      ...multistatus(await connect().ask('PROPFIND', path, { depth })).keys(),
    ];
    assert.deepEqual([await listed('/', '0'), await listed('/', '1')], [['/'], ['/', '/dav/']]);
    assert.deepEqual(
      [await listed('/dav', '0'), await listed('/dav', '1')],
      [['/dav/'], ['/dav/', '/dav/home/']],
    );
  });

  it('copy a file with its times', async () => {
    await create(connect(), 'compat.py', 'content');
    assert.deepEqual((await site.files.stat('/compat.py')).modified, new Date(TIME));
    const file = multistatus(await connect().ask('PROPFIND', 'compat.py', { depth: '0' })).get(
      '/dav/compat.py',
    )!;
    const shown = ['getlastmodified', 'Win32CreationTime', 'Win32FileAttributes', 'getcontentlength'];
    assert.deepEqual(
      shown.map((name) => textIn(file.get(name)!.element)),
      [TIME, TIME, '00000020', '7'],
    );
  });

  it('save a workbook as Excel does', async () => {
    const windows = connect();
    await site.files.write('/Mappe1.xlsx', 'old', { attributes: { uid: 7, gid: 8, mode: 0o660 } });
    await site.alice.set('Mappe1.xlsx', '<x:color>red</x:color>');
    const office = new DavClient(site.gateway.port, {
      'user-agent': 'Microsoft Office Excel 2014',
      authorization: 'Bearer',
    });
    assert.deepEqual(
      [await office.status('OPTIONS', ''), await office.status('GET', 'Mappe1.xlsx')],
      [200, 401],
    );
    const opened = await lock(windows, 'Mappe1.xlsx');
    assert.equal(await site.as('bob').tryLock('Mappe1.xlsx'), 423);
    await create(windows, '~$Mappe1.xlsx', 'alice');
    await create(windows, '34429E5E.tmp', 'new');
    assert.equal(await windows.unlock('Mappe1.xlsx', opened), 204);
    const temporary = await lock(windows, '34429E5E.tmp');
    assert.equal(await windows.move('Mappe1.xlsx', 'A9A97EC7.tmp', { overwrite: 'F' }), 201);
    assert.equal(
      await windows.move('34429E5E.tmp', 'Mappe1.xlsx', { overwrite: 'F', ...submit(temporary) }),
      201,
    );
    assert.equal(await windows.unlock('Mappe1.xlsx', await lock(windows, 'Mappe1.xlsx')), 204);
    for (const name of ['A9A97EC7.tmp', '~$Mappe1.xlsx']) {
      assert.equal(await windows.status('DELETE', name), 204);
    }
    assert.deepEqual(await site.names(), ['Mappe1.xlsx', 'home']);
    assert.deepEqual(
      [await windows.text('Mappe1.xlsx'), await site.traits('/Mappe1.xlsx')],
      ['new', '7:8 660'],
    );
    assert.equal(await site.alice.property('Mappe1.xlsx', 'x:color'), 'red');
  });
});

describe('the desktops of Linux', () => {
  const site = new DavFixture();

  it('ask what the server can do before they log in, and learn nothing of the files', async () => {
    await site.files.write('/minutes.odt', 'text');
    for (const agent of [{ 'user-agent': 'LibreOffice 7.4.7.2 denylistedbackend/7.88.1' }, {}]) {
      const office = new DavClient(site.gateway.port, agent);
      for (const path of ['minutes.odt', 'absent/file']) {
        const { status, headers } = await office.ask('OPTIONS', path);
        assert.deepEqual([status, headers['dav']], [200, '1, 2']);
        assert.equal(await office.status('PROPFIND', path, { depth: '0' }), 401);
      }
    }
  });

  it('rename and copy with schemes of their own', async () => {
    await site.files.write('/a', 'text');
    for (const scheme of ['webdav', 'webdavs', 'dav', 'davs']) {
      const to = (host: string, name: string) => ({ destination: `${scheme}://${host}/dav/${name}` });
      assert.equal(await site.alice.status('COPY', 'a', to('alice@127.0.0.1:1', 'b')), 201);
      assert.equal(await site.alice.status('MOVE', 'b', to('other.example', scheme)), 502);
      assert.equal(await site.alice.status('MOVE', 'b', to('a@example.org@files.example', scheme)), 201);
      assert.equal(await site.files.readText(`/${scheme}`), 'text');
    }
  });
});
