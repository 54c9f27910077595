import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nextOidc } from '../../../../src/admin/login/next-settings.ts';
import {
  barredByOidc,
  dependsOnClaims,
  LOCKOUT_SEC,
  lockoutsOf,
} from '../../../../src/core/login/lockouts.ts';
import { offReason, REMOVED } from '../../../../src/core/login/reasons.ts';
import { withBinding } from '../../../../src/core/login/standing.ts';
import type { ClientRights } from '../../../../src/gen/ringfs/v1/namespace.ts';

const people = (length: number, refusal?: string, way = 'ldap'): ClientRights[] =>
  Array.from({ length }, (_, at) => {
    const client = {
      name: `p${at}`,
      keyId: 'a',
      readOnly: false,
      added: undefined,
      squash: { uid: 2_000 + at, gid: 5 },
    };
    return withBinding(client, { way, refusal }, 100);
  });

describe('a lockout', () => {
  it('needs a quarter of the people of one way, and three of them unless they are all', () => {
    const cases = [
      [1, 0, 0],
      [2, 0, 1],
      [2, 1, 0],
      [3, 9, 1],
      [3, 10, 0],
    ] as const;
    for (const [barred, spared, expected] of cases) {
      const all = [...people(barred, REMOVED), ...people(spared), ...people(50, undefined, 'oidc')];
      assert.equal(lockoutsOf(all, 100).length, expected, `${barred} and ${spared}`);
    }
    assert.deepEqual(lockoutsOf(people(5, offReason('ldap')), 100), []);
  });

  it('tells the most common reason without its names, and ends after its time', () => {
    const all = [
      ...people(2, REMOVED),
      ...[1, 2, 3].flatMap((n) => people(1, `the account is not in the group g${n}`)),
    ];
    assert.equal(lockoutsOf(all, 99 + LOCKOUT_SEC)[0]!.reason, 'the account is not in the allowed group');
    assert.deepEqual(lockoutsOf(all, 100 + LOCKOUT_SEC), []);
  });
});

describe('new settings of a provider', () => {
  const first = { clientId: 'ringfs', secret: 'secret' };
  const before = nextOidc(undefined, 'https://a.example.org', first);

  it('bar those whom the settings alone refuse', () => {
    const all = [...people(3, undefined, 'oidc'), ...people(2), ...people(2, 'earlier', 'oidc')];
    const changes = [{}, { minUid: 2_001 }, { ...first, clientId: 'other' }];
    const next = [
      ...changes.map((change) => nextOidc(before, undefined, change)),
      nextOidc(before, 'https://b.example.org', first),
    ];
    assert.deepEqual(
      next.map((each) => barredByOidc(all, before, each).length),
      [0, 1, 3, 3],
    );
  });

  it('may bar others if they read other claims', () => {
    const changes = [{ homes: true }, { allowGroup: 'files' }, { uidClaim: 'uid' }];
    assert.deepEqual(
      changes.map((change) => dependsOnClaims(before, nextOidc(before, undefined, change))),
      [false, true, true],
    );
  });

  it('keep a chosen label for another issuer', () => {
    const labels = [before, { ...before, label: 'Ours' }].map(
      (each) => nextOidc(each, 'https://b.example.org', first).label,
    );
    assert.deepEqual(labels, ['b.example.org', 'Ours']);
  });
});
