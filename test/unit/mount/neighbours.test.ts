import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { overlaps } from '../../../mount/neighbours.ts';
import type { ServedFileSystem } from '../../../mount/serving-process.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { servedFileSystem } from '../../../src/daemon/mount/mount-client.ts';
import type { TreeClient } from '../../../src/library/tree-client.ts';

type MountOptions = Parameters<typeof servedFileSystem>[1];

/** `way` is like `a2/b3`: each name ends with its inode number, which is no part of it. */
function fileSystem(way: string, root?: { path: string; ino: number }): ServedFileSystem {
  const steps = way
    .split('/')
    .filter((step) => step !== '')
    .map((step) => ({ name: step.slice(0, -1), ino: Number(step.at(-1)) as Ino }));
  const client = root && { name: 'eve', keyId: 'k', keyFile: undefined, root };
  return { clusterId: 'c', steps, ...(client && { client }) };
}

const AB = { path: '/a/b', ino: 3 };

describe('two mounts of a cluster', () => {
  const cases: readonly (readonly [string, ServedFileSystem, ServedFileSystem, boolean])[] = [
    ['the whole tree twice', fileSystem(''), fileSystem(''), true],
    ['the whole tree and a part', fileSystem(''), fileSystem('a2/b3'), true],
    ['siblings with a common prefix', fileSystem('a2'), fileSystem('ab4'), false],
    ['a renamed directory and a part of it', fileSystem('a2'), fileSystem('new2/b3'), true],
    ['two directories that had one name', fileSystem('a2'), fileSystem('a5'), false],
    ['a restricted key and the whole tree', fileSystem('', AB), fileSystem(''), true],
    ['a restricted key and a directory above', fileSystem('c4', AB), fileSystem('a2'), true],
    ['a restricted key and its renamed root', fileSystem('', AB), fileSystem('x7/y3'), true],
    ['a restricted key and a sibling', fileSystem('', AB), fileSystem('a2/d6'), false],
    ['two keys of different homes', fileSystem('', AB), fileSystem('', { path: '/a/d', ino: 6 }), false],
    ['two keys within each other', fileSystem('', AB), fileSystem('', { path: '/a', ino: 2 }), true],
  ];
  for (const [name, one, other, expected] of cases) {
    it(`${expected ? 'overlap' : 'do not overlap'}, in both orders: ${name}`, () => {
      assert.deepEqual([overlaps(one, other, '/'), overlaps(other, one, '/')], [expected, expected]);
    });
  }

  it('do not overlap if their keys have different directories, as the leader tells them', () => {
    const [home, store] = [AB, { path: '/store', ino: 6 }].map((subtree) => {
      const client = { clusterId: 'c', rights: { name: 'eve', subtree }, steps: [] };
      return servedFileSystem(client as unknown as TreeClient, { shareCache: true } as MountOptions)!;
    });
    assert.deepEqual([overlaps(home!, store!, '/'), overlaps(home!, home!, '/')], [false, true]);
  });

  it('overlap only in what a bind mount shows', () => {
    const found = ['', 'a2', 'a2/b3/c4', 'a2/d6'].map((way) =>
      overlaps(fileSystem(way), fileSystem(''), '/a/b'),
    );
    assert.deepEqual(found, [true, true, true, false]);
    assert.equal(overlaps(fileSystem('', AB), fileSystem(''), '/home'), false);
  });
});
