import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { refreshTokenKey, TABLE, tableRange } from '../../../../src/core/namespace/keys.ts';
import { LEVEL, rowsVersionOf } from '../../../../src/core/namespace/level.ts';
import { SESSIONS_MAX } from '../../../../src/core/namespace/logins.ts';
import { CLIENTS } from '../../../../src/core/namespace/rows.ts';
import type { ChangeLogin, DirectoryPerson } from '../../../../src/gen/ringfs/v1/login.ts';
import type { ClientRights, Command } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';

const idOf = (n: number): string => n.toString(16).padStart(32, '0');
const ALICE: DirectoryPerson = {
  name: 'alice',
  ldapId: '',
  oidcId: 'aa',
  uid: 1_000,
  gid: 5,
  groups: [5],
  isAdministrator: false,
};
const LOCAL: ClientRights = { name: 'alice', keyId: idOf(99), readOnly: true, added: { sec: 1, nsec: 0 } };

function site(level: number = LEVEL.logins) {
  const { machine } = new NamespaceFixture({}, undefined, rowsVersionOf(level));
  /** `ok`, or the detail of the refusal. */
  const apply = (body: Command['body']): string => {
    const result = machine.apply({ body }).result.body;
    return result?.$case === 'rejected' ? result.value.detail : 'ok';
  };
  const alice = (): ClientRights =>
    machine.store
      .scanSync(tableRange(TABLE.clients))
      .flatMap(([, value]) => CLIENTS.decode(value).clients)[0]!;
  const change = (wanted: ChangeLogin['change'], revision = 0, nowSec = 0): string =>
    apply({ $case: 'changeLogin', value: { name: 'alice', nowSec, revision, change: wanted } });
  const admit = (n: number, nowSec = 0, person = ALICE): string => {
    const value = {
      person,
      sessionId: idOf(n),
      sessionSec: 100,
      pageKeyId: idOf(n + 50),
      refreshToken: Uint8Array.of(n),
    };
    return change({ $case: 'admit', value }, 0, nowSec);
  };
  const set = (client: ClientRights): string => apply({ $case: 'setClient', value: { client } });
  return {
    apply,
    alice,
    change,
    admit,
    set,
    token: () => machine.store.getSync(refreshTokenKey('alice'))?.at(-1),
  };
}

describe('the command for people from a directory', () => {
  it('needs its level', () => {
    assert.match(site(LEVEL.people).admit(1), /needs cluster level/);
  });

  it('keeps the newest sessions, once each, and one id for links', () => {
    const { admit, alice } = site();
    for (let n = 1; n <= SESSIONS_MAX + 1; n++) assert.deepEqual([admit(n), admit(n)], ['ok', 'ok']);
    const { sessions, pageKeyId } = alice().directory!;
    assert.deepEqual([sessions.length, sessions[0]!.id, pageKeyId], [SESSIONS_MAX, idOf(2), idOf(51)]);
    admit(1, 100);
    assert.deepEqual(alice().directory!.sessions, [{ id: idOf(1), expiresSec: 200 }]);
  });

  it('ignores a check that began before the last login', () => {
    const { admit, alice, change, token } = site();
    admit(1);
    const { revision } = alice().directory!;
    admit(2);
    const before = alice();
    change({ $case: 'bar', value: 'old' }, revision);
    change({ $case: 'confirm', value: { ...ALICE, groups: [5, 6] } }, revision);
    change({ $case: 'refreshToken', value: Uint8Array.of(9) }, revision);
    assert.deepEqual([alice(), token()], [before, 2]);
  });

  it('takes over only a person with the same uid, whose limits stay', () => {
    const { admit, alice, set } = site();
    const same = { squash: { uid: 1_000, gid: 1 }, account: 'alice' };
    const others = [{}, { rootSquash: true }, { squash: { uid: 0, gid: 0 } }, { squash: { uid: 7, gid: 5 } }];
    for (const rights of [...others, { ...same, suspended: true }]) {
      set({ ...LOCAL, ...rights });
      assert.notEqual(admit(1), 'ok');
      assert.equal(alice().directory, undefined);
    }
    set({ ...LOCAL, ...same });
    assert.equal(admit(1), 'ok');
    assert.deepEqual([alice().readOnly, alice().keyId, alice().account], [true, LOCAL.keyId, undefined]);
    assert.match(admit(2, 0, { ...ALICE, oidcId: 'bb' }), /another entry/);
  });

  const FOUND = { ldapId: 'cc', uid: 1_000, groups: [], isAdministrator: false };

  it('lifts a bar only when neither directory has a reason', () => {
    const { admit, alice, change } = site();
    admit(1);
    const check = (wanted: ChangeLogin['change']): string | undefined => {
      change(wanted, alice().directory!.revision);
      return alice().directory!.barred;
    };
    assert.equal(check({ $case: 'finding', value: { ...FOUND, closed: 'disabled' } }), 'disabled');
    assert.equal(check({ $case: 'confirm', value: ALICE }), 'disabled');
    assert.equal(check({ $case: 'finding', value: { ...FOUND, ldapId: '', refusal: 'off' } }), 'disabled');
    assert.equal(check({ $case: 'unbind', value: { ldap: true, oidc: false, reopens: false } }), 'disabled');
    assert.match(admit(2), /LDAP has closed/);
    assert.equal(check({ $case: 'bar', value: 'ended' }), 'disabled');
    assert.equal(check({ $case: 'finding', value: FOUND }), 'ended');
    assert.equal(check({ $case: 'confirm', value: ALICE }), undefined);
  });

  it('takes the groups from LDAP from her first login there, until LDAP is off', () => {
    const { admit, alice, change } = site();
    const check = (wanted: ChangeLogin['change']): unknown => {
      change(wanted, alice().directory!.revision);
      return alice().groups?.all;
    };
    admit(1);
    assert.deepEqual(check({ $case: 'finding', value: { ...FOUND, groups: [7] } }), [5]);
    admit(2, 0, { ...ALICE, ldapId: 'cc', oidcId: '', gid: 7, groups: [7, 8] });
    admit(3);
    assert.deepEqual(check({ $case: 'confirm', value: ALICE }), [7, 8]);
    assert.deepEqual(check({ $case: 'finding', value: { ...FOUND, groups: [7] } }), [7]);
    check({ $case: 'finding', value: { ...FOUND, ldapId: '' } });
    assert.deepEqual(check({ $case: 'confirm', value: ALICE }), [5]);
  });

  it('binds no client whose uid has changed since the check', () => {
    const { alice, change, set } = site();
    set({ ...LOCAL, squash: { uid: 7, gid: 7 } });
    change({ $case: 'finding', value: { ...FOUND, closed: 'disabled' } });
    assert.equal(alice().directory, undefined);
  });

  it('deletes the refresh token with its person', () => {
    const { admit, apply, token } = site();
    admit(1);
    apply({ $case: 'removeClient', value: { name: 'alice' } });
    assert.equal(token(), undefined);
  });
});
