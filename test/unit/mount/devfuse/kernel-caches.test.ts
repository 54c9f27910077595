import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DentryTable } from '../../../../mount/devfuse/dentry-table.ts';
import { NOTIFY_INVAL_ENTRY, NOTIFY_PRUNE } from '../../../../mount/devfuse/protocol/constants.ts';
import { deferred } from '../../../../src/base/async.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { S_IFDIR, S_IFREG } from '../../../../src/base/posix.ts';
import type { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { kernelCaches } from '../../../support/mount/kernel-caches.ts';
import { bytes, settle } from '../../../support/mount/vfs-fixture.ts';

const entry = (name: string) => ({ parent: ROOT_INO, name: bytes(name) });
const inode = (ino: number, mode = S_IFREG) => ({ ino, mode }) as Attr;

function textOf(notice: Buffer): string {
  assert.equal(notice.readUInt32LE(0), notice.length);
  const code = notice.readInt32LE(4);
  if (code === NOTIFY_PRUNE) return `prune ${notice.readUInt32LE(16)}`;
  if (code === NOTIFY_INVAL_ENTRY) return notice.subarray(32, -1).toString();
  return `${notice.readBigInt64LE(24)}+${notice.readBigInt64LE(32)}`;
}

/** Each notice waits for `unlocked`. */
function kernel(minor: number, unlocked = Promise.resolve()) {
  const notices: string[] = [];
  const caches = kernelCaches((notice) => {
    notices.push(textOf(notice));
    return unlocked;
  });
  caches.inodes.start(minor);
  return { ...caches, notices };
}

describe('the eviction of deleted inodes', () => {
  it('names only directories to a kernel that can prune', async () => {
    const { inodes, notices } = kernel(45);
    inodes.told(entry('f'), inode(2));
    inodes.told(entry('d'), inode(3, S_IFDIR));
    await inodes.evict([2, 3] as Ino[]);
    assert.deepEqual(notices, ['prune 2', 'd']);
  });

  it('drops each name once, and none that has left the inode', async () => {
    const { inodes, notices } = kernel(37);
    for (const name of ['kept', 'old', 'left', 'removed', 'replaced']) inodes.told(entry(name), inode(2));
    for (const name of ['right', 'replaced']) inodes.told(entry(name), inode(3));
    inodes.told(entry('removed'), null);
    inodes.renamed(entry('old'), entry('new'), false);
    inodes.renamed(entry('right'), entry('left'), true);
    await inodes.evict([2 as Ino]);
    await inodes.evict([2 as Ino]);
    assert.deepEqual(notices, ['kept', 'new', 'right']);
    assert.equal(inodes.canEvict(2 as Ino), true);
    inodes.forgotten(2 as Ino);
    assert.equal(inodes.canEvict(2 as Ino), false);
  });

  it('does not wait for a locked directory, and spares a name that is reused meanwhile', async () => {
    const unlocked = deferred<void>();
    const { inodes, notices } = kernel(37, unlocked.promise);
    for (const ino of [2, 3, 4]) inodes.told(entry(`f${ino}`), inode(ino));
    await inodes.evict([2, 3, 4] as Ino[]);
    inodes.told(entry('f3'), inode(5));
    unlocked.resolve();
    await settle();
    assert.deepEqual(notices, ['f2', 'f4']);
  });

  it('gives up an inode whose names do not fit', () => {
    const table = new DentryTable(2);
    table.set(entry('a'), 2);
    for (const name of ['b', 'c']) table.set(entry(name), 3);
    assert.deepEqual([table.knows(2), table.knows(3)], [true, false]);
  });
});

describe('the last page of a file', () => {
  for (const route of ['cached', 'direct', 'unnoticed'] as const) {
    it(`is dropped by the first append after it was read: ${route}`, async () => {
      const { pages, notices } = kernel(37);
      await pages.appended(2, 5000, 1, route);
      assert.deepEqual(notices.splice(0), route === 'unnoticed' ? ['5000+1'] : []);
      pages.reading(2, 8192);
      await pages.appended(2, 5001, 1, route);
      pages.reading(2, 4096);
      assert.equal(pages.appended(2, 5002, 1, route), undefined);
      assert.deepEqual(notices, ['5001+1']);
    });
  }

  it('does not stop an append that has locked it', async () => {
    const { pages, notices } = kernel(37, deferred<void>().promise);
    pages.reading(2, 4096);
    await pages.appended(2, 4000, 5000, 'cached');
    assert.deepEqual(notices, ['4000+4192']);
  });
});
