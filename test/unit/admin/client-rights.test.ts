import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Naming } from '../../../src/admin/clients/actor.ts';
import {
  describeRights,
  type RightsFlags,
  rightsNotice,
  wantedRights,
} from '../../../src/admin/clients/rights.ts';
import { type Grant, grantOf } from '../../../src/core/access/grant.ts';
import { identityOfClient } from '../../../src/core/access/person.ts';
import { cliError } from '../../support/cli/cli-errors.ts';

const OWNER = { uid: 1, gid: 2 };
const ROOT: Grant = { readOnly: false };
const MACHINE: Grant = { readOnly: false, rootSquash: true };
/** As release 0.4.0 stores a person. */
const LIMITED: Grant = { readOnly: true, squash: OWNER, subtree: { path: '/public', ino: 7 } };
const PERSON: Grant = { readOnly: false, squash: OWNER, account: 'guest', groups: { all: [2, 30] } };
const UNKNOWN: Naming = { name: 'guest' };
const KNOWN: Naming = { name: 'guest', account: { uid: 1, groups: [2, 30], isOrdinary: true } };
const SERVICE: Naming = { name: 'guest', account: { uid: 1, groups: [2, 30], isOrdinary: false } };

const notice = (before: Grant | undefined, granted: Grant): string =>
  rightsNotice('guest', { before, granted });
const wanted = (before: Grant | undefined, flags: RightsFlags, naming = KNOWN): Grant =>
  grantOf(wantedRights(before, flags, naming));

describe('the rights of a new key', () => {
  it('are those of a person or of a machine for a new name', () => {
    const cases: readonly (readonly [RightsFlags, Naming, string])[] = [
      [{}, UNKNOWN, 'read and write as any user but root'],
      [{}, {}, 'read and write as any user but root'],
      [{}, SERVICE, 'read and write as any user but root'],
      [{ machine: true }, KNOWN, 'read and write as any user but root'],
      [{ squash: false }, KNOWN, 'read and write as any user but root'],
      [{}, KNOWN, 'read and write as 1:2 with the groups of guest (30)'],
      [{ user: 'www' }, SERVICE, 'read and write as 1:2 with the groups of www (30)'],
      [{ user: 'www', squash: OWNER }, UNKNOWN, 'read and write as 1:2 with the groups of www'],
      [{ squash: { uid: 5, gid: 6 } }, KNOWN, 'read and write as 5:6 with the groups of guest'],
      [{ squash: OWNER, groups: [40] }, KNOWN, 'read and write as 1:2 with the groups 40'],
      [{ squash: OWNER, readOnly: true, path: '/public' }, {}, 'only read /public as 1:2'],
      [{ root: true }, KNOWN, 'read and write all files as root'],
    ];
    for (const [flags, naming, text] of cases) {
      assert.equal(describeRights(wanted(undefined, flags, naming)), text);
    }
  });

  it('become those of root only by --root', () => {
    const ofRoot: Naming = { name: 'root', account: { uid: 0, groups: [0], isOrdinary: false } };
    for (const before of [undefined, MACHINE, LIMITED, PERSON]) {
      for (const flags of [{}, { squash: false }, { path: '/' }, { readWrite: true }] as const) {
        assert.notEqual(identityOfClient(wanted(before, flags, ofRoot)), undefined);
      }
      for (const flags of [{ user: 'root' }, { squash: { uid: 0, gid: 0 } }]) {
        assert.throws(() => wanted(before, flags, ofRoot), cliError(/add --root/, 2));
        assert.equal(identityOfClient(wanted(before, { ...flags, root: true }, ofRoot)), undefined);
      }
    }
  });

  it('are refused if the flags name nobody, or two users', () => {
    assert.throws(() => wanted(PERSON, { user: 'bob' }, UNKNOWN), cliError(/knows no user bob/, 2));
    assert.throws(() => wanted(MACHINE, { groups: [1] }), cliError(/only a person/, 2));
    assert.throws(() => wanted(ROOT, { root: true, squash: OWNER }), cliError(/contradicts/, 2));
    assert.throws(
      () => wanted(ROOT, { user: 'bob', squash: { uid: 5, gid: 5 } }),
      cliError(/has the uid 1/, 2),
    );
  });

  it('are those of the earlier key, whatever accounts this machine has', () => {
    for (const before of [ROOT, MACHINE, LIMITED, { ...PERSON, home: '/home/guest' }]) {
      assert.deepEqual(wanted(before, {}), grantOf(before));
      assert.match(notice(before, before), /^guest may .*, as before/);
    }
    assert.deepEqual(wanted(LIMITED, { readOnly: true, squash: OWNER }), grantOf(LIMITED));
    assert.deepEqual(wanted(ROOT, { squash: false }), grantOf(ROOT));
  });

  it('lose one limit for each flag, which is printed', () => {
    const cases: readonly (readonly [RightsFlags, Partial<Grant>])[] = [
      [{ readWrite: true }, { readOnly: false }],
      [{ squash: false }, { squash: undefined, rootSquash: true }],
      [{ root: true }, { squash: undefined }],
      [{ squash: { uid: 1, gid: 3 } }, { squash: { uid: 1, gid: 3 } }],
      [{ groups: [9] }, { groups: { all: [9] } }],
      [{ user: 'guest' }, { account: 'guest', groups: { all: [2, 30] } }],
      [{ path: '/' }, { subtree: undefined }],
      [{ path: '/other' }, { subtree: { path: '/other', ino: 0 } }],
    ];
    for (const [flags, changed] of cases) {
      const after = wanted(LIMITED, flags);
      assert.deepEqual(after, grantOf({ ...LIMITED, ...changed }));
      assert.match(notice(LIMITED, after), /^MORE RIGHTS: .*before, it could only read \/public as 1:2/);
    }
    for (const after of [ROOT, PERSON]) assert.match(notice(MACHINE, after), /^MORE RIGHTS/);
    assert.match(notice(ROOT, LIMITED), /^guest may only read.*before, it could read and write all files/);
    assert.match(notice(ROOT, MACHINE), /^guest may/);
    assert.match(notice(PERSON, wanted(PERSON, { groups: [] })), /^guest may read and write as 1:2; before/);
  });

  it('count as more if another directory has the same path', () => {
    const granted = { ...LIMITED, subtree: { path: '/public', ino: 8 } };
    assert.match(notice(LIMITED, granted), /^MORE RIGHTS: .*another directory of that name/);
  });
});
