import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { TooManyDeletions } from '../../../src/sync/sync.ts';
import { laptops } from '../../support/sync/laptop.ts';

/** Text, because the folder in memory stores text. */
const largeText = (seed: number, megabytes: number): string =>
  Buffer.from(seededRandom(seed).bytes(megabytes * 768 * 1024)).toString('base64');

describe('a synced folder', () => {
  it('gets what another one has, and then there is nothing to do', async () => {
    const [a, b] = await laptops();
    a.folder.write('docs/a.txt', 'text', 0o640);
    a.folder.mkdir('empty');
    a.folder.link('docs/a.txt', 'link');
    await a.run();
    await b.run();
    assert.deepEqual(b.folder.tree(), a.folder.tree());
    assert.deepEqual([await a.run(), await b.run()], [[], []]);
  });

  it('keeps both versions in a conflict, and the change of a deleted file', async () => {
    const [a, b] = await laptops();
    a.folder.write('a.txt', 'old');
    a.folder.write('b.txt', 'old');
    await a.run();
    await b.run();
    a.folder.write('a.txt', 'of a');
    a.folder.delete('b.txt');
    b.folder.write('a.txt', 'of b');
    b.folder.write('b.txt', 'new');
    await a.run();
    const { conflicts } = await b.sync().run();
    assert.deepEqual(
      conflicts.map(({ path }) => path),
      ['a.txt'],
    );
    const copy = conflicts[0]!.copy;
    assert.deepEqual(b.folder.tree(), {
      'a.txt': 'file 644 of a',
      [copy]: 'file 644 of b',
      'b.txt': 'file 644 new',
    });
  });

  it('leaves a file alone that takes the place of a deleted directory', async () => {
    const [a, b] = await laptops();
    a.folder.mkdir('d');
    await a.run();
    await b.run();
    b.folder.delete('d');
    const { vfs } = b.mount;
    const rmdir = vfs.rmdir.bind(vfs);
    vfs.rmdir = async (...args) => {
      await a.files.remove('/shared/d');
      await a.files.write('/shared/d', 'new');
      await rmdir(...args);
    };
    assert.deepEqual(await b.run(), ['download d']);
    assert.deepEqual(b.folder.tree(), { d: 'file 644 new' });
  });

  it('keeps a link that was made again with the same target after a deletion', async () => {
    const [a, b] = await laptops();
    a.folder.link('target', 'link');
    await a.run();
    await b.run();
    b.folder.delete('link');
    await a.files.remove('/shared/link');
    await a.files.symlink('target', '/shared/link');
    assert.deepEqual(await b.run(), ['download link']);
  });

  it('renames a file on the other side instead of sending it again', async () => {
    const [a, b] = await laptops();
    a.folder.write('old', 'content');
    await a.run();
    await b.run();
    a.folder.move('old', 'folder/new');
    assert.deepEqual(await a.run(), ['move-remote old folder/new', 'upload folder']);
    assert.deepEqual(await b.run(), ['download folder', 'move-local old folder/new']);
  });

  it('sends only the new part after an insertion at the front, and nothing for a copy', async () => {
    const [a] = await laptops();
    const text = largeText(1, 4);
    a.folder.write('large', text);
    assert.equal((await a.sync().run()).sentBytes, text.length);
    const stored = (): number => a.mount.blocks.puts.length;
    const before = stored();
    a.folder.write('large', `inserted${text}`);
    const { sentBytes } = await a.sync().run();
    assert.ok(sentBytes < text.length / 2, `${sentBytes} bytes were sent`);
    assert.equal(Buffer.from(await a.files.readFile('/shared/large')).toString(), `inserted${text}`);
    const after = stored();
    assert.ok(after > before);
    a.folder.write('copy', `inserted${text}`);
    assert.equal((await a.sync().run()).sentBytes, 0);
    assert.equal(stored(), after);
  });

  it('refuses to delete most files, unless it is asked to', async () => {
    const [a] = await laptops();
    for (let i = 0; i < 6; i++) a.folder.write(`${i}`, `${i}`);
    await a.run();
    for (let i = 0; i < 5; i++) a.folder.delete(`${i}`);
    await assert.rejects(a.sync().run(), TooManyDeletions);
    assert.equal((await a.files.stat('/shared')).size, 6);
    await a.sync({ deleteMany: true }).run();
    assert.equal((await a.files.stat('/shared')).size, 1);
  });

  it('leaves ignored files alone on both sides', async () => {
    const [a, b] = await laptops();
    await a.files.write('/shared/build/out', 'there', { parents: true });
    a.folder.write('.ringfsignore', 'build/\n*.log\n');
    a.folder.write('build/out', 'here');
    a.folder.write('x.log', 'here');
    assert.deepEqual(await a.run(), ['upload .ringfsignore']);
    assert.equal(Buffer.from(await a.files.readFile('/shared/build/out')).toString(), 'there');
    assert.deepEqual(await b.run(), ['download .ringfsignore']);
  });

  it('names what it cannot sync, and does not take it for deleted', async () => {
    const [a] = await laptops();
    a.folder.write('pipe', 'a file at first');
    await a.run();
    await a.files.remove('/shared/pipe');
    const { vfs, meta } = a.mount;
    const { ino } = await a.files.stat('/shared');
    const fifo = 0o010644;
    await vfs.mknod({ caller: { uid: 0, gid: 0, pid: 1 } }, ino as never, Buffer.from('pipe'), fifo, 0);
    const { problems, steps } = await a.sync().run();
    assert.deepEqual(problems, [{ path: 'pipe', reason: 'a fifo cannot be synced' }]);
    assert.deepEqual(steps, []);
    assert.equal(a.folder.tree().pipe, 'file 644 a file at first');
    assert.equal((await meta.getattr(ino as never)).size, 1);
  });
});
