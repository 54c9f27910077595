import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S_IFREG } from '../../../src/base/posix.ts';
import type { Command, Op, TouchedInode } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Applied } from '../../../src/server/meta/replica/replica.ts';
import type { Violation } from '../harness/world.ts';
import { AnsweredChanges } from './answered-changes.ts';
import type { SimWorld } from './world.ts';

const [OWN, OTHER] = [1, 2];
const [FILE, TWIN, DIRECTORY, OTHER_DIRECTORY] = [10, 11, 12, 13];
const [ANSWERED_SEC, OTHER_SEC] = [5, 6];

type Kind = 'makeNode' | 'appendExtents' | 'writeExtents' | 'unlink' | 'setAttr';
type Commit = readonly [session: number, kind: Kind, ino: number, directory?: number];

const opsOf = (kind: Kind): Op[] => [{ body: { $case: kind, value: { extents: [] } } } as unknown as Op];

/** All files have the same time of birth. */
function touchedBy(kind: Kind, ino: number, directory = DIRECTORY): TouchedInode[] {
  const attr = {
    ino,
    mode: S_IFREG,
    btimeSec: ino >= DIRECTORY ? ino : 1,
    btimeNsec: 0,
    ctimeSec: ANSWERED_SEC,
    ctimeNsec: 0,
  };
  const touched = {
    attr: { ...attr, dataVersion: kind === 'unlink' ? 1 : 2 },
    previousVersion: kind === 'makeNode' ? 0 : 1,
    previousDataVersion: 1,
    removed: kind === 'unlink',
  };
  return [touched as TouchedInode, ...(kind === 'makeNode' ? touchedBy('setAttr', directory) : [])];
}

/** The checks that fail if OWN has answered a change of FILE, and the cluster applies `commits`. */
function verdict(answered: Kind, ...commits: Commit[]): string[] {
  const failed: string[] = [];
  let moment = 0;
  const world = { fail: ({ check }: Violation) => failed.push(check), moment: () => ++moment };
  const changes = new AnsweredChanges(world as unknown as SimWorld);
  const apply = (command: object, outcome: object): void =>
    changes.applied(command as Command['body'], outcome as Applied['outcome']);
  for (const value of [OWN, OTHER]) {
    apply({ $case: 'openSession', value: { client: `c${value}` } }, { value });
  }
  changes.answered(`c${OWN}`, opsOf(answered), touchedBy(answered, FILE), 0);
  for (const [session, kind, ino, directory] of commits) {
    const time = { sec: session === OWN ? ANSWERED_SEC : OTHER_SEC, nsec: 0 };
    const body = { $case: 'ok', value: { touched: touchedBy(kind, ino, directory) } };
    apply({ $case: 'commit', value: { time, ops: opsOf(kind) } }, { session, result: { body } });
  }
  return failed;
}

test('a replay overwrites what another client has written only if it is the same file', () => {
  const replayed: Commit = [OWN, 'writeExtents', FILE];
  assert.deepEqual(verdict('writeExtents', [OTHER, 'appendExtents', FILE], replayed), ['overwritten']);
  assert.deepEqual(verdict('writeExtents', [OTHER, 'appendExtents', TWIN], replayed), []);
});

test('an append is repeated only into a file that was deleted and made again, and only once', () => {
  const first: Commit = [OWN, 'appendExtents', FILE];
  const deleted: Commit = [OTHER, 'unlink', FILE];
  const made: Commit = [OWN, 'makeNode', TWIN];
  const second: Commit = [OWN, 'appendExtents', TWIN];
  assert.deepEqual(verdict('appendExtents', first, deleted, made, second), []);
  for (const commits of [
    [first, [OTHER, 'appendExtents', FILE], first],
    [first, deleted, made, first],
    [first, made, second],
    [first, made, deleted, second],
    [first, deleted, made, second, second],
  ] satisfies Commit[][]) {
    assert.deepEqual(verdict('appendExtents', ...commits), ['replayed-twice'], JSON.stringify(commits));
  }
});

test('a file that its own client has removed is made again only if the directory cannot tell', () => {
  const made: Commit = [OWN, 'makeNode', FILE];
  const removed: Commit = [OWN, 'unlink', FILE];
  const changed: Commit = [OTHER, 'setAttr', DIRECTORY];
  const again: Commit = [OWN, 'makeNode', TWIN];
  assert.deepEqual(verdict('makeNode', made, removed, changed, again), []);
  for (const commits of [
    [made, removed, again],
    [made, changed, again],
    [changed, made, removed, again],
    [made, removed, changed, again, changed, again],
  ] satisfies Commit[][]) {
    assert.deepEqual(verdict('makeNode', ...commits), ['replayed-twice'], JSON.stringify(commits));
  }
});

test('a file that is made again in another directory is a repeat too', () => {
  const elsewhere: Commit = [OWN, 'makeNode', TWIN, OTHER_DIRECTORY];
  const made: Commit = [OWN, 'makeNode', FILE];
  assert.deepEqual(verdict('makeNode', made, elsewhere), ['replayed-twice']);
  assert.deepEqual(verdict('makeNode', made, [OTHER, 'unlink', DIRECTORY], elsewhere), ['replayed-twice']);
});
