import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { browserAddress } from '../../../../src/protocols/http/browser-address.ts';
import { ANY_HOST, checkOrigin } from '../../../../src/protocols/http/guard.ts';
import { DavFixture } from '../../../support/mount/dav-fixture.ts';

type Headers = Record<string, string>;

const PUBLIC = 'https://files.example:8443';
const FORWARDED = { 'x-forwarded-proto': 'https', 'x-forwarded-host': 'files.example:8443' };

/** What each proxy sends to the gateway for a request to PUBLIC. */
const PROXIES: Readonly<Record<string, Headers>> = {
  'nginx with $host': { host: 'files.example' },
  'nginx with $host and the scheme': { host: 'files.example', 'x-forwarded-proto': 'https' },
  'nginx with $http_host': { host: 'files.example:8443', 'x-forwarded-proto': 'https' },
  'nginx without any header': { host: '127.0.0.1:8080' },
  Caddy: { host: 'files.example:8443', ...FORWARDED },
  'Caddy in front of HTTPS': { host: '10.0.0.1:8443', ...FORWARDED },
  Traefik: { host: 'files.example:8443', ...FORWARDED, 'x-forwarded-port': '8443' },
};

describe('a gateway behind a proxy', () => {
  const site = new DavFixture();
  const logIn = (headers: Headers) =>
    site.gateway.ask('/v1/login', {
      method: 'POST',
      headers: { authorization: 'Bearer alice-token', ...headers },
    });

  it('lets its own page log in with a cookie for HTTPS, and no other page', async () => {
    for (const [proxy, sent] of Object.entries(PROXIES)) {
      const page = { ...sent, origin: PUBLIC, 'sec-fetch-site': 'same-origin' };
      assert.match(String((await logIn(page)).headers['set-cookie']), /; Secure$/, proxy);
      assert.deepEqual(browserAddress({ headers: page }, false), { origin: PUBLIC, isHttps: true });
      for (const other of [
        { origin: 'https://files.example:9443', 'sec-fetch-site': 'same-site' },
        { origin: 'https://files.example:9443' },
        { origin: 'https://evil.example', 'sec-fetch-site': 'cross-site' },
        { origin: 'null', 'sec-fetch-site': 'same-origin' },
        { origin: PUBLIC, 'sec-fetch-site': 'same-site' },
      ]) {
        assert.equal((await logIn({ ...sent, ...other })).status, 403, `${proxy}: ${other.origin}`);
      }
    }
  });

  it('refuses a page whose name was pointed at the proxy', async () => {
    const page = { origin: 'http://rebound.example', 'x-forwarded-host': 'rebound.example' };
    for (const host of ['rebound.example', '127.0.0.1:8080']) {
      for (const more of [{}, { 'sec-fetch-site': 'same-origin' }]) {
        const { status, body } = await logIn({ ...page, ...more, host });
        assert.equal(status, 403);
        assert.match(body.toString(), /'rebound.example' is not allowed/);
      }
    }
    const disguised = { host: 'rebound.example', 'x-forwarded-host': 'files.example' };
    assert.equal(await site.alice.status('GET', '', disguised), 403);
    checkOrigin({ method: 'POST', headers: { ...page, host: 'host1:8443' } }, [ANY_HOST]);
  });

  it('compares the port if the browser does not tell the site, and names both addresses', async () => {
    const page = { origin: 'http://files.example:8080', host: 'files.example' };
    assert.match((await logIn(page)).body.toString(), /'http:\/\/files.example:8080'.*'files.example'.*port/);
    assert.equal((await logIn({ ...page, 'x-forwarded-port': '8080' })).status, 204);
    assert.equal((await logIn({ origin: 'https://files.example', host: 'files.example:443' })).status, 204);
  });

  it('tells the address of a request without Origin', () => {
    const host = 'host1:8443';
    const cases: [Headers, boolean, string][] = [
      [{ host }, true, 'https://host1:8443'],
      [{ host }, false, 'http://host1:8443'],
      [{ host, 'x-forwarded-proto': 'http' }, true, 'http://host1:8443'],
      [{ host, ...FORWARDED }, false, PUBLIC],
      [{ host, 'x-forwarded-proto': 'HTTPS, http', 'x-forwarded-host': 'a, b' }, false, 'https://a'],
      [{ host: '[::1]', 'x-forwarded-port': '9443' }, true, 'https://[::1]:9443'],
      [{ host: 'a', 'x-forwarded-port': '443' }, true, 'https://a'],
      [{ host, 'x-forwarded-host': 'a@evil.example/x' }, true, 'https://host1:8443'],
      [{ host, origin: 'https://evil.example', 'sec-fetch-site': 'cross-site' }, false, 'http://host1:8443'],
    ];
    for (const [headers, encrypted, origin] of cases) {
      const isHttps = origin.startsWith('https:');
      assert.deepEqual(browserAddress({ headers }, encrypted), { origin, isHttps });
    }
  });

  it("serves a browser's extension with a token, and never with the cookie of the page", async () => {
    for (const origin of [
      'chrome-extension://abcdefgh',
      'moz-extension://0a-1b',
      'safari-web-extension://A',
    ]) {
      const sent = { origin, 'sec-fetch-site': 'cross-site' };
      assert.ok((await site.alice.put('bookmarks', 'x', sent)) < 300);
      assert.equal(await site.alice.status('PROPFIND', '', { ...sent, depth: '1' }), 207);
      const withCookie = { ...sent, cookie: 'ringfs-token=alice-token' };
      assert.equal((await site.gateway.put('bookmarks', 'y', withCookie)).status, 403);
      assert.equal((await logIn(sent)).status, 403);
    }
    assert.equal(await site.alice.put('a', 'x', { origin: 'https://chrome-extension.example' }), 403);
  });
});
