import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S_IFDIR } from '../../../src/base/posix.ts';
import type { ApplyOutcome } from '../../../src/core/namespace/types.ts';
import type { Violation } from '../harness/world.ts';
import { DelegationCheck } from './delegation-check.ts';
import type { SimWorld } from './world.ts';

const [HOLDER, OTHER] = [4, 3];
const [PARENT, ELSEWHERE, COVERED] = [2, 3, 10];

/** HOLDER has two delegations, and has made COVERED under one. `claims`: it counts on that. */
function history({ claims }: { readonly claims: boolean }) {
  const violations: string[] = [];
  const world = { fail: ({ message }: Violation) => violations.push(message) };
  const check = new DelegationCheck(world as unknown as SimWorld);
  check.watch((session, ino) => claims && session === HOLDER && ino === COVERED);
  let index = 0;
  const apply = (session: number, $case: string, more: object): void =>
    check.applied(++index, { session, result: { body: { $case } }, ...more } as ApplyOutcome);
  const change = (session: number, $case: string, previousVersion = 1): void => {
    const attr = { ino: COVERED, parent: PARENT, mode: S_IFDIR };
    apply(session, $case, { changes: { inodes: [{ attr, previousVersion }] } });
  };
  const delegations = [{ ino: PARENT }, { ino: ELSEWHERE }];
  apply(0, 'ok', { granted: { session: HOLDER, delegations, files: [] } });
  change(HOLDER, 'batch', 0);
  return { violations, change, giveBack: (ino: number) => apply(HOLDER, 'batch', { givenBack: [ino] }) };
}

test('another client may change a covered directory only after the cover has ended', () => {
  for (const [ended, claims, isAllowed] of [
    [undefined, false, false],
    [ELSEWHERE, true, false],
    [ELSEWHERE, false, true],
    [PARENT, true, true],
  ] as const) {
    const { violations, change, giveBack } = history({ claims });
    if (ended !== undefined) giveBack(ended);
    change(OTHER, 'ok');
    assert.equal(violations.length, isAllowed ? 0 : 1, `${ended} has ended, claimed: ${claims}`);
  }
});

test('no batch may rely on a cover after another client has changed the directory', () => {
  const { violations, change, giveBack } = history({ claims: false });
  giveBack(ELSEWHERE);
  change(HOLDER, 'batch');
  change(OTHER, 'ok');
  assert.equal(violations.length, 0);
  change(HOLDER, 'batch');
  assert.match(violations.join(), /without a delegation/);
});
