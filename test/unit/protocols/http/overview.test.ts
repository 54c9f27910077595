import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import { Quotas } from '../../../../src/library/quotas.ts';
import type { TokenRights } from '../../../../src/protocols/http/login.ts';
import type { Overview } from '../../../../src/protocols/http/overview.ts';
import { errorOf, GatewayFixture } from '../../../support/mount/gateway-fixture.ts';
import { GatewayHistory } from '../../../support/mount/gateway-history.ts';

interface Entry {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly owner?: string;
  readonly usage?: { readonly apparentBytes: number; readonly files: number };
}

const ALICE = { uid: 1001, gid: 100 };

describe('what a gateway tells of its users', () => {
  const logins = new Map<string, TokenRights>();
  let gateway: GatewayFixture;
  let history: GatewayHistory;
  const overview: Overview = {
    userNames: async () => new Map([[ALICE.uid, 'alice']]),
    quotasOver: (target) => history.meta.quotas.applyingTo(target),
    statfs: (place) => history.meta.statfs(undefined, place),
    clients: async () => ({}),
    usage: async () => ({ directories: { entries: [] }, quotas: [] }),
    backups: async () => ({}),
  };
  const as = (name: string, method = 'GET') => ({ method, headers: { authorization: `Bearer ${name}` } });
  const list = async (rest: string): Promise<Entry[]> =>
    (await gateway.json<{ entries: Entry[] }>(`/v1/list/${rest}`, as('admin'))).entries;
  const ownerOf = async (path: string): Promise<string> => {
    const { uid, gid } = await gateway.json<Entry>(`/v1/stat/${path}`, as('admin'));
    return `${uid}:${gid}`;
  };

  beforeEach(async () => {
    gateway = await GatewayFixture.start({}, { find: async (token) => logins.get(token) }, { overview });
    history = await GatewayHistory.of(gateway);
    const plain = { readOnly: false, owner: undefined, identity: undefined, root: undefined };
    logins.set('admin', { ...plain, name: 'admin' });
    logins.set('squashed', { ...plain, name: 'squashed', owner: ALICE });
    logins.set('bob', { ...plain, name: 'bob', owner: { uid: 1002, gid: 100 } });
    logins.set('reader', { ...plain, name: 'reader', readOnly: true });
    await gateway.json('/v1/mkdir/home', as('admin', 'POST'));
    const { ino } = await gateway.json<{ ino: Ino }>('/v1/mkdir/home/alice', as('squashed', 'POST'));
    logins.set('alice', { ...plain, name: 'alice', owner: ALICE, root: ino });
    logins.set('confined', { ...plain, name: 'confined', root: ino });
  });
  afterEach(async () => {
    await gateway.close();
    await history.stop();
  });

  it('has the sizes of all folders of a page after one request, and sorts by them', async (t) => {
    await history.files.write('/home/alice/deep/er/file', 'x'.repeat(500), { parents: true });
    for (const name of ['a', 'b', 'c']) {
      await history.files.write(`/home/many/${name}`, 'x', { parents: true });
    }
    const asked = t.mock.method(history.meta, 'usage');
    const entries = await list('home?details&sort=size&reverse');
    assert.deepEqual(
      entries.map(({ name, owner, usage }) => [name, owner, usage?.apparentBytes, usage?.files]),
      [
        ['alice', 'alice', 500, 1],
        ['many', undefined, 3, 3],
      ],
    );
    assert.equal(asked.mock.callCount(), 1);
    assert.equal((await list('home?details'))[0]?.usage?.apparentBytes, 500);
    const [plain, past] = [await list('home?sort=size&reverse'), await list('home?details&at=-0s')];
    assert.deepEqual(
      [plain[0]?.name, plain[1]?.owner, plain[1]?.usage, past[0]?.owner, past[0]?.usage],
      ['many', undefined, undefined, 'alice', undefined],
    );
  });

  it('lists a folder without sizes if the cluster cannot tell them', async (t) => {
    t.mock.method(history.meta, 'usage', () => Promise.reject(new FsError('ENOSPC')));
    const [home] = await list('?details&sort=size');
    assert.deepEqual([home?.name, home?.usage], ['home', undefined]);
  });

  it('gives new files to the owner of their folder only if asked, and never for a squashed name', async () => {
    const made = [
      ['admin', 'PUT', 'files', 'home/alice/plain', '', '0:0'],
      ['admin', 'PUT', 'files', 'home/alice/new/er/file', '?parents&inherit', '1001:100'],
      ['admin', 'POST', 'mkdir', 'home/alice/folder', '?inherit', '1001:100'],
      ['admin', 'POST', 'mkdir', 'home/carol', '?inherit', '0:0'],
      ['bob', 'PUT', 'files', 'home/alice/gift', '?inherit', '1002:100'],
      ['admin', 'PUT', 'files', 'home/alice/gift', '?inherit', '1002:100'],
    ] as const;
    for (const [name, method, route, path, query, owner] of made) {
      await gateway.ask(`/v1/${route}/${path}${query}`, as(name, method));
      assert.equal(await ownerOf(path), owner, `${name} ${path}`);
    }
    assert.equal(await ownerOf('home/alice/new'), '1001:100');
  });

  it('shows a user her own quotas, and of those above her folder only the room', async () => {
    await gateway.ask('/v1/files/a%20b/file?parents', { ...as('alice', 'PUT'), body: 'x'.repeat(100) });
    await history.files.write('/home/secret/file', 'x'.repeat(700), { parents: true });
    await history.files.symlink('/a b', '/home/alice/link');
    await history.addSpace();
    const quotas = new Quotas(history.meta);
    await quotas.set({ path: '/home' }, { bytes: 1_000 });
    await quotas.set({ path: '/home/alice/a b' }, { bytes: 2_000 });
    await quotas.set({ uid: ALICE.uid }, { files: 50 });
    await quotas.set({ gid: ALICE.gid }, { bytes: 4_000 });
    assert.deepEqual(await gateway.json('/v1/quota/link', as('alice')), {
      quotas: [
        { type: 'directory', path: '/a%20b', bytes: 2_000, files: null, usedBytes: 100, usedFiles: 1 },
        { type: 'user', path: null, bytes: null, files: 50, usedBytes: 100, usedFiles: 3 },
      ],
      usedBytes: 100,
      freeBytes: 200,
      freeFiles: 47,
    });
    const { quotas: all } = await gateway.json<{ quotas: { path: string }[] }>(
      '/v1/quota/home/alice',
      as('admin'),
    );
    assert.deepEqual(
      all.map(({ path }) => path),
      ['/home'],
    );
  });

  it('keeps clients, usage and backups from every name with a limit', async () => {
    for (const path of ['/v1/clients', '/v1/usage/', '/v1/usage/home', '/v1/backups']) {
      assert.equal((await gateway.ask(path, as('admin'))).status, 200);
      assert.equal((await gateway.ask(path)).status, 401);
      for (const name of ['alice', 'squashed', 'confined', 'reader']) {
        assert.deepEqual(errorOf(await gateway.ask(path, as(name))), {
          status: 403,
          code: 'FORBIDDEN',
          path,
        });
      }
    }
  });
});
