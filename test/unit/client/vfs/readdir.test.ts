import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import type { DirectoryEntry } from '../../../../src/ports/file-system.ts';
import { bytes, Cluster, errnoOf, gate, ROOT, settle, text } from '../../../support/mount/vfs-fixture.ts';

const nameOf = (entry: DirectoryEntry): string => text(entry.name);

async function directoryOf(count: number) {
  const cluster = new Cluster();
  const a = cluster.mount().vfs;
  const b = cluster.mount().vfs;
  const ino = (await a.mkdir(ROOT, ROOT_INO, bytes('d'), 0o755)).ino as Ino;
  for (let i = 0; i < count; i++) {
    await a.mknod(ROOT, ino, bytes(`f${String(i).padStart(4, '0')}`), 0o100644, 0);
  }
  return { cluster, a, b, ino, handle: await a.opendir(ROOT, ino) };
}

describe('readdir', () => {
  it('starts with . and .. and returns every entry once, in small and large portions', async () => {
    for (const limit of [1, 2, 3, 7, 100, 5000]) {
      const { a, ino, handle } = await directoryOf(200);
      const names: string[] = [];
      let cookie = 0;
      for (;;) {
        const entries = await a.readdir(ROOT, ino, handle, cookie, limit, false);
        if (entries.length === 0) break;
        assert.ok(entries.length <= limit);
        names.push(...entries.map(nameOf));
        cookie = entries.at(-1)!.cookie;
      }
      assert.deepEqual(names.slice(0, 2), ['.', '..']);
      assert.equal(names.length, 202);
      assert.equal(new Set(names).size, 202);
    }
  });

  it('returns the inode numbers of . and ..', async () => {
    const { a, ino, handle } = await directoryOf(0);
    const entries = await a.readdir(ROOT, ino, handle, 0, 10, true);
    assert.deepEqual(
      entries.map((e) => e.ino),
      [ino, ROOT_INO],
    );
    assert.deepEqual(
      entries.map((e) => e.attr),
      [undefined, undefined],
    );
  });

  it('returns permanent entries exactly once while others are removed and added', async () => {
    const { a, b, ino, handle } = await directoryOf(300);
    const seen: string[] = [];
    let cookie = 0;
    for (let round = 0; ; round++) {
      const entries = await a.readdir(ROOT, ino, handle, cookie, 10, round % 2 === 0);
      if (entries.length === 0) break;
      seen.push(...entries.map(nameOf));
      cookie = entries.at(-1)!.cookie;
      // As in rm -r, entries are deleted after they were read, through either mount. Odd ones stay.
      for (const entry of entries) {
        const name = nameOf(entry);
        if (name.startsWith('f') && Number(name.slice(1)) % 2 === 0) {
          await (round % 3 === 0 ? a : b).unlink(ROOT, ino, entry.name);
        }
      }
      await b.mknod(ROOT, ino, bytes(`new${round}`), 0o100644, 0);
    }
    const staying = seen.filter((name) => name.startsWith('f') && Number(name.slice(1)) % 2 === 1);
    assert.equal(staying.length, 150);
    assert.equal(new Set(seen).size, seen.length);
  });

  it('continues from any earlier position, and from the start', async () => {
    const { a, b, ino, handle } = await directoryOf(50);
    const all: DirectoryEntry[] = [];
    for (let cookie = 0; ; cookie = all.at(-1)!.cookie) {
      const entries = await a.readdir(ROOT, ino, handle, cookie, 8, false);
      if (entries.length === 0) break;
      all.push(...entries);
    }
    const at = all[20]!;
    const [next] = await a.readdir(ROOT, ino, handle, at.cookie, 1, false);
    assert.equal(nameOf(next!), nameOf(all[21]!));
    await b.unlink(ROOT, ino, at.name);
    const [again] = await a.readdir(ROOT, ino, handle, at.cookie, 1, false);
    assert.equal(nameOf(again!), nameOf(all[21]!), 'a position outlives its entry');
    await b.mknod(ROOT, ino, bytes('a-first'), 0o100644, 0);
    const rewound = await a.readdir(ROOT, ino, handle, 0, 3, false);
    assert.deepEqual(rewound.map(nameOf), ['.', '..', 'a-first']);
    assert.equal(await errnoOf(a.readdir(ROOT, ino, handle, 1000, 3, false)), 'EINVAL');
  });

  it('keeps later positions after a return to an earlier one, despite changes of the directory', async () => {
    const { a, b, ino, handle } = await directoryOf(60);
    const all: DirectoryEntry[] = [];
    for (let cookie = 0; ; cookie = all.at(-1)!.cookie) {
      const entries = await a.readdir(ROOT, ino, handle, cookie, 8, false);
      if (entries.length === 0) break;
      all.push(...entries);
    }
    const behind = async (position: number, count: number): Promise<readonly DirectoryEntry[]> =>
      await a.readdir(ROOT, ino, handle, all[position]!.cookie, count, false);
    const names = (entries: readonly DirectoryEntry[]): string[] => entries.map(nameOf);
    assert.deepEqual(names(await behind(5, 8)), names(all.slice(6, 14)));
    assert.deepEqual(names(await behind(40, 1)), names(all.slice(41, 42)));
    // The positions are the same as before.
    assert.deepEqual(await behind(5, 8), all.slice(6, 14));

    await b.unlink(ROOT, ino, all[10]!.name);
    await b.mknod(ROOT, ino, bytes('f0002-new'), 0o100644, 0);
    const changed = await behind(3, 9);
    assert.deepEqual(names(changed), names([...all.slice(4, 10), ...all.slice(11, 14)]));
    for (const position of [5, 8, 10, 13, 30, 60]) {
      assert.deepEqual(names(await behind(position, 1)), names(all.slice(position + 1, position + 2)));
    }
    const last = changed.at(-1)!.cookie;
    assert.deepEqual(names(await a.readdir(ROOT, ino, handle, last, 2, false)), names(all.slice(14, 16)));
  });

  it('keeps positions after a return to the start', async () => {
    const { a, b, ino, handle } = await directoryOf(60);
    const told = await a.readdir(ROOT, ino, handle, 0, 40, false);
    await b.mknod(ROOT, ino, bytes('a-first'), 0o100644, 0);
    await a.readdir(ROOT, ino, handle, 0, 5, false);
    for (const position of [2, 10, 38]) {
      const [next] = await a.readdir(ROOT, ino, handle, told[position]!.cookie, 1, false);
      assert.equal(nameOf(next!), nameOf(told[position + 1]!));
    }
  });

  it('continues through another handle, as a kernel NFS server does', async () => {
    const { a, b, ino, handle } = await directoryOf(100);
    const other = await a.opendir(ROOT, ino);
    await a.readdir(ROOT, ino, other, 0, 20, false);
    await a.releasedir(ino, other);
    await a.releasedir(ino, handle);
    const seen: string[] = [];
    for (let cookie = 0; ; ) {
      const part = await a.opendir(ROOT, ino);
      const entries = await a.readdir(ROOT, ino, part, cookie, 9, true);
      await a.releasedir(ino, part);
      if (entries.length === 0) break;
      cookie = entries.at(-1)!.cookie;
      seen.push(...entries.map(nameOf));
      assert.ok(seen.length <= 102, 'new names are left out');
      // Both the last entry and the next one are renamed or removed.
      if (cookie > 2) {
        await b.rename(ROOT, ino, entries.at(-1)!.name, ino, bytes(`${nameOf(entries.at(-1)!)}.bak`), 0);
      }
    }
    assert.equal(new Set(seen).size, 102);
  });

  it('continues through another handle if the kernel has taken only a part of the last reply', async () => {
    const { a, ino, handle } = await directoryOf(4);
    const entries = await a.readdir(ROOT, ino, handle, 0, 100, false);
    await a.releasedir(ino, handle);
    const rest = await a.readdir(ROOT, ino, await a.opendir(ROOT, ino), entries[3]!.cookie, 100, false);
    assert.deepEqual(rest.map(nameOf), ['f0002', 'f0003']);
  });

  it('keeps no positions of a listing that was read to its end', async () => {
    const { a, ino, handle } = await directoryOf(4);
    const { cookie } = (await a.readdir(ROOT, ino, handle, 0, 100, false)).at(-1)!;
    assert.deepEqual(await a.readdir(ROOT, ino, handle, cookie, 100, false), []);
    await a.releasedir(ino, handle);
    const later = a.readdir(ROOT, ino, await a.opendir(ROOT, ino), cookie, 100, false);
    await assert.rejects(later, { code: 'EINVAL' });
  });

  it('has all names of its own start while an older listing goes on', async () => {
    const { cluster, a, ino, handle } = await directoryOf(3);
    const begun = await a.readdir(ROOT, ino, handle, 0, 3, false);
    await a.mknod(ROOT, ino, bytes('new'), 0o100644, 0);
    const later = await a.opendir(ROOT, ino);
    const parent = gate();
    cluster.meta.hooks.beforeRead = (_client, method) => (method === 'getattr' ? parent.wait() : undefined);
    const listed = a.readdir(ROOT, ino, later, 0, 10, false);
    await settle();
    await a.readdir(ROOT, ino, handle, begun.at(-1)!.cookie, 1, false);
    parent.open();
    assert.deepEqual((await listed).map(nameOf), ['.', '..', 'f0000', 'f0001', 'f0002', 'new']);
  });

  it('ends although each entry is renamed when it is read, by either mount', async () => {
    for (const [count, limit] of [
      [3, 1],
      [300, 7],
    ] as const) {
      const { a, b, ino, handle } = await directoryOf(count);
      const seen: string[] = [];
      for (let cookie = 0; ; ) {
        const entries = await a.readdir(ROOT, ino, handle, cookie, limit, count === 3);
        if (entries.length === 0) break;
        cookie = entries.at(-1)!.cookie;
        for (const { name } of entries.filter((entry) => nameOf(entry).startsWith('f'))) {
          seen.push(text(name));
          assert.ok(seen.length <= count, `${text(name)} is listed again`);
          const through = seen.length % 2 === 0 ? a : b;
          await through.rename(ROOT, ino, name, ino, bytes(`${text(name)}.bak`), 0);
        }
      }
      assert.equal(seen.length, count);
      const again = await a.readdir(ROOT, ino, handle, 0, 1000, false);
      assert.equal(again.filter((entry) => nameOf(entry).endsWith('.bak')).length, count);
    }
  });

  it('lists a name that is replaced again and again, because it always exists', async () => {
    for (const through of ['a', 'b'] as const) {
      const mounts = await directoryOf(100);
      const { a, ino, handle } = mounts;
      const first = await a.readdir(ROOT, ino, handle, 0, 5, false);
      const vfs = mounts[through];
      for (let round = 0; round < 3; round++) {
        await vfs.mknod(ROOT, ino, bytes('tmp'), 0o100644, 0);
        await vfs.rename(ROOT, ino, bytes('tmp'), ino, bytes('f0050'), 0);
      }
      await vfs.rename(ROOT, ino, bytes('f0060'), ino, bytes('f0061'), 2);
      const rest = await a.readdir(ROOT, ino, handle, first.at(-1)!.cookie, 1000, false);
      assert.deepEqual([...first, ...rest].length, 102);
      assert.ok(rest.some((entry) => nameOf(entry) === 'f0050'));
    }
  });

  it('returns the current attributes', async () => {
    const { a, b, ino, handle } = await directoryOf(100);
    const first = await a.readdir(ROOT, ino, handle, 0, 3, true);
    const target = await b.lookup(ROOT, ino, bytes('f0050'));
    await b.setattr(ROOT, target.ino as Ino, { size: 77 });
    const rest = await a.readdir(ROOT, ino, handle, first.at(-1)!.cookie, 200, true);
    assert.equal(rest.find((e) => nameOf(e) === 'f0050')!.attr!.size, 77);
  });

  it('is empty for a removed directory, and gives ENOTDIR for a file', async () => {
    const { a, b, ino, handle } = await directoryOf(0);
    await b.rmdir(ROOT, ROOT_INO, bytes('d'));
    const entries = await a.readdir(ROOT, ino, handle, 2, 10, false);
    assert.deepEqual(entries, []);
    const file = await a.mknod(ROOT, ROOT_INO, bytes('f'), 0o100644, 0);
    assert.equal(await errnoOf(a.opendir(ROOT, file.ino as Ino)), 'ENOTDIR');
  });

  it('reads ahead while the directory does not change', async () => {
    const { cluster, a, ino, handle } = await directoryOf(900);
    let reads = 0;
    cluster.meta.hooks.beforeRead = (_client, method) => {
      if (method === 'readdir') reads++;
    };
    for (let cookie = 0; ; ) {
      const entries = await a.readdir(ROOT, ino, handle, cookie, 20, true);
      if (entries.length === 0) break;
      cookie = entries.at(-1)!.cookie;
    }
    assert.ok(reads <= 3, `${reads} round trips`);
  });

  it('keeps its page if the kernel takes a part of each reply, with and without attributes', async () => {
    const { cluster, a, ino, handle } = await directoryOf(900);
    let reads = 0;
    cluster.meta.hooks.beforeRead = (_client, method) => {
      if (method === 'readdir') reads++;
    };
    const names: string[] = [];
    for (let cookie = 0, withAttrs = true; ; withAttrs = !withAttrs) {
      const taken = (await a.readdir(ROOT, ino, handle, cookie, 20, withAttrs)).slice(0, 15);
      if (taken.length === 0) break;
      assert.equal(taken.at(-1)!.attr !== undefined, withAttrs);
      names.push(...taken.map(nameOf));
      cookie = taken.at(-1)!.cookie;
    }
    assert.deepEqual([names.length, new Set(names).size], [902, 902]);
    assert.ok(reads <= 3, `${reads} round trips`);
  });
});
