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

  it('deletes the refresh token with its person', () => {
    const { admit, apply, token } = site();
    admit(1);
    apply({ $case: 'removeClient', value: { name: 'alice' } });
    assert.equal(token(), undefined);
  });
});
