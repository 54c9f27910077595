import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S_IFDIR } from '../../../../src/base/posix.ts';
import type { ChangeSet } from '../../../../src/core/namespace/types.ts';
import {
  ContentionGroups,
  CROSSING_MS,
  GROUP_DIRECTORIES_MAX,
} from '../../../../src/server/meta/leader/coherence/policy/contention-groups.ts';
import type { LeaderView } from '../../../../src/server/meta/leader/coherence/policy/policy.ts';
import {
  BUSY_MS,
  MEMBERS_MAX,
  WRITER_MS,
} from '../../../../src/server/meta/leader/coherence/policy/units.ts';
import { idleLeader } from '../../../support/meta/policies.ts';

const range = (first: number, length: number) => Array.from({ length }, (_, i) => first + i);
const FOLDERS = range(100, 12);

/** The parent of a directory is its number divided by 100. */
function start(components: Partial<LeaderView> = {}) {
  let nowMs = 0;
  const listed: number[] = [];
  const groups = new ContentionGroups(
    idleLeader({
      timers: { nowMs: () => nowMs, sleep: () => Promise.resolve() },
      subdirectories: (parent) => {
        listed.push(parent);
        return Promise.resolve([]);
      },
      ...components,
    }),
  );
  const commit = (session: number, ino: number, afterMs = 1) => {
    nowMs += afterMs;
    const attr = { ino, parent: Math.floor(ino / 100), mode: S_IFDIR, dataVersion: 2 };
    const changes = { inodes: [{ attr, previousDataVersion: 1 }], edits: { entries: [{ parent: ino }] } };
    groups.requested(session, ino);
    groups.applied(session, changes as unknown as ChangeSet, false);
  };
  const roam = (sessions: number[], folders = FOLDERS, gapMs = 1) => {
    for (const ino of [...folders, ...folders]) for (const session of sessions) commit(session, ino, gapMs);
  };
  return { groups, listed, commit, roam };
}

test('sessions that roam get a group, until one of them has left', () => {
  const { groups, commit, roam } = start();
  roam([1, 2]);
  assert.deepEqual(groups.members(111)?.sort(), [1, 2]);
  for (const _ of range(0, 3)) commit(1, 111, WRITER_MS / 2);
  assert.equal(groups.has(111), false);
});

for (const [who, components, work] of [
  ['with different paths', { rootOf: (session) => session }, ({ roam }) => roam([1, 2])],
  ['of which one takes no slices', { takesSlices: (session) => session === 1 }, ({ roam }) => roam([1, 2])],
  ['that are slow', {}, ({ roam }) => roam([1, 2], FOLDERS, BUSY_MS)],
  ['in three directories', {}, ({ roam }) => roam([1, 2], range(100, 3))],
  ['that work one after the other', {}, ({ roam }) => [1, 2, 1, 2].map((session) => roam([session]))],
  ['that are many, in many directories,', {}, ({ roam }) => roam([1, 2, 3], range(100, 256))],
  ['that are too many', {}, ({ roam }) => roam(range(1, MEMBERS_MAX + 1))],
] as [string, Partial<LeaderView>, (scene: ReturnType<typeof start>) => unknown][]) {
  test(`sessions ${who} get no slices in a group`, () => {
    const scene = start(components);
    work(scene);
    assert.deepEqual(scene.groups.around(FOLDERS), []);
  });
}

test('a directory that a stranger has changed leaves its group', () => {
  const { groups, commit, roam } = start();
  roam([1, 2]);
  commit(3, 111);
  assert.deepEqual([groups.has(110), groups.has(111)], [true, false]);
});

test('a directory stays out of its group while a stranger is busy there', () => {
  const { groups, commit, roam } = start();
  roam([1, 2]);
  commit(3, 111);
  roam([1, 2]);
  assert.equal(groups.has(111), false);
  roam([1, 2], FOLDERS, BUSY_MS / 10);
  assert.equal(groups.has(111), true);
});

test('two groups become one when their members cross', () => {
  const { groups, roam } = start();
  roam([1, 2]);
  roam([3, 4], range(200, 12));
  assert.deepEqual(groups.members(211)?.sort(), [3, 4]);
  roam([2, 3], range(300, 12));
  for (const ino of [111, 211, 311]) assert.deepEqual(groups.members(ino)?.sort(), [1, 2, 3, 4]);
});

test('a directory that leaves and joins again does not bring its siblings', () => {
  const { groups, listed, roam } = start();
  roam([1, 2]);
  for (const _ of range(0, 5)) {
    roam([1, 2], [200]);
    assert.equal(groups.has(200), true);
    groups.recalled(200);
    assert.equal(groups.has(200), false);
  }
  assert.deepEqual([...new Set(listed)], [1]);
});

test('a group that was too large gets slices when its members use fewer directories', () => {
  const { groups, roam } = start();
  roam([1, 2, 3], range(100, 256));
  for (let ms = 0; ms <= CROSSING_MS; ms += 6 * FOLDERS.length) roam([1, 2, 3]);
  assert.deepEqual(groups.around([100]).sort(), FOLDERS);
});

test('a full group drops the directories that were crossed longest ago', () => {
  const { groups, roam } = start();
  roam([1, 2]);
  const later = range(1000, GROUP_DIRECTORIES_MAX);
  roam([1, 2], later);
  assert.deepEqual(groups.around([1000]).sort(), later);
});
