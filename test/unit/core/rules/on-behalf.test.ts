import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { changeRefusal, mayLimitHome } from '../../../../src/core/rules/on-behalf.ts';
import type { ClientsRequest } from '../../../../src/gen/ringfs/v1/admin.ts';
import { DirectoryBinding } from '../../../../src/gen/ringfs/v1/login.ts';
import type { ChangeCredentials, ClientRights, Credential } from '../../../../src/gen/ringfs/v1/namespace.ts';

type Change = NonNullable<ClientsRequest['change']>;

const token = (keyId: string): Credential => ({
  keyId,
  label: keyId,
  isToken: true,
  added: undefined,
  issuer: 'now',
});
const key = (keyId: string): Credential => ({ ...token(keyId), isToken: false });
const client = (
  name: string,
  rights: Partial<ClientRights>,
  all = [token('used'), token('phone'), key('laptop')],
) => ({
  ...{ name, keyId: all[0]!.keyId, readOnly: false, added: undefined, credentials: { all } },
  ...rights,
});

const PERSON = { squash: { uid: 1001, gid: 1001 } };
const NAMES = [
  client('admin', {}),
  client('alice', PERSON),
  client('guest', { ...PERSON, readOnly: true }),
  client('machine', { rootSquash: true }),
  client('monitor', { readOnly: true }),
  client('confined', { subtree: { ino: 5, path: '/a' } }),
  client('uid0', { squash: { uid: 0, gid: 0 } }),
];

/** The names that may make the change. It is about the name `target`, or else the own one. */
function allowed(changeOf: (name: string) => Change, target?: string, accepted = ['now']): string[] {
  return NAMES.filter((rights) => {
    const name = target ?? rights.name;
    const before = [...NAMES, client('other-admin', {})].find((each) => each.name === name);
    return changeRefusal({ rights, keyId: 'used' }, changeOf(name), before, accepted) === undefined;
  }).map(({ name }) => name);
}

const ofCredentials =
  (change: ChangeCredentials['change']) =>
  (name: string): Change => ({ $case: 'credentials', value: { name, change } });
const addToken = ofCredentials({ $case: 'add', value: token('new') });
const revoke = (value: string) => ofCredentials({ $case: 'revoke', value });
const addName =
  (rights: Partial<ClientRights>, first = token('new')) =>
  (name: string): Change => ({ $case: 'add', value: client(name, rights, [first]) });

describe('a change on behalf of a login', () => {
  it('gives people and administrators their own tokens, and no program or machine', () => {
    for (const change of [addToken, revoke('phone'), revoke('used')]) {
      assert.deepEqual(allowed(change), ['admin', 'alice', 'guest']);
    }
    assert.deepEqual(allowed(revoke('laptop')), ['admin']);
  });

  it('lets only an administrator touch another name', () => {
    assert.deepEqual(allowed(addToken, 'alice'), ['admin', 'alice']);
    assert.deepEqual(allowed(revoke('phone'), 'machine'), ['admin']);
    assert.deepEqual(
      allowed((value) => ({ $case: 'revoke', value })),
      ['admin'],
    );
    assert.deepEqual(allowed(addName(PERSON), 'dora'), ['admin']);
  });

  it('makes no key, no further root, and replaces no name', () => {
    const seen = NAMES[1];
    const never: [(name: string) => Change, string?][] = [
      [ofCredentials({ $case: 'add', value: key('new') })],
      [ofCredentials({ $case: 'leave', value: 'used' })],
      [ofCredentials({ $case: 'note', value: { keyId: 'used', issuer: 'other' } })],
      [addToken, 'other-admin'],
      [addToken, 'uid0'],
      [addToken, 'machine'],
      [addName({}), 'dora'],
      [addName({ squash: { uid: 0, gid: 0 } }), 'dora'],
      [addName(PERSON, key('new')), 'dora'],
      [addName(PERSON), 'alice'],
      [(value) => ({ $case: 'resume', value })],
      [() => ({ $case: 'set', value: { seen, wanted: seen, isManual: true } })],
      [() => ({ $case: 'follow', value: { seen, wanted: seen, isManual: false } })],
    ];
    for (const [at, [change, target]] of never.entries()) {
      assert.deepEqual(allowed(change, target), [], `${at}`);
    }
  });

  it('lets a token of a replaced cluster key revoke, but make nothing that would outlive that key', () => {
    assert.deepEqual(allowed(addToken, undefined, ['next', 'now']), []);
    assert.deepEqual(allowed(addName(PERSON), 'dora', ['next', 'now']), []);
    assert.deepEqual(allowed(revoke('phone'), undefined, ['next', 'now']), ['admin', 'alice', 'guest']);
  });
});

it('lets a login set the first quota of her first home, and repeat that, but change nothing', () => {
  const directory = { ...DirectoryBinding.decode(new Uint8Array()), pageKeyId: 'page' };
  const effects = (keyId: string, ownerUid: number, home?: string): string[] =>
    (['first', 'none', 'other'] as const).filter((effect) =>
      mayLimitHome({ rights: client('alice', { ...PERSON, directory, home }), keyId }, ownerUid, effect),
    );
  assert.deepEqual(effects('page', 1001), ['first', 'none']);
  assert.deepEqual(effects('page', 1001, '/home/alice'), ['none']);
  assert.deepEqual([effects('page', 1002), effects('used', 1001)], [[], []]);
});
