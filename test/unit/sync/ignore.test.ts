import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { BadIgnoreFile } from '../../../src/sync/ignore-file.ts';
import { Cluster } from '../../support/mount/vfs-fixture.ts';
import { DiskLaptop } from '../../support/sync/disk-laptop.ts';
import { keptByBoth } from '../../support/sync/ignore-oracle.ts';
import { laptops } from '../../support/sync/laptop.ts';

describe('ignore patterns', () => {
  it('leave out what git leaves out', async (t) => {
    const { git, sync } = await keptByBoth(new DiskLaptop(t, new Cluster()), seededRandom(1), 60);
    assert.ok(git.length > 200, `${git.length} files`);
    assert.deepEqual(sync, git);
  });

  it('hold as Windows and macOS save them, and stop the sync if they cannot be read', async (t) => {
    const laptop = new DiskLaptop(t, new Cluster());
    for (const name of ['secret.env', 'Icon\r', 'Icon', 'kept']) laptop.write(name, '');
    const text = '\ufeffsecret.env\r\nIcon\r\r\n';
    for (const saved of [Buffer.from(text), Buffer.from(text, 'utf16le'), Buffer.from('*.env\rIcon[\r]\r')]) {
      laptop.write('.ringfsignore', saved);
      const { steps } = await laptop.sync().compare();
      assert.deepEqual(steps.map(({ path }) => path).sort(), ['.ringfsignore', 'Icon', 'kept']);
    }
    laptop.write('.ringfsignore', Buffer.from('geheim-\xe4\n', 'latin1'));
    await assert.rejects(laptop.sync().run(), {
      name: BadIgnoreFile.name,
      message: /\.ringfsignore: line 1 /,
    });
    laptop.write('.ringfsignore', '{\\rtf1\\ansi\nsecret.env}');
    await assert.rejects(laptop.sync().run(), { name: BadIgnoreFile.name, message: /rich text/ });
  });

  it('of both sides hold on a first run, and after the conflict of their files', async () => {
    const [a, b] = await laptops();
    a.folder.write('.ringfsignore', '.env\n');
    a.folder.write('sub/.ringfsignore', '/cache/\n');
    await a.run();
    b.folder.write('.ringfsignore', 'mine\n');
    for (const name of ['.env', 'mine', 'sub/cache/x', 'sub/.ringfs-sync/index', 'code']) {
      b.folder.write(name, name);
    }
    await b.run();
    await b.run();
    await a.run();
    assert.deepEqual(
      Object.keys(a.folder.tree()).filter((path) => !path.includes('.ringfsignore')),
      ['code', 'sub'],
    );
  });

  it('may come from a link to .gitignore', async () => {
    const [a, b] = await laptops();
    a.folder.write('.gitignore', '.env\n');
    a.folder.link('.gitignore', '.ringfsignore');
    for (const { folder } of [a, b]) folder.write('.env', 'private');
    assert.deepEqual(await a.run(), ['upload .gitignore', 'upload .ringfsignore']);
    assert.deepEqual(await b.run(), ['download .gitignore', 'download .ringfsignore']);
  });

  for (const release of ['this release', '0.1.0']) {
    it(`bring files back when they are removed, with an index of ${release}`, async () => {
      const [a] = await laptops();
      a.folder.write('videos/1', 'video');
      await a.run();
      const rows = [...a.index.entries];
      a.folder.write('.ringfsignore', 'videos/\n');
      await a.run();
      if (release === '0.1.0') for (const [path, row] of rows) a.index.set(path, row);
      a.folder.delete('videos');
      a.folder.write('.ringfsignore', '');
      assert.deepEqual(await a.run(), ['download videos', 'download videos/1', 'upload .ringfsignore']);
    });
  }

  it('keep a deleted directory only where it has ignored files, and only that long', async () => {
    const [a, b] = await laptops();
    a.folder.write('.ringfsignore', '*.o\n');
    a.folder.write('old/src/main.c', 'code');
    await a.run();
    await b.run();
    b.folder.write('old/src/main.o', 'object');
    a.folder.delete('old');
    await a.run();
    assert.deepEqual(
      [await b.run(), await b.run(), await a.run()],
      [['remove-local old/src/main.c'], [], []],
    );
    b.folder.delete('old/src/main.o');
    assert.deepEqual(await b.run(), ['remove-local old', 'remove-local old/src']);
  });

  it('still hold in a directory that another machine has renamed', async () => {
    const [a, b] = await laptops();
    a.folder.write('old/.ringfsignore', '.env\n');
    await a.run();
    await b.run();
    b.folder.write('old/.env', 'private');
    a.folder.move('old', 'new');
    await a.run();
    await b.run();
    await b.run();
    assert.equal(await a.files.exists('/shared/old/.env'), false);
  });
});
