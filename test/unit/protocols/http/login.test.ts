import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { defined } from '../../../../src/base/assert.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import type { TokenRights, Tokens } from '../../../../src/protocols/http/login.ts';
import { errorOf, GatewayFixture } from '../../../support/mount/gateway-fixture.ts';

const OWNER = { uid: 1000, gid: 1001 };
const CLIENTS = new Map<string, TokenRights>([
  ['writes', { name: 'w', readOnly: false, owner: OWNER, identity: undefined, root: undefined }],
  ['reads', { name: 'r', readOnly: true, owner: undefined, identity: undefined, root: undefined }],
]);
const tokens: Tokens = { find: (token) => Promise.resolve(CLIENTS.get(token)) };
const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

describe('a gateway with a login', () => {
  let gateway: GatewayFixture;
  before(async () => {
    const assets = [{ path: '/', type: 'text/html', text: 'page' }];
    gateway = await GatewayFixture.start({ assets }, tokens);
  });
  after(() => gateway.close());

  it('refuses every request for files and the cluster without a valid token', async () => {
    const requests = gateway.gateway.routes.filter(
      ({ path }) => path.startsWith('/v1/') && path !== '/v1/login/ways',
    );
    assert.ok(requests.length > 8);
    for (const { path, methods } of requests) {
      for (const method of methods) {
        for (const headers of [{}, bearer('wrong'), { cookie: 'ringfs-token=wrong' }]) {
          const answer = await gateway.ask(path, { method, headers });
          const open = path === '/v1/login' && method === 'DELETE';
          assert.equal(answer.status, open ? 204 : 401, `${method} ${path}`);
        }
      }
    }
    assert.equal(gateway.clusterCalls, 0);
    const { status, headers } = await gateway.ask('/v1/list/');
    assert.deepEqual([status, headers['www-authenticate']], [401, 'Bearer']);
  });

  it('notes refused tokens, but no clients without one', async () => {
    gateway.audited.length = 0;
    await gateway.ask('/v1/list/');
    assert.deepEqual(gateway.audited, []);
    await gateway.ask('/v1/login', { method: 'POST', headers: bearer('wrong') });
    await gateway.put('new', 'x', bearer('reads'));
    assert.deepEqual(
      gateway.audited.map(({ action, outcome, from, reason }) => [action, outcome, from, reason]),
      [
        ['login', 'refused', '127.0.0.1', 'this token is not valid, or was revoked'],
        ['login', 'refused', '127.0.0.1', 'client r may only read'],
      ],
    );
  });

  it('tells a page who is logged in', async () => {
    const headers = { cookie: 'ringfs-token=writes' };
    assert.deepEqual(await gateway.json('/v1/login', { headers }), {
      name: 'w',
      readOnly: false,
      path: '/',
      owner: OWNER,
      administrator: false,
      label: '',
      mayLink: false,
    });
  });

  it('keeps the secret of a link out of its log', () => {
    gateway.gateway.failure(new Error('broken'), `/s/0123456789abcdef${'S'.repeat(32)}/a/b`);
    assert.match(JSON.stringify(gateway.logger), /"\/s\/0123456789abcdef\.\.\.\/a\/b"/);
  });

  it('serves its page and its health to everybody', async () => {
    assert.equal((await gateway.ask('/')).status, 200);
    assert.equal((await gateway.ask('/healthz')).status, 200);
  });

  it('gives new files to the owner that the rights of the client name', async () => {
    assert.equal((await gateway.put('mine', 'x', bearer('writes'))).status, 201);
    const { uid, gid } = await gateway.json<typeof OWNER>('/v1/stat/mine', { headers: bearer('reads') });
    assert.deepEqual({ uid, gid }, OWNER);
  });

  it('begins the paths of a client at its own directory, and leads nowhere else', async () => {
    await gateway.ask('/v1/mkdir/home', { method: 'POST', headers: bearer('writes') });
    const { ino } = await gateway.json<{ ino: number }>('/v1/stat/home', { headers: bearer('reads') });
    CLIENTS.set('home', {
      name: 'h',
      readOnly: false,
      owner: undefined,
      identity: undefined,
      root: ino as Ino,
    });
    const headers = bearer('home');
    assert.equal((await gateway.put('deep/file?parents=true', 'x', headers)).status, 201);
    assert.equal((await gateway.ask('/v1/files/home/deep/file', { headers: bearer('reads') })).status, 200);
    for (const path of ['/v1/stat/home', '/v1/files/../mine', '/v1/files/%2E%2E/mine', '/v1/stat/mine']) {
      assert.notEqual((await gateway.ask(path, { headers })).status, 200, path);
    }
    const body = JSON.stringify({ from: '/deep', to: '/mine' });
    const moved = await gateway.ask('/v1/rename', { method: 'POST', headers, body });
    assert.equal(moved.status, 204);
    assert.equal((await gateway.ask('/v1/stat/home/mine', { headers: bearer('reads') })).status, 200);
  });

  it('lets a client that may only read change nothing', async () => {
    const refused = await gateway.put('other', 'x', bearer('reads'));
    assert.deepEqual([refused.status, errorOf(refused).code], [403, 'FORBIDDEN']);
    const removed = await gateway.ask('/v1/files/mine', { method: 'DELETE', headers: bearer('reads') });
    assert.equal(removed.status, 403);
    assert.equal((await gateway.ask('/v1/list/', { headers: bearer('reads') })).status, 200);
  });

  it('gives a browser a cookie that scripts and other sites cannot use', async () => {
    const login = await gateway.ask('/v1/login', { method: 'POST', headers: bearer('reads') });
    const [cookie] = defined(login.headers['set-cookie'], 'a cookie');
    assert.match(String(cookie), /^ringfs-token=reads; Path=\/; HttpOnly; SameSite=Strict; Max-Age=43200$/);
    const headers = { cookie: `other=1; ${String(cookie).split(';')[0]}` };
    assert.equal((await gateway.ask('/v1/list/', { headers })).status, 200);
    const foreign = { ...headers, origin: 'http://evil.example' };
    assert.equal((await gateway.ask('/v1/login', { method: 'POST', headers: foreign })).status, 403);
  });
});
