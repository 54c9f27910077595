import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S_IFDIR } from '../../../src/base/posix.ts';
import type { ApplyOutcome } from '../../../src/core/namespace/types.ts';
import type { Violation } from '../harness/world.ts';
import { DelegationCheck } from './delegation-check.ts';
import type { SimWorld } from './world.ts';

const [HOLDER, OTHER] = [4, 3];
const [SOURCE, TARGET, MOVED, CHILD] = [2, 3, 10, 11];

/** HOLDER makes MOVED under the delegation of SOURCE, gets it delegated, and makes CHILD in it. */
function history({ moves }: { readonly moves: boolean }) {
  const violations: string[] = [];
  const world = { fail: ({ message }: Violation) => violations.push(message) };
  const check = new DelegationCheck(world as unknown as SimWorld);
  let index = 0;
  const apply = (session: number, $case: string, more: object): void =>
    check.applied(++index, { session, result: { body: { $case } }, ...more } as ApplyOutcome);
  const change = (ino: number, parent: number, previousVersion: number): object => ({
    changes: { inodes: [{ attr: { ino, parent, mode: S_IFDIR }, previousVersion }] },
  });
  const grant = (ino: number): void =>
    apply(0, 'ok', { granted: { session: HOLDER, delegations: [{ ino }], files: [] } });
  grant(SOURCE);
  grant(TARGET);
  apply(HOLDER, 'batch', change(MOVED, SOURCE, 0));
  if (moves) apply(HOLDER, 'batch', change(MOVED, TARGET, 1));
  grant(MOVED);
  apply(HOLDER, 'batch', change(CHILD, MOVED, 0));
  /** Whether the check objects if OTHER changes CHILD after these delegations have ended. */
  return (...ended: number[]): boolean => {
    for (const ino of ended) apply(HOLDER, 'batch', { givenBack: [ino] });
    apply(OTHER, 'ok', change(CHILD, MOVED, 1));
    return violations.length > 0;
  };
}

test('a cover below a moved directory ends with the last delegation on its new path', () => {
  assert.equal(history({ moves: true })(TARGET, MOVED), false);
  assert.equal(history({ moves: true })(MOVED, TARGET), false);
  assert.equal(history({ moves: true })(TARGET), true);
  assert.equal(history({ moves: true })(MOVED), true);
});

test('a cover that has not moved outlives the delegation of its parent', () => {
  assert.equal(history({ moves: false })(TARGET, MOVED), true);
  assert.equal(history({ moves: false })(SOURCE, MOVED), false);
});
