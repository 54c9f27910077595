import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Files } from '../../../../src/client/files/files.ts';
import { LIST_ENTRIES } from '../../../../src/client/files/limits.ts';
import { asPerson } from '../../../../src/client/files/person/as-person.ts';
import { identityOf } from '../../../../src/core/access/person.ts';
import { Cluster, ROOT } from '../../../support/mount/vfs-fixture.ts';

const ANN = identityOf(1001, 1001, []);
const nameOf = (number: number): string => `/top/dir/${String(number).padStart(3, '0')}`;

/** Ann's files, in a sticky directory of root. */
async function treeWith(count: number) {
  const cluster = new Cluster();
  const [own, other] = [cluster.mount(), cluster.mount()];
  const root = new Files({ meta: other.meta, files: other.vfs }, ROOT.caller);
  await root.mkdir('/top/dir', { parents: true });
  await root.setAttributes('/top', { mode: 0o777 });
  await root.setAttributes('/top/dir', { mode: 0o1777 });
  const ann = new Files(asPerson({ meta: own.meta, files: own.vfs }, ANN), ROOT.caller);
  for (let number = 0; number < count; number++) await ann.symlink('target', nameOf(number));
  own.meta.commits.length = 0;
  return { cluster, root, ann, meta: own.meta };
}

describe('the removal of a page of names', () => {
  it('takes one commit', async () => {
    const { ann, meta } = await treeWith(LIST_ENTRIES + 10);
    const progress = new Set<number>();
    await ann.remove('/top/dir', { recursive: true, onProgress: (removed) => progress.add(removed) });
    assert.deepEqual(
      meta.commits.map(({ length }) => length),
      [LIST_ENTRIES, 10, 1],
    );
    assert.deepEqual([...progress], [LIST_ENTRIES, LIST_ENTRIES + 10]);
  });

  it('removes the names before one that is refused', async () => {
    const { ann, root } = await treeWith(40);
    await root.setAttributes(nameOf(39), { uid: 1002 }, { followLinks: false });
    await assert.rejects(ann.remove('/top/dir', { recursive: true }), { code: 'EPERM', path: nameOf(39) });
    assert.equal((await root.stat('/top/dir')).size, 1);
  });

  it('names a subdirectory that is refused', async () => {
    const { ann, root } = await treeWith(1);
    await root.mkdir('/top/dir/closed');
    await root.setAttributes('/top/dir/closed', { mode: 0o700 });
    await root.write('/top/dir/closed/file', 'x');
    await assert.rejects(ann.remove('/top/dir/', { recursive: true }), {
      code: 'EACCES',
      path: '/top/dir/closed',
    });
  });

  it('goes on if another client removes one name, and makes another one a directory', async () => {
    const { cluster, ann, root, meta } = await treeWith(5);
    cluster.meta.hooks.beforeCommit = async (client) => {
      if (client !== meta) return;
      delete cluster.meta.hooks.beforeCommit;
      for (const number of [1, 3]) await root.remove(nameOf(number));
      await root.mkdir(nameOf(3));
      await root.setAttributes(nameOf(3), { uid: ANN.uid });
    };
    await ann.remove('/top/dir', { recursive: true });
    assert.equal(await root.exists('/top/dir'), false);
  });
});
