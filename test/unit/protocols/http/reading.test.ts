import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, before, describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_WRONLY } from '../../../../src/base/posix.ts';
import { GATEWAY_WHOLE_BODY_BYTES_MAX } from '../../../../src/io/limits.ts';
import { answerOf, errorOf, GatewayFixture } from '../../../support/mount/gateway-fixture.ts';
import { bytes, ROOT, settle } from '../../../support/mount/vfs-fixture.ts';

const CONTENT = 'The quick brown fox jumps over the lazy dog';

describe('GET of a file', () => {
  let fixture: GatewayFixture;
  before(async () => {
    fixture = await GatewayFixture.start();
    await fixture.otherWrites('fox.txt', CONTENT);
    await fixture.otherWrites('empty', '');
  });
  after(() => fixture.close());

  it('gives the content, its type, length, tag and time', async () => {
    const { status, headers, body } = await fixture.ask('/v1/files/fox.txt');
    assert.equal(status, 200);
    assert.equal(body.toString(), CONTENT);
    assert.equal(headers['content-type'], 'text/plain; charset=utf-8');
    assert.equal(headers['content-length'], String(CONTENT.length));
    assert.match(headers.etag ?? '', /^"[0-9a-f]+-[0-9a-f]+"$/);
    assert.equal(new Date(headers['last-modified'] ?? '').getUTCFullYear(), 2023);
    assert.equal(headers['accept-ranges'], 'bytes');
    assert.equal(headers['content-disposition'], undefined);
  });

  it('has headers that make any content harmless in a browser', async () => {
    await fixture.otherWrites('evil.html', '<script>alert(1)</script>');
    const { headers } = await fixture.ask('/v1/files/evil.html');
    assert.match(String(headers['content-security-policy']), /^sandbox; default-src 'none'/);
    assert.equal(headers['x-content-type-options'], 'nosniff');
  });

  it('returns ranges', async () => {
    const part = async (range: string): Promise<[number, string, string | undefined]> => {
      const { status, headers, body } = await fixture.ask('/v1/files/fox.txt', { headers: { range } });
      return [status, body.toString(), headers['content-range'] as string | undefined];
    };
    assert.deepEqual(await part('bytes=4-8'), [206, 'quick', 'bytes 4-8/43']);
    assert.deepEqual(await part('bytes=40-'), [206, 'dog', 'bytes 40-42/43']);
    assert.deepEqual(await part('bytes=-3'), [206, 'dog', 'bytes 40-42/43']);
    assert.deepEqual(await part('bytes=40-999'), [206, 'dog', 'bytes 40-42/43']);
    assert.deepEqual(await part('bytes=0-1,4-5'), [200, CONTENT, undefined]);
    assert.deepEqual((await part('bytes=43-'))[0], 416);
    assert.equal((await part('bytes=43-'))[2], 'bytes */43');
  });

  it('returns a range with If-Range only if the file is unchanged', async () => {
    const { headers } = await fixture.ask('/v1/files/fox.txt');
    const range = 'bytes=4-8';
    const same = await fixture.ask('/v1/files/fox.txt', {
      headers: { range, 'if-range': headers.etag ?? '' },
    });
    assert.equal(same.status, 206);
    const other = await fixture.ask('/v1/files/fox.txt', { headers: { range, 'if-range': '"1-1"' } });
    assert.equal(other.status, 200);
  });

  it('returns 304 to a client that has the current version', async () => {
    const { headers } = await fixture.ask('/v1/files/fox.txt');
    const [etag = '', date = ''] = [headers.etag, headers['last-modified']];
    const ask = async (conditions: Record<string, string>): Promise<number> =>
      (await fixture.ask('/v1/files/fox.txt', { headers: conditions })).status;
    assert.equal(await ask({ 'if-none-match': etag }), 304);
    assert.equal(await ask({ 'if-none-match': `"x", W/${etag}` }), 304);
    assert.equal(await ask({ 'if-none-match': '"x"' }), 200);
    assert.equal(await ask({ 'if-modified-since': date }), 304);
    assert.equal(await ask({ 'if-modified-since': 'Mon, 01 Jan 2001 00:00:00 GMT' }), 200);
    assert.equal(await ask({ 'if-none-match': '"x"', 'if-modified-since': date }), 200);
    assert.equal(await ask({ 'if-match': etag }), 200);
    assert.equal(await ask({ 'if-match': '"x"' }), 412);
    assert.equal(await ask({ 'if-unmodified-since': 'Mon, 01 Jan 2001 00:00:00 GMT' }), 412);
  });

  it('with HEAD has the headers and no body', async () => {
    const { status, headers, body } = await fixture.ask('/v1/files/fox.txt', { method: 'HEAD' });
    assert.deepEqual([status, headers['content-length'], body.length], [200, '43', 0]);
    const absent = await fixture.ask('/v1/files/absent', { method: 'HEAD' });
    assert.deepEqual([absent.status, absent.body.length], [404, 0]);
  });

  it('returns an empty file', async () => {
    const { status, headers, body } = await fixture.ask('/v1/files/empty');
    assert.deepEqual([status, headers['content-length'], body.length], [200, '0', 0]);
    const part = await fixture.ask('/v1/files/empty', { headers: { range: 'bytes=0-' } });
    assert.equal(part.status, 416);
  });

  it('has Content-Disposition with ?download', async () => {
    await fixture.otherWrites('a "b" ü.txt', 'x');
    const name = 'a%20%22b%22%20%C3%BC.txt';
    const { headers } = await fixture.ask(`/v1/files/${name}?download`);
    assert.equal(
      headers['content-disposition'],
      `attachment; filename="a _b_ _.txt"; filename*=UTF-8''${name}`,
    );
    assert.equal((await fixture.ask('/v1/files/fox.txt?download=maybe')).status, 400);
  });

  it('closes the file, even if the client disconnects in the middle', async () => {
    const size = 3 << 20;
    const put = await fixture.put('big', Buffer.alloc(size, 7));
    assert.equal(put.status, 201);
    const whole = await fixture.ask('/v1/files/big');
    assert.deepEqual([whole.body.length, whole.body.every((byte) => byte === 7)], [size, true]);
    const request = fixture.open('/v1/files/big');
    request.on('error', () => undefined);
    const closed = new Promise((resolve) => {
      request.once('response', (response) => {
        response.once('data', () => response.destroy());
        response.once('close', resolve);
        response.on('error', () => undefined);
      });
    });
    request.end();
    await closed;
    while (fixture.own.vfs.stats().handles > 0 || fixture.server.stats().inFlight > 0) await settle();
    assert.equal(fixture.gateway.context.places.used, 0);
    assert.equal(fixture.own.vfs.stats().knownInodes, 0);
  });

  it('answers a failure of the first read without the headers of the file', async (t) => {
    t.mock.method(fixture.own.vfs, 'read', () => Promise.reject(new FsError('ETIMEDOUT')));
    const answer = await fixture.ask('/v1/files/fox.txt?download', { headers: { range: 'bytes=1-2' } });
    assert.deepEqual([answer.status, errorOf(answer).code], [504, 'ETIMEDOUT']);
    const left = ['etag', 'content-range', 'content-disposition'].filter((name) => name in answer.headers);
    assert.deepEqual(left, []);
  });

  for (const [range, wanted] of [
    ['bytes=0-', CONTENT],
    ['bytes=4-8', 'quick'],
  ] as const) {
    it(`sends the version of its tag if a mount rewrites the file: ${range}`, async (t) => {
      const ino = await fixture.otherWrites(`rewritten-${wanted.length}`, CONTENT);
      const path = `/v1/files/rewritten-${wanted.length}`;
      const { etag } = (await fixture.ask(path)).headers;
      const [own, other] = [fixture.own.vfs, fixture.other.vfs];
      const read = own.read.bind(own);
      t.mock.method(own, 'read', async (...args: Parameters<typeof read>) => {
        const { handle } = await other.open(ROOT, ino, O_WRONLY);
        await other.write(ROOT, ino, handle, 0, bytes(CONTENT.toUpperCase()));
        await other.release(ino, handle);
        return await read(...args);
      });
      const { headers, body } = await fixture.ask(path, { headers: { range } });
      assert.deepEqual([headers.etag, body.toString()], [etag, wanted]);
      assert.equal((await fixture.ask(path)).body.toString(), CONTENT.toUpperCase());
    });
  }

  it('answers a failure in the middle of a small file with an error, and closes it', async (t) => {
    const { mock } = t.mock.method(fixture.own.vfs, 'read', () => Promise.reject(new FsError('EIO')));
    mock.mockImplementationOnce(() => Promise.resolve([bytes('The')]));
    const answer = await fixture.ask('/v1/files/fox.txt');
    assert.deepEqual([errorOf(answer).code, answer.headers.etag], ['EIO', undefined]);
    while (fixture.gateway.context.places.used > 0) await settle();
    assert.equal(fixture.own.vfs.stats().handles, 0);
  });

  it('logs a failure in the middle of the file', async (t) => {
    await fixture.otherWrites('streamed', 'x'.repeat(GATEWAY_WHOLE_BODY_BYTES_MAX + 1));
    const { mock } = t.mock.method(fixture.own.vfs, 'read', () => Promise.reject(new FsError('EIO')));
    mock.mockImplementationOnce(() => Promise.resolve([bytes('The')]));
    await assert.rejects(fixture.ask('/v1/files/streamed'));
    const lines = fixture.logger.lines.filter(({ message }) => message === 'a reply was cut off');
    assert.deepEqual(
      lines.map(({ fields }) => (fields as { path: string }).path),
      ['/v1/files/streamed'],
    );
  });
});

describe('pipelined requests', () => {
  const head = (line: string, more = ''): string => `${line} HTTP/1.1\r\nhost: localhost\r\n${more}\r\n`;

  it('take effect in their order', async (t) => {
    const fixture = await GatewayFixture.start();
    t.after(() => fixture.close());
    const socket = connect(fixture.port, '127.0.0.1');
    const put = `${head('PUT /v1/files/a', 'content-length: 3\r\n')}new`;
    socket.write(put + head('GET /absent') + head('GET /v1/files/a', 'connection: close\r\n'));
    assert.match(await text(socket), /^HTTP\/1.1 201 .*HTTP\/1.1 404 .*HTTP\/1.1 200 .*new$/s);
  });

  it('keep no file and no slot if the client disconnects', async (t) => {
    const fixture = await GatewayFixture.start();
    t.after(() => fixture.close());
    await fixture.put('big', Buffer.alloc(24 << 20, 7));
    const socket = connect(fixture.port, '127.0.0.1');
    socket.write(head('GET /v1/files/big').repeat(3));
    await once(socket, 'data');
    socket.destroy();
    const { places } = fixture.gateway.context;
    const before = places.used;
    while (places.used === before) await settle();
    assert.deepEqual([places.used, fixture.own.vfs.stats().handles], [0, 0]);
  });
});

describe('paths', () => {
  let fixture: GatewayFixture;
  before(async () => {
    fixture = await GatewayFixture.start();
    const { vfs } = fixture.other;
    const dir = (await vfs.mkdir(ROOT, ROOT_INO, bytes('dir'), 0o755)).ino as Ino;
    await fixture.otherWrites('inside', 'found', dir);
    const links: [string, string][] = [
      ['relative', 'dir/inside'],
      ['absolute', '/dir/inside'],
      ['dirlink', 'dir'],
      ['around', 'dir/../dir/./inside'],
      ['above', '../../../dir/inside'],
      ['self', 'self'],
      ['passwd', '/etc/passwd'],
    ];
    for (const [name, target] of links) await vfs.symlink(ROOT, ROOT_INO, bytes(name), bytes(target));
    let last = 'dir/inside';
    for (let i = 1; i <= 41; i++) {
      await vfs.symlink(ROOT, ROOT_INO, bytes(`chain${i}`), bytes(last));
      last = `chain${i}`;
    }
  });
  after(() => fixture.close());

  it('follow symbolic links within the tree', async () => {
    for (const path of ['relative', 'absolute', 'dirlink/inside', 'around', 'above', 'chain40']) {
      const { status, body } = await fixture.ask(`/v1/files/${path}`);
      assert.deepEqual([path, status, body.toString()], [path, 200, 'found']);
    }
  });

  it('follow a limited number of them, and never leave the tree', async () => {
    assert.deepEqual(errorOf(await fixture.ask('/v1/files/self')).code, 'ELOOP');
    assert.deepEqual(errorOf(await fixture.ask('/v1/files/chain41')).code, 'ELOOP');
    assert.deepEqual(errorOf(await fixture.ask('/v1/files/passwd')).code, 'ENOENT');
  });

  it('that are ambiguous are refused', async () => {
    const bad = ['../x', 'dir/../dir/inside', 'dir//inside', './dir', '%2e%2E/x', 'a%00b', 'dir%2Finside'];
    for (const path of [...bad, 'a%', 'a%g0', '/etc', 'x'.repeat(256)]) {
      const answer = await fixture.ask(`/v1/files/${path}`);
      assert.deepEqual(errorOf(answer), { status: 400, code: 'BAD_PATH', path: `/v1/files/${path}` });
    }
  });

  it('have a reason in their refusal', async () => {
    const code = async (path: string): Promise<unknown> => {
      const { status, code } = errorOf(await fixture.ask(path));
      return [status, code];
    };
    assert.deepEqual(await code('/v1/files/absent'), [404, 'ENOENT']);
    assert.deepEqual(await code('/v1/files/absent/x'), [404, 'ENOENT']);
    assert.deepEqual(await code('/v1/files/dir'), [409, 'EISDIR']);
    assert.deepEqual(await code('/v1/files/dir/inside/x'), [409, 'ENOTDIR']);
    assert.deepEqual(await code('/v1/files/dir/inside/'), [409, 'ENOTDIR']);
    assert.deepEqual(await code('/v1/list/dir/inside'), [409, 'ENOTDIR']);
    assert.deepEqual(await code('/nowhere'), [404, 'NOT_FOUND']);
    assert.deepEqual(await code('/v1/rename'), [405, 'METHOD_NOT_ALLOWED']);
    const post = await fixture.ask('/v1/files/dir', { method: 'POST' });
    assert.deepEqual([post.status, post.headers.allow], [405, 'GET, HEAD, PUT, DELETE']);
    const options = await fixture.ask('/v1/files/dir', { method: 'OPTIONS' });
    assert.deepEqual([options.status, options.headers['access-control-allow-origin']], [405, undefined]);
  });

  it('that are too long are refused', async () => {
    const { status } = await fixture.ask(`/v1/files/${'a/'.repeat(20_000)}`);
    assert.equal(status, 431);
    assert.equal((await fixture.ask(`/v1/files/${'a/'.repeat(8_000)}`)).status, 404);
  });
});

interface Listing {
  path: string;
  next: string | null;
  entries: { name: string; encoded: string; type: string; size: number; mode: string; target?: string }[];
}

describe('a time far from the present', () => {
  for (const [sec, listed, header] of [
    [1e13, '+275760-09-13T00:00:00.000Z', 'Fri, 31 Dec 9999 23:59:59 GMT'],
    [2 ** 62, '+275760-09-13T00:00:00.000Z', 'Fri, 31 Dec 9999 23:59:59 GMT'],
    [-(2 ** 62), '-271821-04-20T00:00:00.000Z', 'Mon, 01 Jan 0001 00:00:00 GMT'],
  ] as const) {
    it(`is shown as the nearest possible one: ${sec}`, async (t) => {
      const fixture = await GatewayFixture.start();
      t.after(() => fixture.close());
      const ino = await fixture.otherWrites('odd', 'x');
      await fixture.other.vfs.setattr(ROOT, ino, { mtime: { sec, nsec: 0 } });
      assert.equal((await fixture.ask('/v1/files/odd')).headers['last-modified'], header);
      const listing = await fixture.ask('/v1/files/');
      assert.equal(listing.status, 200);
      assert.equal(JSON.parse(listing.body.toString()).entries[0].mtime, listed);
    });
  }
});

describe('listings', () => {
  let fixture: GatewayFixture;
  before(async () => {
    fixture = await GatewayFixture.start();
    const { vfs } = fixture.other;
    const dir = (await vfs.mkdir(ROOT, ROOT_INO, bytes('a b'), 0o750)).ino as Ino;
    await fixture.otherWrites('one', '1', dir);
    await vfs.symlink(ROOT, dir, bytes('two'), bytes('one'));
    await vfs.mknod(ROOT, dir, Uint8Array.of(0xff, 0x25, 0x0a), 0o100600, 0);
  });
  after(() => fixture.close());

  it('describe each entry', async () => {
    const listing = await fixture.json<Listing>('/v1/list/a%20b');
    assert.deepEqual([listing.path, listing.next], ['/a%20b', null]);
    assert.deepEqual(
      listing.entries.map(({ name, encoded, type, size, mode }) => [name, encoded, type, size, mode]),
      [
        ['one', 'one', 'file', 1, '0644'],
        ['two', 'two', 'symlink', 3, '0777'],
        ['�%\n', '%FF%25%0A', 'file', 0, '0600'],
      ],
    );
    assert.equal(listing.entries[1]?.target, 'one');
    assert.deepEqual(await fixture.json('/v1/files/a%20b/'), listing);
  });

  it('come in pages', async () => {
    const seen: string[] = [];
    let after = '';
    for (;;) {
      const page = await fixture.json<Listing>(`/v1/list/a%20b?limit=1${after}`);
      seen.push(...page.entries.map(({ encoded }) => encoded));
      if (page.next === null) break;
      assert.equal(page.entries.length, 1);
      after = `&after=${encodeURIComponent(page.next)}`;
    }
    assert.deepEqual(seen, ['one', 'two', '%FF%25%0A']);
    for (const query of ['limit=0', 'limit=x', 'limit=100000', 'after=%25g', 'after=..']) {
      assert.equal((await fixture.ask(`/v1/list/a%20b?${query}`)).status, 400, query);
    }
  });

  it('are sorted by a column across pages, directories first', async () => {
    const { vfs } = fixture.other;
    const dir = (await vfs.mkdir(ROOT, ROOT_INO, bytes('sorted'), 0o750)).ino as Ino;
    // More names than one read of the directory gives. `f1` and `f01` are equal for the collator.
    const plain = ['f01', ...Array.from({ length: 1_100 }, (_, i) => `f${i + 1}`)];
    for (const name of plain) await vfs.mknod(ROOT, dir, bytes(name), 0o100600, 0);
    await fixture.otherWrites('Zebra', 'large', dir);
    await fixture.otherWrites('ant', 'x', dir);
    await vfs.mkdir(ROOT, dir, bytes('zoo'), 0o750);
    const all = async (query: string): Promise<string[]> => {
      const seen: string[] = [];
      for (let after = ''; ; ) {
        const page = await fixture.json<Listing & { total: number }>(`/v1/list/sorted?${query}${after}`);
        assert.equal(page.total, plain.length + 3);
        seen.push(...page.entries.map(({ name }) => name));
        if (page.next === null) return seen;
        after = `&after=${encodeURIComponent(page.next)}`;
      }
    };
    assert.deepEqual(await all('sort=name&limit=368'), ['zoo', 'ant', ...plain, 'Zebra']);
    assert.deepEqual(await all('sort=size&reverse'), ['zoo', 'Zebra', 'ant', ...plain.toReversed()]);
    assert.deepEqual(await all('sort=mode'), ['zoo', ...plain, 'ant', 'Zebra']);
    assert.equal(new Set(await all('sort=mtime')).size, plain.length + 3);
    for (const query of ['sort=', 'sort=constructor', 'sort=name&after=f1', 'sort=size&after=a/1/e']) {
      assert.equal((await fixture.ask(`/v1/list/sorted?${query}`)).status, 400, query);
    }
    while (!(await fixture.json<{ done: boolean }>('/v1/files/sorted?recursive', { method: 'DELETE' })).done);
  });

  it('end even if each entry is renamed after it was read', async () => {
    const { vfs } = fixture.other;
    const dir = (await vfs.mkdir(ROOT, ROOT_INO, bytes('renamed'), 0o750)).ino as Ino;
    for (const name of ['a', 'b', 'c']) await fixture.otherWrites(name, '1', dir);
    const seen: string[] = [];
    for (let after = ''; ; ) {
      const { entries, next } = await fixture.json<Listing>(`/v1/list/renamed?limit=1${after}`);
      for (const { name } of entries) {
        seen.push(name);
        await vfs.rename(ROOT, dir, bytes(name), dir, bytes(`${name}.bak`), 0);
      }
      if (next === null) break;
      assert.ok(seen.length <= 3, seen.join());
      after = `&after=${encodeURIComponent(next)}`;
    }
    assert.deepEqual(seen, ['a', 'b', 'c']);
    const rest = await fixture.json<Listing>('/v1/list/renamed?after=a.bak');
    assert.deepEqual(
      rest.entries.map(({ name }) => name),
      ['b.bak', 'c.bak'],
    );
    await vfs.rename(ROOT, dir, bytes('a.bak'), ROOT_INO, bytes('a'), 0);
    for (const name of ['b.bak', 'c.bak']) await vfs.unlink(ROOT, dir, bytes(name));
    await vfs.unlink(ROOT, ROOT_INO, bytes('a'));
    await vfs.rmdir(ROOT, ROOT_INO, bytes('renamed'));
  });

  it('work for the root and for an empty directory', async () => {
    for (const path of ['/v1/list/', '/v1/files/']) {
      const { entries } = await fixture.json<Listing>(path);
      assert.deepEqual(
        entries.map(({ encoded, type, mode }) => [encoded, type, mode]),
        [['a%20b', 'directory', '0750']],
      );
    }
  });

  it('names that are not UTF-8 are read, written and removed by their bytes', async () => {
    const path = 'a%20b/%fe%FF';
    assert.equal((await fixture.put(path, 'raw')).status, 201);
    assert.equal((await fixture.ask(`/v1/files/${path}`)).body.toString(), 'raw');
    const stat = await fixture.json<{ encoded: string; path: string }>(`/v1/stat/${path}`);
    assert.deepEqual([stat.encoded, stat.path], ['%FE%FF', '/a%20b/%FE%FF']);
    const { encoded } = stat;
    const body = JSON.stringify({ from: `/a%20b/${encoded}`, to: '/a%20b/%FD' });
    assert.equal((await fixture.ask('/v1/rename', { method: 'POST', body })).status, 204);
    assert.equal((await fixture.ask('/v1/files/a%20b/%FD', { method: 'DELETE' })).status, 204);
    assert.equal((await fixture.ask('/v1/files/a%20b/%FD')).status, 404);
  });

  it('stat describes a symbolic link, not its target', async () => {
    const link = await fixture.json<{ type: string; target: string }>('/v1/stat/a%20b/two');
    assert.deepEqual([link.type, link.target], ['symlink', 'one']);
    const root = await fixture.json<{ type: string; ino: number; path: string }>('/v1/stat/');
    assert.deepEqual([root.type, root.ino, root.path], ['directory', 1, '/']);
  });
});

describe('a gateway', () => {
  it('reports its health and the cluster before the tree is available', async () => {
    const fixture = await GatewayFixture.start();
    fixture.gateway.serve(undefined);
    fixture.health = { status: 'starting', detail: 'no leader' };
    const health = await fixture.ask('/healthz');
    assert.deepEqual([health.status, health.body.toString()], [503, 'starting: no leader\n']);
    assert.deepEqual(errorOf(await fixture.ask('/v1/list/')), {
      status: 503,
      code: 'EAGAIN',
      path: '/v1/list/',
    });
    assert.equal((await fixture.json<{ health: string }>('/v1/cluster')).health, 'ok');
    assert.deepEqual(await fixture.json('/v1/activity'), { afterUnixMs: 0 });
    assert.deepEqual(await fixture.json('/v1/activity?after=7'), { afterUnixMs: 7 });
    assert.equal((await fixture.ask('/v1/activity?after=1')).status, 503);
    fixture.health = { status: 'ok', detail: '' };
    assert.deepEqual((await fixture.ask('/healthz')).status, 200);
    await fixture.close();
  });

  it('answers running requests before it stops', async () => {
    const fixture = await GatewayFixture.start();
    const request = fixture.open('/v1/files/slow', { method: 'PUT' });
    const answer = answerOf(request);
    request.write('first ');
    while (fixture.gateway.context.places.used === 0) await settle();
    const closed = fixture.close();
    request.end('second');
    assert.equal((await answer).status, 201);
    await closed;
    assert.equal(await fixture.otherReads('slow'), 'first second');
    await assert.rejects(fixture.ask('/v1/list/'), { code: 'ECONNREFUSED' });
  });
});
