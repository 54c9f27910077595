import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import { Files } from '../../../../src/client/files/files.ts';
import { GatewayContext } from '../../../../src/protocols/http/context.ts';
import type { TokenRights } from '../../../../src/protocols/http/login.ts';
import { errorOf, GatewayFixture } from '../../../support/mount/gateway-fixture.ts';

interface Page {
  readonly changes: readonly Record<string, unknown>[];
  readonly cursor: string;
}

describe('GET /v1/changes', () => {
  const clients = new Map<string, TokenRights>([
    ['all', { name: 'a', readOnly: true, owner: undefined, identity: undefined, root: undefined }],
  ]);
  let gateway: GatewayFixture;
  let files: Files;
  const as = (token: string) => ({ headers: { authorization: `Bearer ${token}` } });
  const page = (path: string, token = 'all') => gateway.json<Page>(`/v1/changes/${path}`, as(token));
  const refusal = async (path: string, token = 'all') => {
    const { status, code } = errorOf(await gateway.ask(`/v1/changes/${path}`, as(token)));
    return `${status} ${code}`;
  };
  const lines = ({ changes }: Page) => changes.map(({ type, from = '', path }) => `${type} ${from} ${path}`);

  before(async () => {
    gateway = await GatewayFixture.start({}, { find: (token) => Promise.resolve(clients.get(token)) });
    files = new Files({ meta: gateway.other.meta, files: gateway.other.vfs }, { uid: 0, gid: 0 });
    await files.mkdir('/home/deep', { parents: true });
  });
  after(() => gateway.close());

  it('needs history', async () => {
    assert.equal(await refusal(''), '501 EOPNOTSUPP');
    gateway.cluster.meta.keepHistory(60);
  });

  it('gives the changes down to a depth, without the names of machines', async () => {
    const { cursor } = await page('home');
    await files.write('/home/a b', 'x');
    await files.rename('/home/a b', '/home/deep/c');
    await files.remove('/home/deep/c');
    gateway.cluster.meta.tick();
    const all = await page(`home/?since=${cursor}`);
    assert.deepEqual(lines(all), [
      'create  /home/a%20b',
      'rename /home/a%20b /home/deep/c',
      'remove  /home/deep/c',
    ]);
    assert.deepEqual(Object.keys(all.changes[0]!), [
      'type',
      'path',
      'fileType',
      'ino',
      'withEntries',
      'time',
    ]);
    assert.deepEqual(lines(await page(`home?since=${cursor}&depth=1`)), lines(all).slice(0, 2));
    assert.deepEqual(await page(`home?since=${all.cursor}`), { changes: [], cursor: all.cursor });
  });

  it('tells a token with a path nothing from outside, or from before it was added', async () => {
    const early = (await page('')).cursor;
    const root = (await files.stat('/home')).ino as Ino;
    clients.set('home', {
      name: 'h',
      readOnly: true,
      owner: undefined,
      identity: undefined,
      root,
      added: gateway.cluster.meta.wallTime(),
    });
    const { cursor } = await page('', 'home');
    await files.write('/outside/secret', 'x', { parents: true });
    await files.rename('/outside', '/home/in');
    await files.symlink('/in', '/home/link');
    gateway.cluster.meta.tick();
    assert.deepEqual(lines(await page(`link?since=${cursor}`, 'home')), ['create  /link']);
    assert.equal(await refusal(`?since=${early}`, 'home'), '410 CURSOR_EXPIRED');
  });

  it('refuses bad input, and an expired cursor', async () => {
    const { cursor } = await page('');
    await gateway.cluster.meta.dropMoments();
    assert.deepEqual(
      await Promise.all(
        ['missing', '?since', '?since=x', '?depth=0', `?since=${cursor}`].map((path) => refusal(path)),
      ),
      ['404 ENOENT', '400 BAD_REQUEST', '400 EINVAL', '400 BAD_REQUEST', '410 CURSOR_EXPIRED'],
    );
  });

  it('tells a client without a cursor to try again, if the gateway stops', async (t) => {
    t.mock.getter(GatewayContext.prototype, 'stopping', () => AbortSignal.abort());
    t.mock.method(gateway.own.meta, 'readChanges', () => Promise.reject(new FsError('EINTR')));
    assert.equal(await refusal(''), '503 EINTR');
  });
});
