import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Account, grantOf } from '../../../src/core/access/grant.ts';
import { LiveGroups } from '../../../src/daemon/gateway/live-groups.ts';
import { GroupKeeper } from '../../../src/daemon/group-keeper.ts';
import { ACCOUNT_AGE_MS, GROUPS_PEOPLE_PER_ROUND_MAX } from '../../../src/daemon/limits.ts';
import type { ClientRights } from '../../../src/gen/ringfs/v1/namespace.ts';
import { createLogger } from '../../../src/io/log/pino-logger.ts';
import { failureOf } from '../../../src/protocols/http/errors.ts';
import { SteppedTimers } from '../../support/clock/stepped-timers.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const ALICE: ClientRights = {
  ...{ name: 'alice', keyId: '', readOnly: false, added: undefined },
  ...{ squash: { uid: 7, gid: 8 }, account: 'alice', groups: { all: [8, 20] } },
};

class Database {
  entry: Account | 'unknown' | 'down';
  asked = 0;

  constructor(...groups: [number, ...number[]]) {
    this.entry = { uid: 7, groups };
  }

  readonly accountsOf = async (): Promise<Map<string, Account>> => {
    this.asked++;
    if (this.entry === 'down') throw new Error('no answer');
    return new Map(this.entry === 'unknown' ? [] : [['alice', this.entry]]);
  };
}

describe('the groups of a token', () => {
  function gateway(database: Database) {
    const timers = new SteppedTimers();
    const live = new LiveGroups({ timers, accountsOf: database.accountsOf });
    const later = async (entry: Database['entry'], stored = ALICE) => {
      database.entry = entry;
      timers.advance(ACCOUNT_AGE_MS + 1);
      const { squash, groups } = await live.of(stored);
      return [squash?.gid, groups?.all];
    };
    return { live, later };
  }

  it('follow the account, with one look-up for many requests', async () => {
    const database = new Database(8, 30);
    const { live, later } = gateway(database);
    await Promise.all([live.of(ALICE), live.of(ALICE)]);
    assert.deepEqual([(await live.of(ALICE)).groups?.all, database.asked], [[8, 30], 1]);
    assert.deepEqual(await later({ uid: 7, groups: [9] }), [9, [9]]);
    const chosen = { ...ALICE, squash: { uid: 7, gid: 20 } };
    assert.deepEqual(await later({ uid: 7, groups: [9] }, chosen), [20, [9]]);
  });

  it('are the stored ones without her account, and none for a name of release 0.4.0', async () => {
    const { later } = gateway(new Database(8));
    assert.deepEqual(await later('unknown'), [8, [8, 20]]);
    assert.deepEqual(await later({ uid: 6, groups: [8, 30] }), [8, [8, 20]]);
    const old = { ...ALICE, account: undefined, groups: undefined };
    assert.deepEqual(await later({ uid: 7, groups: [8, 30] }, old), [8, undefined]);
  });

  it('never grow when the database fails', async () => {
    const { later } = gateway(new Database(8));
    assert.deepEqual(await later('down', { ...ALICE, groups: { all: [8] } }), [8, []]);
    await later({ uid: 7, groups: [8, 30] });
    assert.deepEqual(await later('unknown'), [8, [8]]);
    await later({ uid: 7, groups: [8, 20] });
    assert.deepEqual(await later('down'), [8, [8, 20]]);
  });

  it('give a 503 that names the database, while only it could confirm one of them', async () => {
    const { later } = gateway(new Database(8));
    const isRefused = async (): Promise<void> => {
      const { status, message } = failureOf(await later('down').catch((thrown: unknown) => thrown));
      assert.equal(status, 503);
      assert.match(message, /user database of the gateway does not answer/);
    };
    await isRefused();
    assert.deepEqual(await later({ uid: 7, groups: [8, 20, 30] }), [8, [8, 20, 30]]);
    await isRefused();
    assert.deepEqual(await later({ uid: 7, groups: [8] }), [8, [8]]);
    await isRefused();
  });
});

describe('the stored groups of a person', () => {
  function cluster(...databases: Database[]) {
    const state = { stored: ALICE, writes: 0, refuses: false };
    const start = (): GroupKeeper[] =>
      databases.map(
        ({ accountsOf }, at) =>
          new GroupKeeper(
            {
              ...{ timers: new SteppedTimers(), logger: createLogger({ level: 'error', format: 'auto' }) },
              accountsOf,
              clients: async () => [state.stored],
              store: async (seen, wanted) => {
                if (state.refuses) throw new Error('changed meanwhile');
                state.writes++;
                state.stored = { ...seen, ...grantOf(wanted) };
              },
            },
            `s${at}`,
          ),
      );
    let keepers = start();
    const settle = async (restart = false) => {
      if (restart) keepers = start();
      state.writes = 0;
      for (let round = 0; round < 5; round++) {
        for (const keeper of keepers) await keeper.round().catch(() => undefined);
      }
      return [state.stored.groups?.all, state.writes];
    };
    return { state, settle };
  }

  it('follow each change once, and do not flap between databases that differ', async () => {
    const [other, same] = [new Database(8, 99), new Database(8, 20)];
    const { settle } = cluster(other, same);
    assert.deepEqual(await settle(), [[8, 20], 1]);
    assert.deepEqual(await settle(true), [[8, 20], 0]);
    same.entry = { uid: 7, groups: [8] };
    assert.deepEqual(await settle(true), [[8], 1]);
    other.entry = { uid: 7, groups: [8, 98] };
    assert.deepEqual(await settle(), [[8, 98], 1]);
    assert.deepEqual(await settle(true), [[8, 98], 0]);
  });

  it('follow another machine when their source is gone, also after a refusal', async () => {
    const [first, second] = [new Database(8, 20), new Database(8, 20)];
    const { state, settle } = cluster(first, second);
    await settle();
    [first.entry, second.entry, state.refuses] = ['down', { uid: 7, groups: [8] }, true];
    await settle();
    state.refuses = false;
    assert.deepEqual(await settle(), [[8], 1]);
  });

  it('stay if no machine has her account', async () => {
    const database = new Database(8);
    const { settle } = cluster(database);
    for (const entry of ['unknown', 'down', { uid: 6, groups: [8] }] as const) {
      database.entry = entry;
      assert.deepEqual(await settle(), [[8, 20], 0]);
    }
  });
});

it('the groups of many people are compared in turns, also if a round fails', async () => {
  const people = Array.from({ length: GROUPS_PEOPLE_PER_ROUND_MAX + 1 }, (_, i) => ({
    ...ALICE,
    name: `p${i}`,
    account: `p${i}`,
  }));
  const asked: (readonly string[])[] = [];
  const accountsOf = async (names: readonly string[]): Promise<never> => {
    asked.push(names);
    throw new Error('no answer');
  };
  const parts = { timers: new SteppedTimers(), logger: new RecordingLogger(), accountsOf };
  const keeper = new GroupKeeper(
    { ...parts, clients: async () => people, store: async () => undefined },
    's1',
  );
  for (let round = 0; round < 3; round++) await assert.rejects(keeper.round());
  assert.deepEqual(
    asked.map(({ length }) => length),
    [people.length - 1, 1, people.length - 1],
  );
  assert.equal(new Set(asked.flat()).size, people.length);
});
