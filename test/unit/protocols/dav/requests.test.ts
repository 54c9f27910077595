import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseIf } from '../../../../src/protocols/http/dav/locks/if-header.ts';
import { basic, DavClient, lockBody, multistatus, setBody } from '../../../support/mount/dav-client.ts';
import { DavFixture } from '../../../support/mount/dav-fixture.ts';

describe('the login of WebDAV', () => {
  const site = new DavFixture();

  it('asks for Basic on every route, and refuses a name without its token', async () => {
    const routes = site.gateway.gateway.routes.filter(({ path }) => path.startsWith('/dav'));
    assert.equal(routes.length, 24);
    const wrong = [
      {},
      basic('alice', 'wrong'),
      basic('alice-token', ''),
      { authorization: 'Bearer' },
      { cookie: 'ringfs-token=alice-token' },
    ];
    for (const { path, methods } of routes) {
      if (path === '/dav' && methods[0] === 'GET') continue;
      for (const headers of wrong) {
        if (methods[0] === 'OPTIONS' && !JSON.stringify(headers).includes('Basic')) continue;
        const answer = await new DavClient(site.gateway.port).ask(methods[0]!, path, headers);
        assert.equal(answer.status, 401, `${methods[0]} ${path}`);
        assert.match(String(answer.headers['www-authenticate']), /^Basic realm="RingFS"/);
      }
    }
    assert.ok(site.gateway.audited.some(({ outcome }) => outcome === 'refused'));
  });

  it('knows a person by her token alone, under any name and as a bearer token', async () => {
    const logins = [
      basic('PC\\alice', 'alice-token'),
      basic('Alice', 'alice-token\n'),
      ...['älice', 'guest', ''].map((name) => basic(name, 'alice-token')),
    ];
    for (const headers of [...logins, { authorization: 'Bearer alice-token' }]) {
      assert.deepEqual(await new DavClient(site.gateway.port, headers).list(''), ['/dav/home/']);
    }
    const borrowed = new DavClient(site.gateway.port, basic('alice', 'guest-token'));
    assert.equal(await borrowed.status('MKCOL', 'new'), 403);
  });

  it('lets a read-only login change nothing, and tells it of no locks', async () => {
    await site.files.write('/a', 'old');
    const guest = site.as('guest');
    for (const method of ['PUT', 'DELETE', 'MKCOL', 'COPY', 'MOVE', 'LOCK', 'UNLOCK', 'PROPPATCH']) {
      assert.equal(await guest.status(method, 'a', { destination: '/dav/b' }), 403, method);
    }
    assert.deepEqual([await guest.text('a'), await guest.list('')], ['old', ['/dav/a', '/dav/home/']]);
    assert.equal((await guest.ask('OPTIONS', '')).headers['dav'], '1');
  });

  it('keeps a person in her subtree, and makes files as her', async () => {
    await site.files.write('/secret', 'secret');
    await site.files.symlink('../secret', '/home/up');
    await site.files.symlink('/secret', '/home/absolute');
    const carol = site.as('carol');
    assert.deepEqual(await carol.list(''), []);
    for (const path of ['up', 'absolute']) {
      assert.deepEqual([await carol.status('GET', path), await carol.copy(path, 'copy')], [404, 404]);
    }
    assert.deepEqual([await carol.put('a', 'x'), await carol.status('MKCOL', 'd')], [201, 201]);
    assert.deepEqual(
      [await site.traits('/home/a'), await site.traits('/home/d')],
      ['1003:1003 644', '1003:1003 755'],
    );
    for (const outside of ['../secret', '%2e%2e/secret', '..%2fsecret']) {
      assert.deepEqual([await carol.status('GET', outside), await carol.move('a', outside)], [400, 400]);
    }
    assert.deepEqual([await carol.status('DELETE', ''), await carol.move('', 'd/e')], [403, 403]);
    assert.equal(await site.files.readText('/secret'), 'secret');
  });

  it('opens nothing to a browser that remembers the credentials', async () => {
    await site.files.write('/a.html', '<script>fetch("/v1/list/")</script>');
    for (const path of ['/v1/list/', '/v1/files/a.html', '/v1/login', '/v1/cluster']) {
      const { status, headers } = await site.alice.ask('GET', path);
      assert.deepEqual([status, headers['www-authenticate']], [401, 'Bearer']);
    }
    assert.equal(await site.alice.status('POST', '/v1/login'), 401);
    const top = await new DavClient(site.gateway.port).ask('GET', '/dav');
    assert.deepEqual([top.status, top.headers.location], [301, '/dav/']);
    for (const foreign of [
      { origin: 'https://other.example' },
      { origin: 'null' },
      { 'sec-fetch-site': 'same-site' },
    ]) {
      for (const method of [
        'OPTIONS',
        'PROPFIND',
        'PUT',
        'DELETE',
        'MKCOL',
        'MOVE',
        'COPY',
        'LOCK',
        'PROPPATCH',
      ]) {
        assert.equal(await site.alice.status(method, 'a.html', foreign), 403, method);
      }
    }
    assert.equal(await site.alice.status('POST', 'a.html'), 405);
    assert.equal(await site.alice.status('GET', 'a.html', { host: 'other.example' }), 403);
    for (const path of ['a.html', 'home/']) {
      const { headers } = await site.alice.ask('GET', path);
      assert.match(String(headers['content-security-policy']), /^sandbox; default-src 'none'/);
      assert.equal(headers['x-content-type-options'], 'nosniff');
      assert.equal(headers['cross-origin-resource-policy'], 'same-origin');
    }
  });
});

describe('bad requests of WebDAV', () => {
  const site = new DavFixture();
  const find = (inner: string): string => `<propfind xmlns="DAV:"><prop>${inner}</prop></propfind>`;
  const many = (count: number, text: (index: number) => string): string =>
    Array.from({ length: count }, (_, index) => text(index)).join('');

  it('refuses hostile or malformed XML', async () => {
    const laughs = many(30, (i) => `<!ENTITY e${i + 1} "&e${i};&e${i};">`);
    const bodies = {
      'growing entities': `<!DOCTYPE a [<!ENTITY e0 "ha">${laughs}]>${find('<a>&e30;</a>')}`,
      'an external entity': `<!DOCTYPE a [<!ENTITY e SYSTEM "file:///nonexistent">]>${find('<a>&e;</a>')}`,
      'an unknown entity': find('<a>&e;</a>'),
      'a reference to no character': find('<a>&#0;</a>'),
      depth: find(`${'<a>'.repeat(9000)}${'</a>'.repeat(9000)}`),
      elements: find(`<a>${'<b/>'.repeat(10_000)}</a>`),
      attributes: find(`<a ${many(5000, (i) => `a${i}="" `)}/>`),
      properties: find(many(129, (i) => `<p${i}/>`)),
      'a long namespace': find(`<a xmlns="${'n'.repeat(50_000)}"/>`),
      'a long name': find(`<${'n'.repeat(50_000)}/>`),
      'an unknown prefix': find('<x:a/>'),
      'an empty namespace': find('<x:a xmlns:x=""/>'),
      'an empty namespace that is not used': find('<a xmlns:x=""/>'),
      'a reference to a control character': find('<a>&#1;</a>'),
      'a prefix of the prototype': find('<__proto__:a/>'),
      'a name that begins with a digit': find('<x:1 xmlns:x="x"/>'),
      'a repeated attribute': find('<a xmlns:x="n" xmlns:y="n" x:b="" y:b=""/>'),
      'an open element': '<propfind xmlns="DAV:"><prop>',
      'another root': '<propfind><allprop/></propfind>',
      'two roots': `${find('')}${find('')}`,
      'no UTF-8': Buffer.from(find('<a>\xff</a>'), 'latin1'),
    };
    for (const [what, body] of Object.entries(bodies)) {
      assert.equal(await site.alice.status('PROPFIND', '', { depth: '0' }, body), 400, what);
    }
  });

  it('refuses a huge body before it has arrived', async () => {
    const login = basic('alice', 'alice-token');
    for (const method of ['PROPFIND', 'PROPPATCH', 'LOCK']) {
      for (const framing of [{ 'content-length': String(2 ** 40) }, { 'transfer-encoding': 'chunked' }]) {
        const request = site.gateway.open('/dav/', { method, headers: { ...login, ...framing } });
        request.write(' '.repeat(70_000));
        const status = await new Promise((resolve) => request.once('response', (r) => resolve(r.statusCode)));
        request.on('error', () => undefined).destroy();
        assert.equal(status, 413);
      }
    }
  });

  it('refuses to describe a whole tree', async () => {
    for (const headers of [{ depth: 'infinity' }, {}]) {
      const { status, body } = await site.alice.ask('PROPFIND', '', headers);
      assert.deepEqual([status, String(body).includes('<D:propfind-finite-depth/>')], [403, true]);
    }
    assert.equal(await site.alice.status('PROPFIND', '', { depth: '2' }), 400);
  });

  it('refuses long and malformed If headers', async () => {
    const headers = [
      '(<a>)'.repeat(129),
      '('.repeat(30_000),
      `(${' '.repeat(30_000)}x`,
      '<a>',
      '()',
      '(Not)',
      '(<a>) x',
    ];
    for (const header of headers) {
      assert.equal(await site.alice.put('a', 'x', { if: header }), 400, header.slice(0, 20));
    }
    assert.equal(await site.alice.put('a', 'x', { if: '(<a>)'.repeat(8000) }), 431);
    assert.deepEqual(await site.names(), ['home']);
    assert.deepEqual(parseIf('</dav/a> (Not <t> [W/"a]b"]) (<u>)'), [
      {
        url: '/dav/a',
        conditions: [
          { not: true, kind: 'token', value: 't' },
          { not: false, kind: 'etag', value: 'W/"a]b"' },
        ],
      },
      { url: '/dav/a', conditions: [{ not: false, kind: 'token', value: 'u' }] },
    ]);
  });

  it('bounds the properties of a file, and the owner of a lock', async () => {
    await site.alice.put('a', 'x');
    assert.deepEqual(await site.alice.set('a', `<x:a>${'a'.repeat(40_000)}</x:a>`), [200]);
    assert.deepEqual(await site.alice.set('a', `<x:b>${'b'.repeat(40_000)}</x:b><x:c/>`), [507, 507]);
    assert.equal(await site.alice.property('a', 'x:c'), undefined);
    assert.equal(
      await site.alice.status('LOCK', 'a', {}, lockBody().replace('>me<', `>${'m'.repeat(2000)}<`)),
      400,
    );
  });

  it('does not take a path with a fragment for its folder', async () => {
    assert.equal(await site.alice.status('DELETE', 'home/#x'), 404);
    assert.deepEqual(await site.names(), ['home']);
  });

  it('reads UTF-16', async () => {
    const body = Buffer.from(`\ufeff${setBody('<x:a>ü</x:a>')}`, 'utf16le');
    multistatus(await site.alice.ask('PROPPATCH', 'home', {}, body));
    assert.equal(await site.alice.property('home', 'x:a'), 'ü');
  });
});
