import assert from 'node:assert/strict';
import { it } from 'node:test';
import { S_IFDIR } from '../../../../src/base/posix.ts';
import type { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { DIRECTORY_PARENTS_MAX } from '../../../../src/server/meta/limits.ts';
import { DirectoryParents } from '../../../../src/server/meta/replica/directory-parents.ts';

/** Each directory lies in the one with the next lower number. */
const attrOf = (ino: number) => ({ ino, parent: ino - 1, mode: S_IFDIR, nlink: 2 }) as Attr;

it('a full table of parents is emptied between two questions, and never during one', async () => {
  const read: number[] = [];
  const parents = new DirectoryParents(async (ino) => {
    read.push(ino);
    return attrOf(ino);
  });
  for (let at = 1; at < DIRECTORY_PARENTS_MAX; at++) await parents.parentOf(100 + at);
  read.length = 0;
  assert.equal(await parents.isInside(attrOf(10), 5), true);
  assert.deepEqual(read, [10, 9, 8, 7, 6]);
  await parents.parentOf(101);
  assert.equal(read.at(-1), 101);
});
