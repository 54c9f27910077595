import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../src/base/errno.ts';
import { type Laptop, laptops } from '../../support/sync/laptop.ts';

const MEDIA = { path: 'media', id: 'first' };

const problemsOf = async (laptop: Laptop): Promise<string[]> =>
  (await laptop.sync().run()).problems.map(({ path }) => path);

describe('links in a synced folder', () => {
  it('do not lead a move astray on either side', async () => {
    const [a, b] = await laptops();
    await a.files.mkdir('/elsewhere');
    a.folder.write('report', 'the report');
    a.folder.write('other', 'another file');
    a.folder.link('/elsewhere', 'data');
    await a.run();
    await b.run();
    a.folder.delete('data');
    a.folder.move('report', 'data/deep/report');
    for (const laptop of [a, b, a]) await laptop.run();
    assert.equal(b.folder.tree()['data/deep/report'], 'file 644 the report');
    assert.deepEqual(a.folder.tree(), b.folder.tree());
    assert.equal((await a.files.stat('/elsewhere')).size, 0);
  });

  it('are not followed in the cluster if they appear after the scan', async () => {
    const [a] = await laptops();
    a.folder.mkdir('d');
    a.folder.mkdir('other');
    await a.run();
    a.folder.write('d/new', 'new');
    a.folder.write('d/.ringfs-sync', 'ignored');
    const list = a.folder.list.bind(a.folder);
    a.folder.mkdir('other/last');
    a.folder.list = async (path) => {
      if (path !== 'other/last') return await list(path);
      a.folder.list = list;
      await a.files.remove('/shared/d');
      await a.files.symlink('other', '/shared/d');
      return await list(path);
    };
    assert.deepEqual(await problemsOf(a), ['d']);
    assert.equal(await a.files.exists('/shared/other/new'), false);
  });
});

describe('a disk inside a synced folder', () => {
  it('is waited for while it is away or another one is there, and the rest is synced', async () => {
    const [a] = await laptops();
    a.folder.mount(MEDIA);
    a.folder.write('media/photo', 'photo');
    await a.run();
    const content = a.folder.unmount();
    const situations = [
      () => undefined,
      () => a.folder.delete('media'),
      () => a.folder.mount({ ...MEDIA, id: 'second' }),
    ];
    for (const [count, arrange] of situations.entries()) {
      arrange();
      a.folder.write(`new ${count}`, 'new');
      const { steps, problems } = await a.sync().run();
      assert.deepEqual(
        [steps, problems].map((list) => list.map(({ path }) => path)),
        [[`new ${count}`], ['media']],
      );
    }
    a.folder.unmount();
    a.folder.mount(MEDIA, content);
    assert.deepEqual(await a.run(), []);
    a.folder.delete('media/photo');
    assert.deepEqual(await a.run(), ['remove-remote media/photo']);
  });

  it('deletes nothing when it is forgotten, or mounted over files', async () => {
    const [a] = await laptops();
    a.folder.write('media/photo', 'photo');
    await a.run();
    a.folder.mount(MEDIA);
    assert.deepEqual(await a.run(), ['download media/photo']);
    a.folder.unmount();
    a.folder.delete('media/photo');
    assert.deepEqual((await a.sync({ forgetDisks: true }).run()).problems, []);
    assert.equal(a.folder.tree()['media/photo'], 'file 644 photo');
    assert.deepEqual(await a.run(), []);
  });

  it('is learned by an index of 0.1.0, and files move onto it', async () => {
    const [a, b] = await laptops();
    a.folder.mount(MEDIA);
    a.folder.write('media/photo', 'photo');
    a.folder.write('loose', 'loose');
    await a.run();
    for (const [path, row] of a.index.entries) {
      const { mode, mtimeMs, stamp } = row.local;
      a.index.set(path, { ...row, local: { mode, mtimeMs, stamp } });
    }
    assert.deepEqual(await a.run(), []);
    await b.files.rename('/shared/loose', '/shared/media/loose');
    assert.deepEqual(await a.run(), ['download media/loose', 'remove-local loose']);
    a.folder.unmount();
    assert.deepEqual(await problemsOf(a), ['media']);
  });
});

describe('a failure in a synced folder', () => {
  it('stops only its own file or directory, which does not look deleted', async () => {
    const [a, b] = await laptops();
    for (const name of ['touched', 'changed', 'directory/file', 'replaced']) a.folder.write(name, 'old');
    await a.run();
    a.folder.chmod('touched', 0);
    a.folder.write('changed', 'longer');
    a.folder.write('fine', 'fine');
    for (const name of ['replaced', 'from the cluster']) await b.files.write(`/shared/${name}`, 'new');
    for (const name of ['touched', 'changed', 'directory', 'replaced']) a.folder.broken.add(name);
    const { steps, problems } = await a.sync().run();
    assert.deepEqual(steps.map(({ path }) => path).sort(), ['fine', 'from the cluster']);
    assert.deepEqual(problems.map(({ path }) => path).sort(), [...a.folder.broken].sort());
    a.folder.broken.clear();
    assert.deepEqual(await a.run(), ['download replaced', 'upload changed']);
  });

  it('stops only its own file also if Node.js has no name for the errno, as for EDQUOT', async () => {
    for (const code of ['Unknown system error -122', 'UNKNOWN']) {
      const [a] = await laptops();
      a.folder.write('deleted', 'deleted');
      await a.run();
      await a.files.remove('/shared/deleted');
      await a.files.write('/shared/large', 'over the quota');
      const error = Object.assign(new Error(`${code}, write`), { code, errno: -122, syscall: 'write' });
      a.folder.stage = () => Promise.reject(error);
      assert.deepEqual(await problemsOf(a), ['large']);
      assert.deepEqual(a.folder.tree(), {});
    }
  });

  it('ends the run if the cluster does not answer', async () => {
    const [a] = await laptops();
    a.folder.mkdir('d');
    a.mount.vfs.transact = () => Promise.reject(new FsError('ETIMEDOUT'));
    await assert.rejects(a.sync().run(), { code: 'ETIMEDOUT' });
  });

  it('to make a name durable keeps it out of the index, so a power failure deletes nothing', async () => {
    const [a] = await laptops();
    await a.files.write('/shared/file', 'the only copy');
    const persist = a.folder.persist.bind(a.folder);
    a.folder.persist = () => Promise.reject(Object.assign(new Error('EIO'), { code: 'EIO' }));
    assert.deepEqual(await problemsOf(a), ['file']);
    a.folder.powerFailure(() => true);
    a.folder.persist = persist;
    assert.deepEqual(await a.run(), ['download file']);
  });
});

describe('a crash that leaves the rows of both names of a renamed entry', () => {
  const renames = {
    here: async ({ folder }: Laptop, from: string, to: string) => folder.move(from, to),
    there: ({ files }: Laptop, from: string, to: string) => files.rename(`/shared/${from}`, `/shared/${to}`),
  };
  const pairs = Object.values(renames).flatMap((first) =>
    Object.values(renames).map((back) => [first, back] as const),
  );

  for (const kind of ['file', 'link']) {
    it(`loses no ${kind} that gets its old name back, on whichever side`, async () => {
      for (const [at, [rename, renameBack]] of pairs.entries()) {
        for (const reusesName of [false, true]) {
          const [a] = await laptops();
          if (kind === 'file') a.folder.write('old/entry', 'precious');
          else a.folder.link('precious', 'old/entry');
          await a.run();
          const rows = [...a.index.entries];
          await rename(a, 'old', 'new');
          await a.run();
          for (const [path, row] of rows) a.index.set(path, row);
          await renameBack(a, 'new', 'old');
          if (reusesName && renameBack === renames.here) a.folder.write('new/entry', 'other');
          await a.sync({ deleteMany: true }).run();
          assert.match(Object.values(a.folder.tree()).join(), /precious/, `pair ${at}, ${reusesName}`);
          assert.deepEqual(await a.run(), []);
        }
      }
    });
  }

  it('is not taken for granted if each side deletes one of two equal files', async () => {
    const [a] = await laptops();
    a.folder.write('one', 'equal');
    a.folder.write('two', 'equal');
    a.folder.nodes.get('two')!.mtimeMs = a.folder.nodes.get('one')!.mtimeMs;
    await a.run();
    a.folder.delete('one');
    await a.files.remove('/shared/two');
    assert.deepEqual(await a.run(), ['remove-local two', 'remove-remote one']);
  });
});

describe('a synced folder', () => {
  it('gives the trash what it replaces or removes, unless the new content begins with it', async () => {
    const [a] = await laptops();
    for (const name of ['log', 'edited', 'deleted', 'kept']) a.folder.write(name, `${name}\n`);
    await a.run();
    await a.files.write('/shared/log', 'log\nanother line\n');
    await a.files.write('/shared/edited', 'Edited\nand longer\n');
    await a.files.remove('/shared/deleted');
    await a.run();
    assert.deepEqual(a.folder.trash, ['edited\n', 'deleted\n']);
  });

  it('keeps a name that begins with a byte order mark', async () => {
    const [a] = await laptops();
    a.folder.write('\ufeffinvoice', 'text');
    assert.deepEqual([await a.run(), await a.run()], [['upload \ufeffinvoice'], []]);
  });

  it('gives a read-only directory its mode in the first run', async () => {
    const [a] = await laptops();
    await a.files.write('/shared/archive/file', 'text', { parents: true });
    await a.files.setAttributes('/shared/archive', { mode: 0o555 });
    await a.run();
    assert.equal(a.folder.entry('archive')?.mode, 0o555);
  });
});
