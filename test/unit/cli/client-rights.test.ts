import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Rights, rightsNotice, wantedRights } from '../../../src/cli/commands/client-rights.ts';
import { cliError } from '../../support/cli/cli-errors.ts';

const OWNER = { uid: 1, gid: 2 };
const ALL: Rights = { readOnly: false, squash: undefined, subtree: undefined };
const LIMITED: Rights = { readOnly: true, squash: OWNER, subtree: { path: '/public', ino: 7 } };

const notice = (before: Rights | undefined, granted: Rights): string =>
  rightsNotice('guest', { before, wanted: granted, granted });

describe('the rights of a new key', () => {
  it('are all rights for a new client, but for its flags', () => {
    assert.deepEqual(wantedRights(undefined, {}), ALL);
    assert.deepEqual(wantedRights(undefined, { readOnly: true, squash: OWNER, path: '/public' }), {
      ...LIMITED,
      subtree: { path: '/public', ino: 0 },
    });
    assert.equal(notice(undefined, ALL), 'guest may read and write all files');
  });

  it('are those of the earlier key', () => {
    assert.deepEqual(wantedRights(LIMITED, {}), LIMITED);
    assert.deepEqual(wantedRights(LIMITED, { readOnly: true }), LIMITED);
    assert.match(notice(LIMITED, LIMITED), /^guest may only read \/public as 1:2, as before/);
  });

  it('lose one limit for each flag, which is printed', () => {
    const cases = [
      [{ readWrite: true }, { readOnly: false }],
      [{ squash: false }, { squash: undefined }],
      [{ squash: { uid: 0, gid: 0 } }, { squash: { uid: 0, gid: 0 } }],
      [{ path: '/' }, { subtree: undefined }],
      [{ path: '/other' }, { subtree: { path: '/other', ino: 0 } }],
    ] as const;
    for (const [flags, changed] of cases) {
      const wanted = wantedRights(LIMITED, flags);
      assert.deepEqual(wanted, { ...LIMITED, ...changed });
      assert.match(notice(LIMITED, wanted), /^MORE RIGHTS: .*before, it could only read \/public as 1:2/);
    }
    assert.match(notice(ALL, LIMITED), /^guest may only read.*before, it could read and write all files/);
  });

  it('are not handed out if the leader has chosen another directory than the one to keep', () => {
    const granted = { ...LIMITED, subtree: { path: '/public', ino: 8 } };
    assert.throws(
      () => rightsNotice('guest', { before: LIMITED, wanted: LIMITED, granted }),
      cliError(/--path/),
    );
    assert.match(notice(LIMITED, granted), /^MORE RIGHTS: .*another directory of that name/);
  });
});
