import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import type { Ino } from '../../../../src/base/ids.ts';
import { identityOf } from '../../../../src/core/access/person.ts';
import type { TokenRights } from '../../../../src/protocols/http/login.ts';
import { errorOf, GatewayFixture } from '../../../support/mount/gateway-fixture.ts';
import { GatewayHistory } from '../../../support/mount/gateway-history.ts';

interface Version {
  readonly event: string;
  readonly at: string | null;
  readonly current: boolean;
  readonly name?: string;
  readonly by: { readonly client: string | null };
}
interface Listing {
  readonly path: string;
  readonly entries: readonly { readonly name: string; readonly kept?: false }[];
}

const POST = { method: 'POST' };

describe('the past over HTTP', () => {
  const rights = new Map<string, TokenRights>();
  let gateway: GatewayFixture;
  let history: GatewayHistory;
  const text = async (path: string, token?: string): Promise<string> =>
    String((await gateway.ask(path, { headers: bearer(token) })).body);
  const bearer = (token = 'all') => ({ authorization: `Bearer ${token}` });
  const versions = async (path: string): Promise<Version[]> =>
    (await gateway.json<{ versions: Version[] }>(`/v1/history/${path}`)).versions;

  /** /d/a.html was `one` at the returned moment, and is `two`. */
  async function start(withLogin = false): Promise<string> {
    gateway = await GatewayFixture.start(
      {},
      withLogin ? { find: async (token) => rights.get(token) } : undefined,
    );
    history = await GatewayHistory.of(gateway);
    await history.files.write('/d/a.html', 'one', { parents: true });
    const at = await history.moment();
    await history.files.write('/d/a.html', 'two');
    await history.moment();
    return at;
  }
  afterEach(() => gateway.close().then(() => history.stop()));

  it('sends old content with the headers of present content, and names the moment', async () => {
    const at = await start();
    const old = await gateway.ask(`/v1/files/d/a.html?at=${at}`, { headers: { range: 'bytes=1-' } });
    const now = await gateway.ask('/v1/files/d/a.html');
    assert.deepEqual([String(old.body), String(now.body), old.headers['ringfs-at']], ['ne', 'two', at]);
    for (const name of [
      'content-security-policy',
      'x-content-type-options',
      'cross-origin-resource-policy',
      'cache-control',
    ]) {
      assert.ok(now.headers[name] !== undefined && old.headers[name] === now.headers[name], name);
    }
    assert.notEqual(old.headers.etag, now.headers.etag);
    assert.equal(await text('/v1/files/d/a.html?at=-0s'), 'two');
    assert.match(await text(`/v1/archive/d?at=${at}`), /a\.html.*one/s);
  });

  it('gives a person no replaced content that she could not have written', async () => {
    const at = await start(true);
    const identity = identityOf(5, 5);
    rights.set('her', { name: 'her', readOnly: false, owner: { uid: 5, gid: 5 }, root: undefined, identity });
    const status = async (path: string, method = 'GET'): Promise<number> =>
      (await gateway.ask(`/v1/${path}`, { method, headers: bearer('her') })).status;
    assert.deepEqual(
      [
        await status(`files/d/a.html?at=${at}`),
        await status(`restore/d/a.html?at=${at}&replace`, 'POST'),
        await status(`list/d?at=${at}`),
        await status('history/d/a.html'),
      ],
      [403, 403, 200, 200],
    );
    assert.equal(await text('/v1/files/d/a.html?at=-0s', 'her'), 'two');
    assert.doesNotMatch(await text(`/v1/archive/d?at=${at}`, 'her'), /one/);
  });

  it('keeps the owner of a file that a colleague restores', async () => {
    await start(true);
    const identity = identityOf(5, 5);
    rights.set('her', { name: 'her', readOnly: false, owner: { uid: 5, gid: 5 }, root: undefined, identity });
    await history.files.setAttributes('/d', { mode: 0o777 });
    await history.files.write('/d/his', 'one', { attributes: { uid: 6, gid: 5, mode: 0o660 } });
    const at = await history.moment();
    await history.files.write('/d/his', 'second');
    assert.equal(await text('/v1/files/d/his', 'her'), 'second');
    await gateway.ask(`/v1/restore/d/his?at=${at}&replace`, { ...POST, headers: bearer('her') });
    const { uid, mode } = await history.files.stat('/d/his');
    assert.deepEqual([await text('/v1/files/d/his', 'her'), uid, mode], ['one', 6, 0o660]);
  });

  it('lists versions and lost names through a symbolic link, and brings them back', async () => {
    await start();
    await history.files.symlink('/d', '/project');
    await history.files.write('/d/gone', 'lost');
    await history.moment();
    await history.files.remove('/d/gone');
    await history.moment();
    const lost = async (path: string): Promise<Version[]> =>
      (await gateway.json<{ deleted: Version[] }>(`/v1/deleted/${path}`)).deleted;
    assert.deepEqual(await versions('project/a.html'), await versions('d/a.html'));
    assert.deepEqual(await versions('project/gone'), await versions('d/gone'));
    for (const path of ['project', 'project/']) assert.deepEqual(await lost(path), await lost('d'));
    assert.equal((await gateway.ask('/v1/undelete/project/gone', POST)).status, 201);
    assert.equal(await text('/v1/files/d/gone'), 'lost');
  });

  it('refuses a time that is not kept, and changes nothing for a request with a time', async () => {
    const at = await start();
    const code = async (path: string, method = 'GET') => errorOf(await gateway.ask(path, { method })).code;
    assert.match(await text('/v1/list/d?at=-3d'), /history begins at/);
    assert.deepEqual(
      [
        await code('/v1/stat/d?at='),
        await code('/v1/stat/d?at=none'),
        await code(`/v1/search/d?name=a&at=${at}`),
        await code('/v1/restore/d/a.html', 'POST'),
      ],
      ['BAD_REQUEST', 'ENOENT', 'BAD_REQUEST', 'BAD_REQUEST'],
    );
    for (const method of ['PUT', 'DELETE']) {
      assert.equal(await code(`/v1/files/d/a.html?at=${at}`, method), 'EROFS');
    }
    assert.equal(await text('/v1/files/d/a.html'), 'two');
  });

  it('reads a snapshot by the paths of the tree, and lists what was not kept', async () => {
    await start();
    await history.files.write('/d/key', 'secret');
    await history.meta.snapshots.take('s', '/d', false);
    assert.equal(await text('/v1/files/d/key?at=s'), 'secret');
    await history.files.remove('/d/key');
    await history.meta.snapshots.purge('/d/key');
    for (const route of ['list/d?at=s', 'list/d?at=s&sort=size&reverse', 'files/d/?at=s']) {
      const { path, entries } = await gateway.json<Listing>(`/v1/${route}`);
      assert.deepEqual(
        [path, ...entries.map(({ name, kept }) => [name, kept])],
        ['/d', ['a.html', undefined], ['key', false]],
      );
    }
    assert.equal(errorOf(await gateway.ask('/v1/files/d/key?at=s')).code, 'ENODATA');
    assert.match(await text('/v1/list/?at=s'), /has only \/d/);
    assert.match(await text('/v1/snapshots/d'), /"name":"s","path":"\/d"/);
  });

  it('lists versions, and restores one over the present only if asked', async () => {
    await start();
    const [now, old] = (await versions('d/a.html')).filter(({ event }) => event === 'version');
    assert.deepEqual([now?.current, old?.current], [true, false]);
    const url = `/v1/restore/d/a.html?at=${old?.at}`;
    assert.equal(errorOf(await gateway.ask(url, POST)).code, 'EEXIST');
    await gateway.json(`${url}&to=/d/%25FF`, POST);
    const { replaced } = await gateway.json<{ replaced: string }>(`${url}&replace`, POST);
    const texts = await Promise.all(
      ['/d/%FF', '/d/a.html', replaced].map((path) => text(`/v1/files${path}`)),
    );
    assert.deepEqual(texts, ['one', 'one', 'two']);
  });

  it('lists deleted names in pages, and brings them back', async () => {
    await start();
    await history.files.write('/d/sub/b', 'bee', { parents: true });
    await history.moment();
    await history.files.remove('/d/sub', { recursive: true });
    await history.files.remove('/d/a.html');
    const page = (query: string) =>
      gateway.json<{ deleted: Version[]; next: string | null }>(`/v1/deleted/d?limit=1${query}`);
    const first = await page('');
    const second = await page(`&after=${first.next}`);
    assert.deepEqual([first.deleted[0]?.name, second.deleted[0]?.name, second.next], ['a.html', 'sub', null]);
    assert.equal(await text(`/v1/files/d/a.html?at=${first.deleted[0]?.at}`), 'two');
    await gateway.json('/v1/undelete/d/sub', POST);
    assert.equal(await text('/v1/files/d/sub/b'), 'bee');
  });

  it('says after an undelete how to get what was removed shortly before', async () => {
    await start();
    await history.moment();
    await history.files.remove('/d/a.html');
    await history.moment();
    await history.files.write('/d/b', 'bee');
    await history.moment();
    await history.files.remove('/d', { recursive: true });
    const { earlier } = await gateway.json<{ earlier: string }>('/v1/undelete/d', POST);
    await gateway.json(`/v1/undelete/d?at=${earlier}`, POST);
    assert.deepEqual([await text('/v1/files/d/a.html'), await text('/v1/files/d/b')], ['two', 'bee']);
  });

  it('gives a token no more than the present does', async () => {
    const before = await start(true);
    const { files, meta } = history;
    await meta.snapshots.take('early', '/', false);
    await files.write('/outside', 'hidden');
    await files.symlink('/outside', '/d/link');
    await history.moment();
    const all = { name: 'all', readOnly: false, owner: undefined, identity: undefined, root: undefined };
    const inside = {
      ...all,
      root: (await files.stat('/d')).ino as Ino,
      added: meta.now(),
      owner: { uid: 7, gid: 8 },
    };
    rights
      .set('all', all)
      .set('reader', { ...all, readOnly: true })
      .set('inside', inside);
    await history.moment();
    await files.write('/d/b', 'bee');
    const at = await history.moment();
    await meta.snapshots.take('late', '/', false);
    await files.write('/outside', 'open');
    await files.rename('/outside', '/d/moved');
    await history.moment();
    const status = async (token: string, path: string, method = 'GET') =>
      (await gateway.ask(`/v1/${path}`, { method, headers: bearer(token) })).status;
    assert.equal(await text(`/v1/files/b?at=${at}`, 'inside'), 'bee');
    assert.equal(await text('/v1/files/b?at=late', 'inside'), 'bee');
    for (const path of [
      `a.html?at=${before}`,
      'a.html?at=early',
      ...['outside', 'link', 'moved'].map((name) => `${name}?at=${at}`),
    ]) {
      assert.equal(await status('inside', `files/${path}`), 404, path);
      if (!path.startsWith('link')) {
        assert.equal(await status('inside', `restore/${path}&to=/copy`, 'POST'), 404, path);
      }
    }
    assert.deepEqual((await text('/v1/snapshots/', 'inside')).match(/early|late/g), ['late']);
    assert.match(await text('/v1/history/d/b'), /"client":"gateway"/);
    assert.doesNotMatch(await text('/v1/history/b', 'inside'), /"client":"gateway"/);
    assert.equal((await text('/v1/history/a.html', 'inside')).match(/"event"/g)?.length, 1);
    assert.equal(await status('inside', `restore/b?at=${at}&to=/copy`, 'POST'), 201);
    assert.equal((await files.stat('/d/copy')).uid, 7);
    for (const route of ['restore', 'undelete']) {
      assert.equal(await status('reader', `${route}/d/b?at=${at}&replace`, 'POST'), 403);
    }
    assert.equal(await status('nobody', `files/d/b?at=${at}`), 401);
  });
});
