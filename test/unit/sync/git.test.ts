import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { describe, it, type TestContext } from 'node:test';
import { Cluster } from '../../support/mount/vfs-fixture.ts';
import { DiskLaptop } from '../../support/sync/disk-laptop.ts';
import { laptops } from '../../support/sync/laptop.ts';

/** Returns the id of the commit. */
function commit(laptop: DiskLaptop, name: string): string {
  laptop.write(name, name);
  laptop.git('add', name);
  laptop.git('commit', '-qm', name);
  return laptop.git('rev-parse', 'HEAD').trim();
}

async function twoCopies(t: TestContext): Promise<[DiskLaptop, DiskLaptop]> {
  const cluster = new Cluster();
  const [a, b] = [new DiskLaptop(t, cluster), new DiskLaptop(t, cluster)];
  a.git('init', '-q', '--template=', '-b', 'topic/main');
  commit(a, 'base');
  await a.run();
  await b.run();
  return [a, b];
}

describe('a git repository in a synced folder', () => {
  for (const packing of ['', 'a', 'b', 'ab']) {
    it(`has a branch for the commits of both machines, after git gc on "${packing}"`, async (t) => {
      const [a, b] = await twoCopies(t);
      const commits = [commit(a, 'of a'), commit(b, 'of b')];
      b.git('tag', 'of-b');
      if (packing.includes('a')) a.git('gc', '-q');
      if (packing.includes('b')) b.git('gc', '-q');
      await a.run();
      assert.ok((await b.run()).conflicts.some(({ path }) => path === '.git/refs/heads/topic/main'));
      await a.run();
      for (const laptop of [a, b]) {
        const branches = laptop
          .git('for-each-ref', '--format=%(objectname)', 'refs/heads')
          .trim()
          .split('\n');
        assert.deepEqual(branches.sort(), [...commits].sort());
        assert.equal(laptop.git('rev-parse', 'of-b').trim(), commits[1]);
        laptop.git('gc', '-q', '--prune=now');
        laptop.git('fsck', '--strict');
      }
      commit(b, 'later');
    });
  }

  it('gets no further branch and no refusal when it is used in turn, and no lock of another machine', async (t) => {
    const [a, b] = await twoCopies(t);
    for (const name of ['1', '2', '3']) a.git('commit', '-q', '--allow-empty', '-m', name);
    for (const name of ['4', '5', '6']) commit(a, name);
    await a.run();
    await b.run();
    b.git('gc', '-q');
    b.write('.git/index.lock', '');
    b.write('yarn.lock', '');
    assert.deepEqual([(await b.run()).conflicts, (await a.run()).conflicts], [[], []]);
    assert.deepEqual([existsSync(a.at('.git/index.lock')), existsSync(a.at('yarn.lock'))], [false, true]);
    assert.equal(a.git('branch'), '* topic/main\n');
    a.git('fsck', '--strict');
  });

  it('keeps its refs and old objects while a new object cannot be stored', async () => {
    const [a, b] = await laptops();
    a.folder.write('r/.git/objects/aa/old', 'old');
    a.folder.write('r/.git/refs/heads/main', 'names old');
    await a.run();
    await b.run();
    const before = b.folder.tree();
    a.folder.delete('r/.git/objects/aa/old');
    a.folder.write('r/.git/objects/aa/new', 'the new one');
    a.folder.write('r/.git/refs/heads/main', 'names new');
    a.folder.write('other', 'other');
    await a.run();
    b.folder.broken.add('r/.git/objects/aa/new');
    assert.equal((await b.sync().run()).problems.length, 1);
    assert.deepEqual(b.folder.tree(), { ...before, other: 'file 644 other' });
  });

  it('gets no conflict copy among its objects', async () => {
    const [a, b] = await laptops();
    a.folder.write('.git/objects/aa/same', 'compressed');
    b.folder.write('.git/objects/aa/same', 'compressed otherwise');
    await a.run();
    const { conflicts } = await b.sync().run();
    assert.match(conflicts[0]?.copy ?? '', /^\.git\/objects-aa-same \(conflict of laptop/);
  });
});
