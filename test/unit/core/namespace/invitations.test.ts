import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  hasSpentKey,
  INVITATIONS_MAX,
  KEPT_SEC,
  USES_MAX,
} from '../../../../src/core/namespace/invitations.ts';
import { CLUSTER_KEY, INVITATIONS_KEY, TABLE, tableRange } from '../../../../src/core/namespace/keys.ts';
import { LEVEL, rowsVersionOf } from '../../../../src/core/namespace/level.ts';
import { CLIENTS, CLUSTER, INVITATIONS } from '../../../../src/core/namespace/rows.ts';
import type { ChangeInvitations, Command, Invitation } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';

const EXPIRY = 2_000;
const CLIENT = { name: '', readOnly: true, sealedContentKey: Uint8Array.of(1) };
const idOf = (n: number): string => n.toString(16).padStart(16, '0');

function site(formatVersion?: number) {
  const { machine } = new NamespaceFixture({}, undefined, formatVersion);
  /** `ok`, or the detail of the refusal. */
  const apply = (body: Command['body']): string => {
    const result = machine.apply({ body }).result.body;
    return result?.$case === 'rejected' ? result.value.detail : 'ok';
  };
  const change = (wanted: ChangeInvitations['change'], sec = 1_000): string =>
    apply({ $case: 'changeInvitations', value: { time: { sec, nsec: 0 }, change: wanted } });
  const add = (n: number, more: Partial<Invitation> = {}, sec?: number): string => {
    const value = {
      id: idOf(n),
      usesMax: 1,
      expiresSec: EXPIRY,
      createdSec: 0,
      creator: '',
      uses: [],
      revoked: false,
    };
    return change({ $case: 'add', value: { ...value, ...more } }, sec);
  };
  const redeem = (n: number, name: string, claim: string, sec?: number): string =>
    change({ $case: 'redeem', value: { id: idOf(n), use: { name, claimHash: claim.repeat(32) } } }, sec);
  const row = (key: Uint8Array): Uint8Array => machine.store.getSync(key) ?? new Uint8Array();
  const records = (): Invitation[] => INVITATIONS.decode(row(INVITATIONS_KEY)).invitations;
  const clients = (): string[] =>
    machine.store
      .scanSync(tableRange(TABLE.clients))
      .flatMap(([, value]) => CLIENTS.decode(value).clients)
      .map(({ name, keyId }) => `${name} ${keyId[0]}`)
      .sort();
  return { apply, change, add, redeem, row, records, clients };
}

describe('invitations in the state machine', () => {
  it('admit as many newcomers as they have uses, and each of them again', () => {
    const { add, redeem, records } = site();
    add(1, { usesMax: 2 });
    const outcomes = [
      ['a', 'a'],
      ['a', 'a'],
      ['b', 'b'],
      ['c', 'c'],
      ['a', 'c'],
      ['c', 'a'],
      ['b', 'b'],
    ].map(([name, claim]) => redeem(1, name!, claim!));
    assert.deepEqual(outcomes, ['ok', 'ok', 'ok', 'used', 'used', 'renamed', 'ok']);
    // A repeated command whose answer was lost does not open it again.
    assert.equal(add(1, { usesMax: 2 }), 'ok');
    assert.equal(records()[0]!.uses.length, 2);
  });

  it('expire for newcomers at once, and for repetitions a week later', () => {
    const { add, redeem, records } = site();
    add(1, { usesMax: 2 });
    assert.deepEqual([redeem(1, 'a', 'a', EXPIRY - 1), redeem(1, 'b', 'b', EXPIRY)], ['ok', 'expired']);
    assert.deepEqual(
      [redeem(1, 'a', 'a', EXPIRY + KEPT_SEC - 1), redeem(1, 'a', 'a', EXPIRY + KEPT_SEC)],
      ['ok', 'expired'],
    );
    add(2, {}, EXPIRY + KEPT_SEC);
    assert.deepEqual(
      records().map(({ id }) => id),
      [idOf(2)],
    );
  });

  it('add a client, but neither take over a name nor bring back a revoked key', () => {
    const { apply, add, redeem, records, clients } = site();
    for (const n of [1, 2]) add(n, { client: CLIENT });
    assert.deepEqual([redeem(1, 'laptop', 'a'), redeem(2, 'laptop', 'b')], ['ok', 'nameTaken']);
    assert.deepEqual([clients(), records()[1]!.uses], [['laptop a'], []]);
    apply({ $case: 'removeClient', value: { name: 'laptop' } });
    assert.deepEqual([redeem(1, 'laptop', 'a'), clients()], ['keyEnded', []]);
    assert.deepEqual([redeem(2, 'laptop', 'b'), redeem(1, 'laptop', 'a')], ['ok', 'keyEnded']);
    assert.deepEqual(clients(), ['laptop b']);
  });

  it('end with a revocation or a recovery, which drops the content key', () => {
    const { apply, change, add, redeem, records } = site();
    for (const n of [1, 2]) add(n, { client: CLIENT, usesMax: 2 });
    redeem(1, 'a', 'a');
    change({ $case: 'revoke', value: idOf(1) });
    assert.deepEqual(
      [redeem(1, 'a', 'a'), redeem(1, 'b', 'b'), redeem(2, 'b', 'b')],
      ['revoked', 'revoked', 'ok'],
    );
    apply({ $case: 'beginEpoch', value: { id: 'next', nextIno: 0 } });
    assert.equal(redeem(2, 'c', 'c'), 'revoked');
    assert.deepEqual(
      records().map(({ client }) => client?.sealedContentKey.length),
      [0, 0],
    );
  });

  it('drop the content key with their last use or their expiry, and keep the copy of a use', () => {
    const { change, add, redeem, records } = site();
    const wrapped = {
      client: { ...CLIENT, sealedContentKey: new Uint8Array() },
      wrappedContentKey: Uint8Array.of(2),
    };
    const kept = (): boolean[] => records().map((each) => hasSpentKey(each, Infinity));
    add(1, { ...wrapped, usesMax: 2 });
    add(2, wrapped);
    add(3, { client: CLIENT });
    const use = { name: 'a', claimHash: 'a'.repeat(32), wrappedContentKey: Uint8Array.of(3) };
    change({ $case: 'redeem', value: { id: idOf(1), use } });
    change({ $case: 'dropKeys', value: true }, EXPIRY - 1);
    assert.deepEqual(kept(), [true, true, true]);
    redeem(1, 'b', 'b');
    assert.deepEqual(kept(), [false, true, true]);
    change({ $case: 'dropKeys', value: true }, EXPIRY);
    assert.deepEqual([kept(), records()[0]!.uses[0]!.wrappedContentKey?.[0]], [[false, false, false], 3]);
    change({ $case: 'revoke', value: idOf(1) });
    assert.equal(records()[0]!.uses[0]!.wrappedContentKey, undefined);
  });

  it('keep the content key at level 6, as servers of 0.4.0 do, until the level is raised', () => {
    const { apply, add, redeem, records } = site(rowsVersionOf(LEVEL.invitations));
    const lengths = (): unknown => records().map(({ client }) => client?.sealedContentKey.length);
    for (const n of [1, 2]) add(n, { client: CLIENT });
    redeem(1, 'a', 'a');
    assert.deepEqual(lengths(), [1, 1]);
    apply({ $case: 'raiseLevel', value: { level: LEVEL.wrappedKeys } });
    assert.deepEqual(lengths(), [0, 1]);
  });

  it('are limited, and only closed ones make room', () => {
    const { add, redeem, records } = site();
    assert.match(add(0, { usesMax: USES_MAX + 1 }), /at most/);
    for (let n = 1; n <= INVITATIONS_MAX; n++) assert.equal(add(n), 'ok');
    assert.match(add(0), /at most/);
    redeem(7, 'a', 'a');
    assert.equal(add(0), 'ok');
    assert.ok(!records().some(({ id }) => id === idOf(7)));
    assert.match(redeem(7, 'b', 'b'), /there is no invitation/);
  });

  it('need their level, as a goal for the voters does', () => {
    const { apply, add } = site(rowsVersionOf(LEVEL.invitations - 1));
    assert.match(add(1), /needs cluster level 6/);
    assert.match(
      apply({ $case: 'setVotersGoal', value: { goal: 3, onlyIfUnset: false } }),
      /needs cluster level 6/,
    );
  });
});

describe('the goal for the voters', () => {
  it('stays as an operator has set it when init is repeated', () => {
    const { apply, row } = site();
    const set = (goal: number, onlyIfUnset: boolean): number | undefined => {
      apply({ $case: 'setVotersGoal', value: { goal, onlyIfUnset } });
      return CLUSTER.decode(row(CLUSTER_KEY)).votersGoal;
    };
    assert.deepEqual(
      [set(4, false), set(3, true), set(0, false), set(3, true), set(5, false)],
      [undefined, 3, 0, 0, 5],
    );
  });
});
