import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../../src/base/limits.ts';
import { identityOf } from '../../../../src/core/access/person.ts';
import type { TokenRights } from '../../../../src/protocols/http/login.ts';
import { GatewayFixture } from '../../../support/mount/gateway-fixture.ts';
import { bytes, ROOT } from '../../../support/mount/vfs-fixture.ts';

interface Page {
  readonly entries: { readonly name: string; readonly size: number }[];
  readonly next: string | null;
}

const NAMES = Array.from({ length: READDIR_ENTRIES_MAX + 6 }, (_, i) => `f${i}`);
const RIGHTS: TokenRights = {
  name: 'root',
  readOnly: false,
  owner: undefined,
  identity: undefined,
  root: undefined,
};
const tokens = {
  find: async (name: string): Promise<TokenRights> =>
    name === 'root' ? RIGHTS : { ...RIGHTS, name, identity: identityOf(7, 8) },
};
const as = (name: string) => ({ headers: { authorization: `Bearer ${name}` } });

for (const sortedBytes of [1_000_000, 1000]) {
  const hasRoom = sortedBytes > 1000;
  describe(`the sorted pages of a large directory, ${hasRoom ? 'with' : 'without'} room for its order`, () => {
    let fixture: GatewayFixture;
    let directory: Ino;
    let entriesRead = 0;
    before(async () => {
      fixture = await GatewayFixture.start({ sortedBytes }, tokens);
      const { vfs } = fixture.other;
      directory = (await vfs.mkdir(ROOT, ROOT_INO, bytes('d'), 0o700)).ino as Ino;
      for (const name of NAMES) await vfs.mknod(ROOT, directory, bytes(name), 0o100600, 0);
      const { meta } = fixture.own;
      const readdir = meta.readdir.bind(meta);
      meta.readdir = async (...all) => {
        const page = await readdir(...all);
        entriesRead += page.entries.length;
        return page;
      };
    });
    after(() => fixture.close());

    const pathOf = (query: string, next?: string | null): string =>
      `/v1/list/d?${query}${next ? `&after=${encodeURIComponent(next)}` : ''}`;
    async function page(
      query: string,
      next?: string | null,
    ): Promise<Page & { names: string[]; readAll: boolean }> {
      entriesRead = 0;
      const found = await fixture.json<Page>(pathOf(query, next), as('root'));
      return { ...found, names: found.entries.map(({ name }) => name), readAll: entriesRead > 1 };
    }

    it('have each entry once, and read the directory for the first page', async () => {
      for (const query of ['sort=name&limit=400', 'sort=size&reverse&limit=400']) {
        const pages = [await page(query)];
        while (pages.at(-1)!.next !== null) pages.push(await page(query, pages.at(-1)!.next));
        assert.deepEqual(
          pages.flatMap(({ names }) => names),
          query.includes('reverse') ? NAMES.toReversed() : NAMES,
        );
        assert.deepEqual(
          pages.map(({ readAll }) => readAll),
          [true, !hasRoom, !hasRoom],
        );
      }
    });

    it('are refused to a user who may not list the directory', async () => {
      const { next } = await page('sort=name&limit=2');
      for (const path of [pathOf('sort=name'), pathOf('sort=name', next)]) {
        assert.equal((await fixture.ask(path, as('alice'))).status, 403);
      }
    });

    it('do not go on with an order that may be older than the first page', async () => {
      const { next } = await page('sort=size&limit=2');
      const later = await page('sort=size&limit=2', next!.replace(/\w+-(\d+)$/, 'other-$1'));
      assert.deepEqual([later.names, later.readAll], [['f2', 'f3'], true]);
    });

    it('show each change that came before the first page, and no removed entry', async () => {
      const { vfs } = fixture.other;
      const first = await page('sort=name&limit=2');
      await page('sort=size&reverse&limit=1');
      const { ino } = await vfs.lookup(ROOT, directory, bytes('f0'));
      await vfs.setattr(ROOT, ino as Ino, { size: 9 });
      const again = await page('sort=name&limit=2');
      assert.deepEqual([again.entries[0]?.size, again.readAll], [9, !hasRoom]);
      assert.deepEqual((await page('sort=size&reverse&limit=1')).names, ['f0']);
      await vfs.rename(ROOT, directory, bytes('f2'), directory, bytes('a'), 0);
      assert.equal((await page('sort=name&limit=2', first.next)).names[0], 'f3');
      assert.deepEqual((await page('sort=name&limit=2')).names, ['a', 'f0']);
    });
  });
}
