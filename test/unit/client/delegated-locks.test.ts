import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { COSTLY_OPS_PER_BATCH_MAX } from '../../../src/base/limits.ts';
import { F_RDLCK, F_UNLCK, F_WRLCK } from '../../../src/base/posix.ts';
import { LOCK_REPORT_MS } from '../../../src/client/limits.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { LOCK_END_MAX, rangeMessage } from '../../../src/core/namespace/locks/ranges.ts';
import { LockOutcome, type Op, type SetLock } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { LockEvent } from '../../../src/ports/meta-service.ts';
import { WRITER_MS } from '../../../src/server/meta/leader/coherence/policy/units.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import {
  bytes,
  inline,
  link,
  mkdir,
  mkfile,
  rename,
  unlink,
  write,
} from '../../support/namespace/namespace-ops.ts';

const { GRANTED, REFUSED, WAITING, DEADLOCK } = LockOutcome;

function wanted(ino: number, type: number, more: Partial<SetLock> = {}): SetLock {
  const range = rangeMessage(0n, LOCK_END_MAX);
  return { ino, flock: false, owner: 1, range, type, pid: 1, ticket: 0, ...more };
}

/**
 * A client `a` that has the directory `home` delegated, with a file in it, and another client `b`
 * that knows the file's number. The directory `away` is not delegated.
 */
class Fixture {
  readonly cluster = new MetaCluster();
  readonly events: LockEvent[] = [];
  a!: MetaClient;
  b!: MetaClient;
  home = 0;
  away = 0;
  file = 0;

  static async create(): Promise<Fixture> {
    const f = new Fixture();
    f.b = await f.cluster.leased('b');
    f.home = await f.make(f.b, mkdir(ROOT_INO, 'home'));
    f.away = await f.make(f.b, mkdir(ROOT_INO, 'away'));
    f.file = await f.make(f.b, mkfile(f.home, 'f'));
    f.a = await f.cluster.leased('a', { worksAhead: true });
    f.a.onLocks((event) => f.events.push(event));
    await f.cluster.timers.advance(2 * WRITER_MS);
    await f.delegate();
    return f;
  }

  async delegate(): Promise<void> {
    await this.make(this.a, mkfile(this.home, `made at ${this.cluster.timers.nowMs()}`));
    await this.cluster.timers.until(() => this.a.stats().delegations > 0, 1000, 'a delegation');
    await this.cluster.timers.resolve(this.a.readdir(this.home as never, bytes(''), 100, true));
  }

  async make(client: MetaClient, ...ops: Op[]): Promise<number> {
    return (await this.cluster.timers.resolve(client.commit(ops))).results[0]!.ino;
  }

  async lock(
    client: MetaClient,
    type: number,
    more: Partial<SetLock> = {},
  ): Promise<LockOutcome | undefined> {
    const op: Op = { body: { $case: 'setLock', value: wanted(more.ino ?? this.file, type, more) } };
    const { results } = await this.cluster.timers.resolve(client.commit([op], { sameSession: true }));
    return results[0]?.lock;
  }
}

describe('locks in a delegated directory', () => {
  it('are taken and given back without a message', async () => {
    const f = await Fixture.create();
    assert.equal(await f.lock(f.a, F_RDLCK), GRANTED);
    const sent = f.cluster.count('commit');
    for (let i = 0; i < 10; i++) {
      assert.equal(await f.lock(f.a, F_WRLCK), GRANTED);
      assert.equal(await f.lock(f.a, F_WRLCK, { owner: 2 }), REFUSED);
      assert.equal(await f.lock(f.a, F_UNLCK), GRANTED);
      assert.equal(await f.lock(f.a, F_WRLCK, { owner: 2 }), GRANTED);
      assert.equal(await f.lock(f.a, F_UNLCK, { owner: 2 }), GRANTED);
    }
    assert.equal(sent(), 0);
  });

  it('are given back when what was written under them is durable', async () => {
    const f = await Fixture.create();
    await f.cluster.timers.resolve(f.a.getChunks(f.file as never, 0, 1));
    await f.lock(f.a, F_WRLCK);
    await f.make(f.a, write(f.file, [inline(0, 'text')]));
    assert.equal(f.a.stats().changesPending, 1);
    await f.lock(f.a, F_UNLCK);
    assert.equal(f.a.stats().changesPending, 0);
  });

  it('stay when releases split one into more ranges than a batch can report', async () => {
    const f = await Fixture.create();
    const byte = (at: number): Partial<SetLock> => ({ range: rangeMessage(BigInt(at), BigInt(at)) });
    assert.equal(await f.lock(f.a, F_WRLCK), GRANTED);
    for (let i = 0; i < COSTLY_OPS_PER_BATCH_MAX; i++) await f.lock(f.a, F_UNLCK, byte(2 * i + 1));
    await f.cluster.timers.advance(LOCK_REPORT_MS * 3);
    assert.equal(await f.lock(f.b, F_WRLCK, byte(0)), REFUSED);
    assert.equal(await f.lock(f.b, F_WRLCK, byte(1)), GRANTED);
    assert.ok(f.events.every(({ type }) => type !== 'revoked'));
  });

  // What can happen before another client asks for the lock.
  const ways: Readonly<Record<string, (f: Fixture) => Promise<unknown>>> = {
    'nothing happens': async () => undefined,
    'the file moves to another directory': (f) => f.make(f.a, rename(f.home, 'f', f.away, 'f')),
    'the file gets a name elsewhere': (f) => f.make(f.a, link(f.file, f.away, 'g')),
    'the file is removed': (f) => f.make(f.a, unlink(f.home, 'f')),
    'the directory moves': (f) => f.make(f.a, rename(ROOT_INO, 'home', f.away, 'home')),
    'another client looks into the directory': (f) =>
      f.cluster.timers.resolve(f.b.lookup(f.home as never, bytes('f'))),
    'the lock is old': (f) => f.cluster.timers.advance(LOCK_REPORT_MS * 3),
    'the leader changes': async (f) => {
      f.cluster.elect(1);
      await f.cluster.timers.advance(3_000);
    },
  };
  for (const [way, happens] of Object.entries(ways)) {
    it(`exclude other clients after ${way}`, async () => {
      const f = await Fixture.create();
      assert.equal(await f.lock(f.a, F_WRLCK), GRANTED);
      await happens(f);
      assert.equal(await f.lock(f.b, F_RDLCK), REFUSED);
      const asked = await f.cluster.timers.resolve(f.b.getLock(wanted(f.file, F_RDLCK)));
      assert.equal(asked?.held.type, F_WRLCK);
      assert.equal(await f.lock(f.a, F_UNLCK), GRANTED);
      assert.equal(await f.lock(f.b, F_WRLCK), GRANTED);
      assert.equal(await f.lock(f.a, F_RDLCK), REFUSED);
      assert.deepEqual(
        f.events.filter(({ type }) => type === 'revoked'),
        [],
      );
    });
  }

  it('pass to a request of another client that waits', async () => {
    const f = await Fixture.create();
    const granted: LockEvent[] = [];
    f.b.onLocks((event) => granted.push(event));
    await f.lock(f.a, F_WRLCK);
    assert.equal(await f.lock(f.b, F_WRLCK, { ticket: 7 }), WAITING);
    await f.lock(f.a, F_UNLCK);
    await f.cluster.timers.advance(100);
    assert.deepEqual(granted.at(-1), { type: 'granted', ino: f.file, ticket: 7 });
  });

  it('are part of the search for deadlocks', async () => {
    const f = await Fixture.create();
    const other = await f.make(f.b, mkfile(f.away, 'other'));
    assert.equal(await f.lock(f.a, F_WRLCK), GRANTED);
    assert.equal(await f.lock(f.a, F_WRLCK, { ino: other, owner: 2 }), GRANTED);
    assert.equal(await f.lock(f.a, F_WRLCK, { ino: other, ticket: 1 }), WAITING);
    assert.equal(await f.lock(f.a, F_WRLCK, { owner: 2, ticket: 2 }), DEADLOCK);
  });

  it('are found by F_GETLK of the same client', async () => {
    const f = await Fixture.create();
    await f.lock(f.a, F_WRLCK);
    const ask = (owner: number) => f.cluster.timers.resolve(f.a.getLock(wanted(f.file, F_RDLCK, { owner })));
    const found = await ask(2);
    assert.deepEqual([found?.ownSession, found?.held.type, found?.held.pid], [true, F_WRLCK, 1]);
    assert.equal(await ask(1), undefined);
  });

  it('go back to this client after another one was there', async () => {
    const f = await Fixture.create();
    await f.lock(f.a, F_RDLCK, { owner: 9 });
    await f.cluster.timers.resolve(f.b.lookup(f.home as never, bytes('f')));
    await f.cluster.timers.advance(2_000);
    for (let i = 0; i < 3; i++) {
      await f.lock(f.a, F_WRLCK, { flock: true });
      await f.lock(f.a, F_UNLCK, { flock: true });
      await f.cluster.timers.advance(100);
    }
    const sent = f.cluster.count('commit');
    await f.lock(f.a, F_WRLCK, { flock: true });
    await f.lock(f.a, F_UNLCK, { flock: true });
    assert.equal(sent(), 0);
    assert.equal(await f.lock(f.b, F_WRLCK), REFUSED, 'owner 9 has had its lock all the time');
  });

  it('go back to this client after a request was interrupted before it was sent', async () => {
    const f = await Fixture.create();
    await f.lock(f.a, F_WRLCK);
    // This request has to wait, so it follows a report of the first lock to the cluster.
    const value = wanted(f.file, F_WRLCK, { owner: 2, ticket: 1 });
    const waiting = f.a.commit([{ body: { $case: 'setLock', value } }], { signal: AbortSignal.abort() });
    await f.cluster.timers.resolve(assert.rejects(waiting, { code: 'EINTR' }));
    await f.lock(f.a, F_UNLCK);
    const sent = f.cluster.count('commit');
    assert.equal(await f.lock(f.a, F_WRLCK), GRANTED);
    assert.equal(sent(), 0);
  });

  describe('of a client that is cut off', () => {
    async function cutOff(ageMs: number): Promise<Fixture> {
      const f = await Fixture.create();
      await f.lock(f.a, F_RDLCK);
      await f.lock(f.a, F_WRLCK);
      await f.cluster.timers.advance(ageMs);
      const servers = f.cluster.members.map(({ address }) => address);
      f.cluster.network.partition(['a'], servers);
      return f;
    }

    it('stay for as long as its session, if they are not new', async () => {
      const f = await cutOff(LOCK_REPORT_MS * 2);
      assert.equal(await f.lock(f.b, F_WRLCK), REFUSED);
      f.cluster.network.heal();
      await f.cluster.timers.advance(3_000);
      assert.deepEqual(
        f.events.filter(({ type }) => type === 'revoked'),
        [],
      );
      assert.equal(await f.lock(f.b, F_WRLCK), REFUSED);
    });

    it('are lost with the delegation if they are new, and no data is stored under them', async () => {
      const f = await cutOff(0);
      assert.equal(await f.lock(f.b, F_WRLCK), GRANTED);
      const written = f.a.commit([write(f.file, [inline(0, 'late')])], { sameSession: true });
      const refused = assert.rejects(written, { code: 'EIO' });
      f.cluster.network.heal();
      await f.cluster.timers.resolve(refused);
      assert.deepEqual(f.events.at(-1), { type: 'revoked', ino: f.file });
      assert.equal(await f.lock(f.b, F_UNLCK), GRANTED);
      assert.equal(await f.lock(f.b, F_WRLCK, { owner: 5 }), GRANTED, 'nothing is left of the lost lock');
      const attr = await f.cluster.timers.resolve(f.b.getattr(f.file as never));
      assert.equal(attr.size, 0);
    });
  });
});
