import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, it } from 'node:test';
import type { Ino } from '../../../../src/base/ids.ts';
import { CLIENTS_MAX } from '../../../../src/base/limits.ts';
import { pageOfPeople } from '../../../../src/daemon/gateway/cluster-people.ts';
import type { Chores } from '../../../../src/protocols/http/chores.ts';
import type { TokenRights } from '../../../../src/protocols/http/login.ts';
import { GatewayFixture } from '../../../support/mount/gateway-fixture.ts';

const ID = 'a'.repeat(32);
const PLAIN = { readOnly: false, owner: undefined, identity: undefined, root: undefined, keyId: ID };
const OWNER = { uid: 1001, gid: 100 };
const LOGINS: TokenRights[] = [
  { ...PLAIN, name: 'admin' },
  { ...PLAIN, name: 'boss', owner: OWNER, session: { id: 's', isAdministrator: true } },
  { ...PLAIN, name: 'alice', owner: OWNER },
  { ...PLAIN, name: 'guest', owner: OWNER, readOnly: true },
  { ...PLAIN, name: 'monitor', readOnly: true },
  { ...PLAIN, name: 'confined', root: 5 as Ino },
];

type Request = readonly [method: string, path: string, body?: unknown];

const READS: Request[] = [
  'people',
  'people/bob',
  'tokens?name=bob',
  'quotas?type=user',
  'alerts',
  'sessions',
].map((path) => ['GET', path]);
const CHANGES: Request[] = [
  ['POST', 'people', { name: 'bob' }],
  ['DELETE', 'people/bob?person'],
  ['POST', 'tokens?name=bob', { label: 'mac' }],
  ['DELETE', `tokens?name=bob&id=${ID}`],
  ['PUT', 'quotas?type=user&name=bob', { bytes: 1 }],
  ['DELETE', 'quotas?type=directory&id=5'],
];
const OWN: Request[] = [
  ['GET', 'tokens'],
  ['POST', 'tokens', { label: 'mac' }],
  ['DELETE', `tokens?id=${ID}`],
];

describe('the routes of tokens and chores', () => {
  let gateway: GatewayFixture;
  let open: GatewayFixture;
  let calls: unknown[][];
  const noted = async (...args: unknown[]): Promise<object> => ({ calls: calls.push(args) });
  const chores: Chores = {
    people: {
      list: noted,
      show: noted,
      add: noted,
      revoke: noted,
      credentials: noted,
      addToken: noted,
      revokeCredential: noted,
    },
    quotas: { list: noted, set: noted },
    sessions: noted,
    alerts: noted,
  };
  const send = (name: string, [method, path, body]: Request, at = gateway, more = {}) =>
    at.ask(`/v1/${path}`, {
      method,
      headers: { authorization: `Bearer ${name}`, ...more },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    });

  before(async () => {
    const tokens = { find: async (token: string) => LOGINS.find(({ name }) => name === token) };
    gateway = await GatewayFixture.start({}, tokens, { chores });
    open = await GatewayFixture.start({}, undefined, { chores });
  });
  beforeEach(() => {
    calls = [];
  });
  after(() => Promise.all([gateway.close(), open.close()]));

  it('do the chores only for an administrator, and only for a page of this origin', async () => {
    for (const request of [...READS, ...CHANGES]) {
      assert.equal((await send('stranger', request)).status, 401);
      for (const name of ['alice', 'guest', 'monitor', 'confined']) {
        assert.equal((await send(name, request)).status, 403, `${name} ${request}`);
      }
    }
    for (const request of [...CHANGES, ...OWN.slice(1)]) {
      assert.equal((await send('admin', request, gateway, { origin: 'https://other.example' })).status, 403);
    }
    assert.deepEqual(calls, []);
    for (const request of [...READS, ...CHANGES]) {
      for (const name of ['admin', 'boss']) assert.ok((await send(name, request)).status < 300, `${request}`);
    }
  });

  it('name the login to the leader, also for a person who may only read', async () => {
    for (const request of OWN) await send('guest', request);
    const login = { name: 'guest', keyId: ID, remote: '127.0.0.1' };
    assert.deepEqual(calls, [
      [login, 'guest'],
      [login, 'guest', 'mac'],
      [login, 'guest', ID],
    ]);
  });

  it('only read at a gateway without logins, and say so', async () => {
    for (const request of [...CHANGES, ...OWN]) {
      const { status, body } = await send('', request, open);
      assert.deepEqual([status, body.includes('this gateway has no logins')], [501, true], `${request}`);
    }
    assert.deepEqual(calls, []);
    for (const request of READS) assert.equal((await send('', request, open)).status, 200);
  });

  it('refuse bad input in words, before any work', async () => {
    const bad: [Request, RegExp][] = [
      [['POST', 'tokens', { label: 'my mac' }], /^a label has up to 63/],
      [['POST', 'tokens', { label: 'mac', root: true }], /root/],
      [['DELETE', 'tokens?id=mac'], /^id must/],
      [['POST', 'people', { name: '../x' }], /^a name has/],
      [['POST', 'people', { name: 'bob', uid: 0 }], /^a user number must be a whole number from 1/],
      [['POST', 'people', { name: 'bob', uid: 2 ** 32 }], /^a user number/],
      [['POST', 'people', { name: 'bob', home: 'home/bob' }], /^a home is a path from the top/],
      [['POST', 'people', { name: 'bob', quota: -1 }], /^a quota/],
      [['DELETE', 'people/bob?dryrun'], /no parameter dryrun/],
      [['GET', 'people?limit=5000'], /^limit/],
      [['PUT', 'quotas?type=user&name=bob', {}], /^name a limit/],
      [['PUT', 'quotas?type=user&name=bob', { bytes: 1.5 }], /^a limit of bytes/],
      [['PUT', 'quotas?type=user', { bytes: 1 }], /^name the user/],
      [['PUT', 'quotas?type=group&name=a%00', { bytes: 1 }], /^name the user/],
      [['DELETE', 'quotas?id=5'], /^type must/],
      [['DELETE', 'quotas?type=user&id='], /whole numbers/],
    ];
    for (const [request, words] of bad) {
      const { status, body } = await send('admin', request);
      assert.equal(status, 400, `${request}`);
      assert.match(JSON.parse(body.toString()).error.message, words);
    }
    assert.deepEqual(calls, []);
  });
});

it('pages and searches the largest number of people', () => {
  const all = Array.from({ length: CLIENTS_MAX }, (_, n) => ({
    ...{ name: `P${n}`, keyId: ID, readOnly: false, added: undefined },
    squash: { uid: 100_000 + n, gid: 1 },
  }));
  const page = (search: string, after = '', limit = 2) => {
    const { people, count, next } = pageOfPeople(all, { search, after, limit });
    return [people.map((each) => (each as { name: string }).name), count, next];
  };
  assert.deepEqual(page(''), [['P0', 'P1'], CLIENTS_MAX, 'P1']);
  assert.deepEqual(page('', 'P1'), [['P10', 'P100'], CLIENTS_MAX, 'P100']);
  assert.deepEqual(page(' p4999', 'P49997'), [['P49998', 'P49999'], 11, null]);
  assert.deepEqual(page('100007'), [['P7'], 1, null]);
});
