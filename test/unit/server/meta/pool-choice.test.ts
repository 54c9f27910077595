import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S_IFDIR } from '../../../../src/base/posix.ts';
import type { ChangeSet } from '../../../../src/core/namespace/types.ts';
import {
  CROSSING_MS,
  POOL_DIRECTORIES_MAX,
  Pools,
  type PoolsComponents,
} from '../../../../src/server/meta/leader/pools.ts';
import { BUSY_MS, MEMBERS_MAX, WRITER_MS } from '../../../../src/server/meta/leader/turn-units.ts';

const range = (first: number, length: number) => Array.from({ length }, (_, i) => first + i);
const FOLDERS = range(100, 12);

/** The parent of a directory is its number divided by 100. */
function start(components: Partial<PoolsComponents> = {}) {
  let nowMs = 0;
  const listed: number[] = [];
  const pools = new Pools({
    timers: { nowMs: () => nowMs },
    takesTurns: () => true,
    rootOf: () => undefined,
    poolableBelow: (parent) => {
      listed.push(parent);
      return Promise.resolve([]);
    },
    ...components,
  });
  const commit = (session: number, ino: number, afterMs = 1) => {
    nowMs += afterMs;
    const attr = { ino, parent: Math.floor(ino / 100), mode: S_IFDIR, dataVersion: 2 };
    const changes = { inodes: [{ attr, previousDataVersion: 1 }], edits: { entries: [{ parent: ino }] } };
    pools.asked(session, ino);
    pools.applied(session, changes as unknown as ChangeSet, false);
  };
  const roam = (sessions: number[], folders = FOLDERS, gapMs = 1) => {
    for (const ino of [...folders, ...folders]) for (const session of sessions) commit(session, ino, gapMs);
  };
  return { pools, listed, commit, roam };
}

test('sessions that roam get a pool, until one of them has left', () => {
  const { pools, commit, roam } = start();
  roam([1, 2]);
  assert.deepEqual(pools.members(111)?.sort(), [1, 2]);
  for (const _ of range(0, 3)) commit(1, 111, WRITER_MS / 2);
  assert.equal(pools.has(111), false);
});

for (const [who, components, work] of [
  ['with different paths', { rootOf: (session) => session }, ({ roam }) => roam([1, 2])],
  ['of which one takes no turns', { takesTurns: (session) => session === 1 }, ({ roam }) => roam([1, 2])],
  ['that are slow', {}, ({ roam }) => roam([1, 2], FOLDERS, BUSY_MS)],
  ['in three directories', {}, ({ roam }) => roam([1, 2], range(100, 3))],
  ['that work one after the other', {}, ({ roam }) => [1, 2, 1, 2].map((session) => roam([session]))],
  ['that are many, in many directories,', {}, ({ roam }) => roam([1, 2, 3], range(100, 256))],
  ['that are too many', {}, ({ roam }) => roam(range(1, MEMBERS_MAX + 1))],
] as [string, Partial<PoolsComponents>, (scene: ReturnType<typeof start>) => unknown][]) {
  test(`sessions ${who} get no turns in a pool`, () => {
    const scene = start(components);
    work(scene);
    assert.deepEqual(scene.pools.around(FOLDERS), []);
  });
}

test('a directory that a stranger has changed leaves its pool', () => {
  const { pools, commit, roam } = start();
  roam([1, 2]);
  commit(3, 111);
  assert.deepEqual([pools.has(110), pools.has(111)], [true, false]);
});

test('two pools become one when their members cross', () => {
  const { pools, roam } = start();
  roam([1, 2]);
  roam([3, 4], range(200, 12));
  assert.deepEqual(pools.members(211)?.sort(), [3, 4]);
  roam([2, 3], range(300, 12));
  for (const ino of [111, 211, 311]) assert.deepEqual(pools.members(ino)?.sort(), [1, 2, 3, 4]);
});

test('a directory that leaves and joins again does not bring its siblings', () => {
  const { pools, listed, roam } = start();
  roam([1, 2]);
  for (const _ of range(0, 5)) {
    roam([1, 2], [200]);
    assert.equal(pools.has(200), true);
    pools.recalled(200);
    assert.equal(pools.has(200), false);
  }
  assert.deepEqual([...new Set(listed)], [1]);
});

test('a pool that was too large gets turns when its members use fewer directories', () => {
  const { pools, roam } = start();
  roam([1, 2, 3], range(100, 256));
  for (let ms = 0; ms <= CROSSING_MS; ms += 6 * FOLDERS.length) roam([1, 2, 3]);
  assert.deepEqual(pools.around([100]).sort(), FOLDERS);
});

test('a full pool drops the directories that were crossed longest ago', () => {
  const { pools, roam } = start();
  roam([1, 2]);
  const later = range(1000, POOL_DIRECTORIES_MAX);
  roam([1, 2], later);
  assert.deepEqual(pools.around([1000]).sort(), later);
});
