import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { LocalChanged } from '../../../../src/ports/local-folder.ts';
import { DiskFixture } from '../../../support/sync/disk-fixture.ts';

const parts = (...texts: string[]): Uint8Array[] => texts.map((text) => Buffer.from(text));

const ATTRIBUTES = { mode: 0o640, mtimeMs: 1_700_000_000_123 };
const DAY_SECONDS = 86_400;

describe('a folder on disk', () => {
  it('tells files, directories and links, and names what cannot be synced', async (t) => {
    const { root, at, open, entry } = new DiskFixture(t);
    mkdirSync(at('d'));
    writeFileSync(at('d/f'), 'text');
    chmodSync(at('d/f'), 0o604);
    utimesSync(at('d/f'), 1_600_000_000.25, 1_600_000_000.25);
    symlinkSync('nowhere', at('l'));
    symlinkSync(Buffer.from([0xff]), at('odd'));
    execFileSync('mkfifo', [at('p')]);
    writeFileSync(Buffer.concat([Buffer.from(`${root}/`), Buffer.from([0xff])]), '');
    const types = [...(await open().list(''))].map(([name, { type }]) => `${name} ${type}`);
    assert.deepEqual(types.sort(), [
      '.ringfs-sync directory',
      'd directory',
      'l symlink',
      'odd unsyncable',
      'p unsyncable',
      '\ufffd unsyncable',
    ]);
    const { type, size, mode, mtimeMs, settled } = await entry('d/f');
    assert.deepEqual(
      { type, size, mode, mtimeMs, settled },
      { type: 'file', size: 4, mode: 0o604, mtimeMs: 1_600_000_000_250, settled: true },
    );
    assert.equal((await entry('l')).target, 'nowhere');
  });

  it('shows a received file only when it is complete, with its mode and time', async (t) => {
    const { at, open } = new DiskFixture(t);
    const folder = open();
    for (const time of [ATTRIBUTES.mtimeMs, 0, -1, -473_385_599_877]) {
      const staged = await folder.stage(`${time}`, parts('one ', 'two'), { mode: 0o640, mtimeMs: time });
      assert.equal(existsSync(at(`${time}`)), false);
      const { mode, mtimeMs } = await folder.place(staged, `${time}`, undefined);
      assert.deepEqual({ mode, mtimeMs }, { mode: 0o640, mtimeMs: time });
      assert.equal(readFileSync(at(`${time}`), 'utf8'), 'one two');
    }
    assert.deepEqual(readdirSync(at('.ringfs-sync/incoming')), []);
  });

  it('changes nothing that the caller has not seen', async (t) => {
    const { at, open, entry } = new DiskFixture(t);
    const folder = open();
    writeFileSync(at('f'), 'seen');
    const { stamp } = await entry('f');
    writeFileSync(at('f'), 'more text');
    const staged = await folder.stage('f', parts('new'), ATTRIBUTES);
    const attempts = [
      () => folder.place(staged, 'f', { stamp }),
      () => folder.place(staged, 'f', undefined),
      () => folder.remove('f', stamp),
      () => folder.symlink('x', 'f', { stamp }),
      () => folder.makeDirectory('f', 0o755),
      () => folder.rename('f', 'f'),
    ];
    for (const attempt of attempts) await assert.rejects(attempt, LocalChanged);
    assert.equal(readFileSync(at('f'), 'utf8'), 'more text');
  });

  it('notices a change while a file is read', async (t) => {
    const { at, open, entry } = new DiskFixture(t);
    writeFileSync(at('f'), 'first');
    const { stamp } = await entry('f');
    await assert.rejects(async () => {
      for await (const data of open().read('f', stamp)) writeFileSync(at('f'), `${data.length} more bytes`);
    }, LocalChanged);
  });

  it('does not change the target of a link', async (t) => {
    const { at, open } = new DiskFixture(t);
    writeFileSync(at('f'), '');
    symlinkSync('f', at('l'));
    await assert.rejects(open().setAttributes('l', { mode: 0o700 }), LocalChanged);
    await open().setAttributes('f', ATTRIBUTES);
    assert.equal(statSync(at('f')).mode & 0o777, 0o640);
  });

  it('goes through no link that has taken the place of a directory', async (t) => {
    const { at, open, entry } = new DiskFixture(t);
    const folder = open();
    mkdirSync(at('d/sub'), { recursive: true });
    writeFileSync(at('d/sub/f'), 'inside');
    writeFileSync(at('top'), 'top');
    const { stamp } = await entry('d/sub/f');
    const staged = await folder.stage('d/sub/new', parts('new'), ATTRIBUTES);
    renameSync(at('d'), at('elsewhere'));
    symlinkSync('elsewhere', at('d'));
    const attempts = [
      () => folder.list('d'),
      () => folder.list('d/sub'),
      () => folder.read('d/sub/f', stamp).next(),
      () => folder.readSmall('d/sub/f', 100),
      () => folder.place(staged, 'd/sub/new', undefined),
      () => folder.place(staged, 'd/sub/f', { stamp }),
      () => folder.symlink('x', 'd/sub/new', undefined),
      () => folder.makeDirectory('d/sub/new', 0o755),
      () => folder.remove('d/sub/f', stamp),
      () => folder.rename('top', 'd/sub/new'),
      () => folder.rename('d/sub/f', 'new'),
      () => folder.setAttributes('d/sub/f', { mode: 0o600 }),
    ];
    for (const attempt of attempts) await assert.rejects(attempt, LocalChanged, String(attempt));
    assert.deepEqual(readdirSync(at('elsewhere/sub')), ['f']);
    assert.equal((await entry('elsewhere/sub/f')).stamp, stamp);
  });

  it('changes nothing in a directory that has taken the place of the folder', async (t) => {
    const { root, open } = new DiskFixture(t);
    const folder = open();
    renameSync(root, `${root}.away`);
    mkdirSync(root);
    await assert.rejects(folder.list(''), LocalChanged);
    await assert.rejects(folder.makeDirectory('d', 0o755), LocalChanged);
  });
});

describe('the trash of a folder', () => {
  it('keeps each version of a name, whatever its type, until its last day has ended', async (t) => {
    const disk = new DiskFixture(t);
    const { at, entry } = disk;
    const folder = disk.open();
    writeFileSync(at('x'), 'first');
    await folder.place(await folder.stage('x', parts('second'), ATTRIBUTES), 'x', await entry('x'));
    await folder.remove('x', (await entry('x')).stamp);
    mkdirSync(at('x'));
    symlinkSync('third', at('x/y'));
    await folder.symlink('fourth', 'x/y', await entry('x/y'));
    const [first = '', second = '', third = ''] = disk.trash.files.map(({ keptAt }) => keptAt);
    assert.deepEqual(
      [readFileSync(first, 'utf8'), readFileSync(second, 'utf8'), readlinkSync(third)],
      ['first', 'second', 'third'],
    );
    assert.equal(path.relative(at(''), first), '.ringfs-sync/trash/2027-01-15T08.00.00Z-until-2027-02-14/x');
    assert.equal(statSync(at('.ringfs-sync/trash')).mode & 0o777, 0o700);
    mkdirSync(at('.ringfs-sync/trash/mine'));
    const leftAfter = async (days: number): Promise<number> => {
      disk.nowSec += days * DAY_SECONDS;
      // A run without a trash does not shorten the time of what is there.
      const later = disk.open({ days: 0 });
      await later.list('');
      await later.purgeTrash();
      return readdirSync(at('.ringfs-sync/trash')).length;
    };
    assert.deepEqual([await leftAfter(30), await leftAfter(1)], [4, 1]);
  });

  it('lets nothing be removed or replaced that it cannot keep', async (t) => {
    const { at, open, entry } = new DiskFixture(t);
    const folder = open();
    writeFileSync(at('f'), 'old');
    writeFileSync(at('.ringfs-sync/trash'), 'in the way');
    await assert.rejects(folder.remove('f', (await entry('f')).stamp));
    await assert.rejects(
      folder.place(await folder.stage('f', parts('new'), ATTRIBUTES), 'f', await entry('f')),
    );
    assert.equal(readFileSync(at('f'), 'utf8'), 'old');
    await open({ days: 0 }).remove('f', (await entry('f')).stamp);
    assert.equal(existsSync(at('f')), false);
  });

  it('is on the disk of the file, like the incomplete files', async (t) => {
    const disk = new DiskFixture(t);
    const { at, entry } = disk;
    mkdirSync(at('media/deep'), { recursive: true });
    writeFileSync(at('media/deep/f'), 'old');
    const folder = disk.open({ mountPoints: [at('media')] });
    const staged = await folder.stage('media/deep/f', parts('new'), ATTRIBUTES);
    assert.ok(staged.id.startsWith(at('media/.ringfs-sync/')), staged.id);
    const placed = await folder.place(staged, 'media/deep/f', await entry('media/deep/f'));
    assert.equal(placed.disk?.path, 'media');
    assert.ok(disk.trash.files[0]?.keptAt.startsWith(at('media/.ringfs-sync/trash/')));
  });
});
