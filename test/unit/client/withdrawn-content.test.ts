import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isSymlink } from '../../../src/base/posix.ts';
import { Files } from '../../../src/client/files/files.ts';
import { asPerson } from '../../../src/client/files/person/as-person.ts';
import { attrAt } from '../../../src/client/files/resolve.ts';
import { treePath } from '../../../src/client/files/tree-path.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import { identityOf } from '../../../src/core/access/person.ts';
import type { OpContext } from '../../../src/ports/file-system.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import { errnoOf, inodeAt, pastMountOf, textAt } from '../../support/mount/past-mount.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const [OWNER, WRITER, READER, TEAM] = [5, 6, 7, 50];
const gidOf = (uid: number): number => (uid === READER ? uid : TEAM);
const as = (uid: number): OpContext => ({ caller: { uid, gid: gidOf(uid), pid: 1 } });

/** What one user gets of a path at a time. */
interface Way {
  text(uid: number, at: string, path: string): Promise<string>;
  xattrs(uid: number, at: string, path: string): Promise<string[]>;
  xattr(uid: number, at: string, path: string, name: string): Promise<string>;
}

const WAYS: Record<string, (site: HistorySite) => Way> = {
  'a mount'(site) {
    const fs = pastMountOf(site);
    const inode = (uid: number, at: string, path: string) => inodeAt(fs, as(uid), `/.snapshots/${at}${path}`);
    return {
      text: (uid, at, path) => textAt(fs, as(uid), `/.snapshots/${at}${path}`),
      xattrs: async (uid, ...place) => (await fs.listxattr(as(uid), await inode(uid, ...place))).map(op.text),
      xattr: async (uid, at, path, name) =>
        op.text(await fs.getxattr(as(uid), await inode(uid, at, path), op.bytes(name))),
    };
  },
  "a person's tree"(site) {
    const open = async (uid: number, at: string, path: string) => {
      const user = identityOf(uid, gidOf(uid));
      const { meta, root } = await site.history.forPerson(user).open(at, treePath(path).names);
      const files = new Vfs({
        timers: site.cluster.timers,
        logger: site.cluster.logger,
        meta,
        blocks: site.blocks,
      });
      const tree = asPerson({ meta, files, root }, user);
      return { tree, files: new Files(tree, user), attr: await attrAt(tree, path, false) };
    };
    return {
      async text(uid, at, path) {
        const { files, attr } = await open(uid, at, path);
        if (!isSymlink(attr)) return await files.readText(path);
        return op.text(attr.symlinkTarget) || (await files.stat(path).then(String, errnoOf));
      },
      async xattrs(...place) {
        const { tree, attr } = await open(...place);
        return (await tree.meta.listxattr(attr.ino as Ino)).map(op.text);
      },
      async xattr(uid, at, path, name) {
        const { tree, attr } = await open(uid, at, path);
        return op.text(await tree.files.getxattr(as(uid), attr.ino as Ino, op.bytes(name)));
      },
    };
  },
};

/** /d/f has the text `secret`, and its group may write it. /d/l points to `secret`. */
async function share(site: HistorySite, mode = 0o775): Promise<{ d: number; f: number; at: string }> {
  const owned = { uid: OWNER, gid: TEAM };
  const d = await site.commit(op.makeNode(ROOT_INO, 'd', op.DIR | mode, owned));
  const f = await site.commit(op.makeNode(d, 'f', op.REG | 0o664, owned));
  await site.commit(
    op.write(f, [op.inline(0, 'secret')]),
    op.owned(op.symlink(d, 'l', 'secret'), OWNER, TEAM),
  );
  for (const name of ['user.a', 'user.b']) {
    await site.commit(op.setXattr(f, name, op.bytes(name)), op.setXattr(d, name, op.bytes(name)));
  }
  await site.admin.snapshots.take('s', '/', false);
  return { d, f, at: await site.later() };
}

type Change = (site: HistorySite, d: number, f: number) => Promise<unknown>;

const WITHDRAWALS: Record<string, Change> = {
  'a removal': (site) => site.remove('/d/f'),
  'the removal of its directory': (site) => site.remove('/d'),
  'a new file at its path': async (site, d) => {
    await site.commit(op.makeNode(d, 'new', op.REG | 0o664, { uid: OWNER, gid: TEAM }));
    await site.move('/d/new', '/d/f');
  },
  'a write over one byte': (site, _, f) => site.commit(op.write(f, [op.inline(2, '*')])),
  'a write over it and beyond': (site, _, f) => site.commit(op.write(f, [op.inline(0, 'a longer text')])),
  'a truncation': (site, _, f) => site.commit(op.truncate(f, 3)),
  'a truncation and an extension': (site, _, f) => site.commit(op.truncate(f, 3), op.truncate(f, 9)),
  'a hole': (site, _, f) => site.commit(op.punch(f, 1, 2)),
};

const OTHER_CHANGES: Record<string, Change> = {
  'no change': async () => {},
  'an append': (site, _, f) => site.commit(op.append(f, [op.inline(0, ' and more')])),
  'the same bytes again': (site) => site.write('/d/f', 'secret'),
  'a new name': (site) => site.move('/d/f', '/d/g'),
  'a new time': (site, _, f) => site.commit(op.setAttr(f, { mtime: { sec: 1, nsec: 0 } })),
  'the removal of an attribute': (site, _, f) => site.commit(op.removeXattr(f, 'user.a')),
};

for (const [name, wayOf] of Object.entries(WAYS)) {
  /** What the owner, a writer and a reader get, in this order. So all caches are warm. */
  const texts = async (way: Way, at: string, path: string): Promise<string[]> => {
    const all: string[] = [];
    for (const uid of [OWNER, WRITER, READER]) all.push(await way.text(uid, at, path).catch(errnoOf));
    return all;
  };
  const [OPEN, WITHDRAWN] = [Array(3).fill('secret'), ['secret', 'secret', 'EACCES']];

  describe(`automatic history, through ${name}`, () => {
    for (const [what, change] of Object.entries({ ...WITHDRAWALS, ...OTHER_CHANGES })) {
      const withdraws = what in WITHDRAWALS;
      it(`shows a file to ${withdraws ? 'its owner and its writers' : 'all readers'} after ${what}`, () =>
        HistorySite.run(async (site) => {
          const { d, f, at } = await share(site);
          const way = wayOf(site);
          assert.deepEqual(await texts(way, at, '/d/f'), OPEN);
          await change(site, d, f);
          await site.later();
          assert.deepEqual(await texts(way, at, '/d/f'), withdraws ? WITHDRAWN : OPEN);
          assert.deepEqual(await texts(way, 's', '/d/f'), OPEN);
        }));
    }

    it('shows a removed link to the users who could have replaced it', async () => {
      for (const [mode, wanted] of [
        [0o775, WITHDRAWN],
        [0o1777, ['secret', 'EACCES', 'EACCES']],
      ] as const) {
        await HistorySite.run(async (site) => {
          const { at } = await share(site, mode);
          const way = wayOf(site);
          assert.deepEqual(await texts(way, at, '/d/l'), OPEN);
          await site.remove('/d/l');
          await site.later();
          assert.deepEqual(await texts(way, at, '/d/l'), wanted);
        });
      }
    });

    it('hides the attributes that were changed, of files and of directories', () =>
      HistorySite.run(async (site) => {
        const { d, f, at } = await share(site);
        await site.commit(op.removeXattr(f, 'user.a'), op.setXattr(d, 'user.a', op.bytes('other')));
        const way = wayOf(site);
        for (const path of ['/d/f', '/d']) {
          assert.deepEqual(await way.xattrs(WRITER, at, path), ['user.a', 'user.b']);
          assert.deepEqual(await way.xattrs(READER, at, path), ['user.b']);
          assert.equal(await way.xattr(WRITER, at, path, 'user.a'), 'user.a');
          assert.equal(await way.xattr(READER, at, path, 'user.a').catch(errnoOf), 'ENODATA');
          assert.equal(await way.xattr(READER, at, path, 'user.b'), 'user.b');
        }
      }));

    it('shows a file that was moved into a private directory only to its owner', () =>
      HistorySite.run(async (site) => {
        const { at } = await share(site);
        await site.commit(op.makeNode(ROOT_INO, 'private', op.DIR | 0o700, { uid: OWNER }));
        await site.move('/d/f', '/private/f');
        assert.deepEqual(await texts(wayOf(site), at, '/d/f'), ['secret', 'EACCES', 'EACCES']);
      }));
  });
}
