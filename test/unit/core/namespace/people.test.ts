import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isSameGrant } from '../../../../src/core/access/grant.ts';
import { CREDENTIALS_MAX, credentialsOf } from '../../../../src/core/namespace/credentials.ts';
import { CLIENTS_KEY, LINKS_KEY, TABLE, tableRange } from '../../../../src/core/namespace/keys.ts';
import { LEVEL, rowsVersionOf } from '../../../../src/core/namespace/level.ts';
import { LINKS_PER_MAKER_MAX, openLinks } from '../../../../src/core/namespace/links.ts';
import { CLIENTS, LINKS } from '../../../../src/core/namespace/rows.ts';
import { ClientTable } from '../../../../src/core/rules/client-table.ts';
import type {
  ChangeCredentials,
  ClientRights,
  Command,
  SharedLink,
} from '../../../../src/gen/ringfs/v1/namespace.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';

const keyOf = (n: number): string => n.toString(16).padStart(32, '0');
/** As release 0.3.0 stores a client. */
const ALICE: ClientRights = { name: 'alice', keyId: keyOf(1), readOnly: false, added: { sec: 1, nsec: 0 } };

function site(level: number = LEVEL.people) {
  const { machine } = new NamespaceFixture({}, undefined, rowsVersionOf(level));
  /** `ok`, or the detail of the refusal. */
  const apply = (body: Command['body']): string => {
    const result = machine.apply({ body }).result.body;
    return result?.$case === 'rejected' ? result.value.detail : 'ok';
  };
  const row = (key: Uint8Array): Uint8Array => machine.store.getSync(key) ?? new Uint8Array();
  const set = (client: ClientRights): string => apply({ $case: 'setClient', value: { client } });
  const change = (wanted: ChangeCredentials['change']): string =>
    apply({ $case: 'changeCredentials', value: { name: 'alice', change: wanted } });
  const add = (n: number): string =>
    change({ $case: 'add', value: { keyId: keyOf(n), label: 'key', added: undefined } });
  const clients = (): ClientRights[] =>
    machine.store.scanSync(tableRange(TABLE.clients)).flatMap(([, value]) => CLIENTS.decode(value).clients);
  const admitted = (): number[] => {
    const table = new ClientTable({ clients: clients(), version: 0 });
    return [1, 2, 3].filter((n) => table.rightsOf({ role: 'client', name: 'alice', keyId: keyOf(n) }));
  };
  const link = (n: number, more: Partial<SharedLink> = {}, nowSec = 10): string => {
    const target = { id: keyOf(n).slice(16), ino: 1, isDirectory: true, path: new Uint8Array() };
    const wanted = {
      ...target,
      maker: 'alice',
      keyId: keyOf(1),
      createdSec: nowSec,
      expiresSec: nowSec + 10,
    };
    return apply({ $case: 'changeLinks', value: { nowSec, revoke: [], add: { ...wanted, ...more } } });
  };
  const links = (): SharedLink[] => LINKS.decode(row(LINKS_KEY)).links;
  set(ALICE);
  return { apply, row, set, change, add, clients, admitted, link, links };
}

describe('the credentials of a client', () => {
  it('leave the row of release 0.3.0 as it is below level 6, and join its key afterwards', () => {
    const [old, fresh] = [site(5), site(5)];
    old.set(ALICE);
    fresh.set({ ...ALICE, credentials: { all: [{ keyId: keyOf(1), label: 'laptop', added: undefined }] } });
    assert.deepEqual(fresh.row(CLIENTS_KEY), old.row(CLIENTS_KEY));
    assert.notEqual(fresh.add(2), 'ok');
    assert.notEqual(fresh.link(1), 'ok');
    assert.deepEqual(fresh.admitted(), [1]);
    fresh.apply({ $case: 'raiseLevel', value: { level: LEVEL.people } });
    for (const n of [2, 2, 3]) assert.equal(fresh.add(n), 'ok');
    assert.deepEqual(fresh.admitted(), [1, 2, 3]);
    assert.deepEqual(
      credentialsOf(fresh.clients()[0]!).map(({ label }) => label),
      ['first', 'key', 'key-2'],
    );
  });

  it('end with their maker from level 7 on, and are refused once it has ended', () => {
    const madeBy = (maker: number, n: number): ChangeCredentials['change'] => ({
      $case: 'add',
      value: { keyId: keyOf(n), label: 'token', added: undefined, maker: keyOf(maker) },
    });
    const [old, { change, add, admitted }] = [site(), site(LEVEL.tokenMakers)];
    for (const each of [old.change, change]) {
      for (const n of [2, 3]) assert.equal(each(madeBy(n - 1, n)), 'ok');
      each({ $case: 'revoke', value: keyOf(2) });
    }
    assert.deepEqual([old.admitted(), admitted()], [[1, 3], [1]]);
    assert.equal(change(madeBy(2, 3)), 'your login has ended');
    add(2);
    change(madeBy(1, 3));
    change({ $case: 'leave', value: keyOf(1) });
    assert.deepEqual(admitted(), [2]);
  });

  it('have an issuer and a holder from level 7 on, and never another holder', () => {
    const { apply, change, clients } = site();
    const note = (n: number, issuer: string, holder?: string): string =>
      change({ $case: 'note', value: { keyId: keyOf(n), issuer, holder } });
    const noted = () =>
      credentialsOf(clients()[0]!).map(({ issuer, holder }) => `${issuer ?? '-'}${holder ?? '-'}`);
    change({
      $case: 'add',
      value: { keyId: keyOf(2), label: 'key', added: undefined, issuer: 'a', holder: 'x' },
    });
    assert.deepEqual([note(1, 'a'), noted()], ['incomplete', ['--', '--']]);
    apply({ $case: 'raiseLevel', value: { level: LEVEL.keyIssuers } });
    assert.deepEqual(
      [note(1, 'a'), note(1, 'b'), note(2, 'a', 'x'), note(2, 'b', 'x')],
      ['ok', 'ok', 'ok', 'ok'],
    );
    assert.match(note(2, 'c', 'y'), /another key file/);
    assert.match(note(3, 'c', 'y'), /has ended/);
    assert.deepEqual(noted(), ['a-', 'bx']);
  });

  it('end one by one, also for a gateway that reads only the first', () => {
    const { add, change, clients, admitted } = site();
    add(2);
    change({ $case: 'revoke', value: keyOf(1) });
    assert.deepEqual([admitted(), clients()[0]!.keyId], [[2], keyOf(2)]);
    change({ $case: 'revoke', value: keyOf(2) });
    assert.deepEqual([admitted(), clients()[0]!.keyId], [[], '']);
    add(3);
    change({ $case: 'leave', value: keyOf(2) });
    assert.deepEqual(admitted(), [3]);
    change({ $case: 'leave', value: keyOf(3) });
    assert.deepEqual(clients(), []);
    assert.match(add(3), /no client alice/);
  });

  it('have a limit, and are suspended together', () => {
    const { apply, add, admitted } = site();
    for (let n = 2; n <= CREDENTIALS_MAX; n++) assert.equal(add(n), 'ok');
    assert.match(add(99), /revoke one first/);
    apply({ $case: 'beginEpoch', value: { id: 'e', nextIno: 100, suspendClients: true } });
    assert.deepEqual(admitted(), []);
  });
});

describe('links in the state machine', () => {
  it('are closed after their time, and while their maker is suspended or lacks their token', () => {
    const { link, links } = site();
    link(1);
    const count = (clients: ClientRights[], nowSec = 19): number =>
      openLinks(links(), clients, nowSec).length;
    assert.deepEqual(
      [
        count([ALICE]),
        count([ALICE], 20),
        count([]),
        count([{ ...ALICE, suspended: true }]),
        count([{ ...ALICE, keyId: keyOf(2) }]),
      ],
      [1, 0, 0, 0, 0],
    );
  });

  it('do not return after a recovery, which may have lost their revocation', () => {
    const { apply, link, links } = site();
    link(1);
    apply({ $case: 'beginEpoch', value: { id: 'e', nextIno: 100 } });
    assert.deepEqual(links(), []);
  });

  it('need a token that is in force and may write', () => {
    const { set, link } = site();
    assert.match(link(1, { keyId: keyOf(2) }), /may make no link/);
    assert.match(link(1, { expiresSec: 2 ** 31 }), /invalid/);
    set({ ...ALICE, readOnly: true });
    assert.match(link(1), /may make no link/);
  });

  it('have a limit for each maker, in which expired ones make room', () => {
    const { link, links } = site();
    for (let n = 0; n < LINKS_PER_MAKER_MAX; n++) assert.equal(link(n), 'ok');
    assert.equal(link(0), 'ok');
    assert.match(link(1_000), /revoke one first/);
    assert.equal(link(1_000, {}, 20), 'ok');
    assert.equal(links().length, 1);
  });
});

describe('the rights of a client', () => {
  const PERSON = { ...ALICE, squash: { uid: 1, gid: 1 }, account: 'alice', groups: { all: [1, 2] } };
  const changing = (seen: ClientRights, more: Partial<ClientRights>, isManual = true): Command['body'] => ({
    $case: 'changeRights',
    value: { seen, wanted: { ...seen, added: { sec: 9, nsec: 0 }, ...more }, isManual },
  });

  it('leave the row of release 0.4.0 as it is below level 7', () => {
    const [old, fresh] = [site(), site()];
    old.set({ ...ALICE, squash: PERSON.squash });
    fresh.set({ ...PERSON, home: '/home/alice', groupsSource: 's1', rootSquash: true });
    assert.notEqual(fresh.apply(changing(ALICE, { readOnly: true })), 'ok');
    assert.deepEqual(fresh.row(CLIENTS_KEY), old.row(CLIENTS_KEY));
  });

  it('change without its keys and links, but another directory ends its links', () => {
    const { apply, set, add, link, links, clients, admitted } = site(LEVEL.permissions);
    set(PERSON);
    add(2);
    link(1);
    const narrow = changing(PERSON, { groups: { all: [1] } });
    assert.deepEqual([apply(narrow), apply(narrow)], ['ok', 'ok']);
    assert.deepEqual([clients()[0]!.groups?.all, clients()[0]!.added?.sec, links().length], [[1], 1, 1]);
    assert.equal(apply(changing(clients()[0]!, { subtree: { ino: 5, path: '/d' } })), 'ok');
    assert.deepEqual([admitted(), clients()[0]!.added?.sec, links()], [[1, 2], 9, []]);
  });

  it('change by a command while her groups follow her account', () => {
    const { apply, set, clients } = site(LEVEL.permissions);
    const followed = { squash: { uid: 1, gid: 3 }, groups: { all: [3] }, groupsSource: 's2' };
    const nobody = { squash: undefined, groups: undefined, account: undefined };
    const listed = { groups: { all: [7] }, account: undefined };
    for (const [change, expected] of [
      [{ home: '/staff/alice' }, { ...followed, home: '/staff/alice' }],
      [{ readOnly: true }, { ...followed, readOnly: true }],
      [listed, listed],
      [nobody, nobody],
    ] as const) {
      set({ ...PERSON, ...followed });
      const command = changing(PERSON, change as Partial<ClientRights>);
      assert.deepEqual([apply(command), apply(command)], ['ok', 'ok']);
      assert.ok(isSameGrant(clients()[0]!, { ...PERSON, ...expected } as ClientRights));
    }
    set({ ...PERSON, ...followed });
    const late = changing(PERSON, { groups: { all: [1, 9] }, groupsSource: 's1' }, false);
    assert.match(apply(late), /changed meanwhile/);
  });

  it('do not undo what has happened since the sender saw them', () => {
    const { apply, set, change, clients, admitted } = site(LEVEL.permissions);
    const late = changing(PERSON, { groups: { all: [1, 2, 3] } });
    for (const since of [{ readOnly: true }, { account: undefined }, { added: { sec: 2, nsec: 0 } }]) {
      set({ ...PERSON, ...since });
      assert.match(apply(late), /changed meanwhile/);
    }
    set({ ...PERSON, suspended: true });
    change({ $case: 'revoke', value: keyOf(1) });
    assert.deepEqual([apply(late), clients()[0]!.suspended, clients()[0]!.keyId], ['ok', true, '']);
    apply({ $case: 'removeClient', value: { name: 'alice' } });
    assert.deepEqual([apply(late), admitted()], ['there is no client alice', []]);
  });
});
