import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../src/base/ids.ts';
import { SESSION_TTL_MS } from '../../../src/base/limits.ts';
import { F_RDLCK, F_UNLCK, F_WRLCK } from '../../../src/base/posix.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { entryOf } from '../../../src/core/namespace/locks/inode-locks.ts';
import {
  conflicts,
  LOCK_END_MAX,
  type Lock,
  rangeMessage,
  sameOwner,
  withLock,
  withoutRange,
} from '../../../src/core/namespace/locks/ranges.ts';
import { requestOf } from '../../../src/core/namespace/ops/lock.ts';
import { readLocks } from '../../../src/core/namespace/read.ts';
import { LockOutcome, type Op, type SetLock } from '../../../src/gen/ringfs/v1/namespace.ts';
import { RIVAL_MS } from '../../../src/server/meta/leader/coherence/policy/lock-rivals.ts';
import { scene } from '../../support/meta/busy-mounts.ts';
import { SHORT_PATIENCE_MS } from '../../support/meta/patience.ts';
import { append, inline, mkfile, unlink } from '../../support/namespace/namespace-ops.ts';

const MARGIN_MS = 4_000;
const SEEDS = 12;

/** A part of the file, so that a cover is larger than the lock. */
const HEAD = { flock: false, owner: 1, range: rangeMessage(0n, 9n), pid: 1, ticket: 0 };

async function ask(client: MetaClient, value: SetLock): Promise<LockOutcome | undefined> {
  const op: Op = { body: { $case: 'setLock', value } };
  return (await client.commit([op], { sameSession: true })).results[0]!.lock;
}

const isGranted = async (client: MetaClient, wanted: SetLock): Promise<boolean> =>
  (await ask(client, wanted)) === LockOutcome.GRANTED;

/** Two mounts that have taken turns in a file, or with `withJournal` in its directory too. */
async function rivals(withJournal: boolean) {
  const { cluster, timers, plain, clients, todo, repeat, all } = await scene(2);
  const [holder, rival] = clients as [MetaClient, MetaClient];
  const file = (await timers.resolve(plain.commit([mkfile(todo, 'db')]))).results[0]!.ino as Ino;
  const lock = (client: MetaClient, type: number): Promise<boolean> =>
    isGranted(client, { ...HEAD, ino: file, type });
  const take = async (client: MetaClient): Promise<void> => {
    while (!(await lock(client, F_WRLCK))) await timers.sleep(2);
  };
  const transact = async (client: MetaClient): Promise<void> => {
    await take(client);
    if (withJournal) await client.commit([mkfile(todo, 'journal')]);
    if (withJournal) await client.commit([unlink(todo, 'journal')]);
    await lock(client, F_UNLCK);
  };
  await all(clients.map((client) => repeat(60, () => transact(client))));
  const losses: unknown[] = [];
  holder.onLocks((event) => event.type === 'revoked' && losses.push(event));

  /** The holder gets a lock without a message to the cluster, and is cut off. */
  const cutOff = async (): Promise<void> => {
    for (const startMs = timers.nowMs(); ; ) {
      assert.ok(timers.nowMs() - startMs < 1_000, 'the holder decides about a lock');
      const askedMs = timers.nowMs();
      await take(holder);
      if (timers.nowMs() === askedMs) break;
      await lock(holder, F_UNLCK);
    }
    cluster.network.partition(
      ['m0'],
      cluster.members.map(({ address }) => address),
    );
  };
  /** The same with a change under the lock. The report of the lock comes into its batch. */
  const strand = async (): Promise<void> => {
    await cutOff();
    await holder.commit([append(file, [inline(0, 'x')])], { sameSession: true });
    for (const { address } of cluster.members) cluster.network.breakStreams(address, 'm0');
  };
  /** Resolves with the wait of the rival for the lock. */
  const rivalWaits = async (): Promise<number> => {
    const startMs = timers.nowMs();
    while (!(await lock(rival, F_WRLCK))) await timers.sleep(100);
    return timers.nowMs() - startMs;
  };
  return { cluster, timers, holder, rival, todo, file, lock, losses, cutOff, strand, rivalWaits };
}

for (const withJournal of [false, true]) {
  describe(`a lock from a turn in a ${withJournal ? 'directory' : 'file'}`, () => {
    for (const hasElection of [false, true]) {
      it(`outlives a stall that its session outlives${hasElection ? ', and the leader' : ''}`, async () => {
        const { cluster, timers, holder, lock, losses, cutOff, rivalWaits } = await rivals(withJournal);
        await timers.resolve(cutOff());
        const waiting = rivalWaits();
        if (hasElection) cluster.elect(1);
        await timers.advance(SESSION_TTL_MS - 2 * MARGIN_MS);
        cluster.network.heal();
        await timers.advance(SESSION_TTL_MS);
        await timers.resolve(lock(holder, F_UNLCK));
        assert.ok((await timers.resolve(waiting)) > 2 * (SESSION_TTL_MS - MARGIN_MS));
        assert.deepEqual(losses, []);
      });
    }

    it('goes to a waiter only after its release, with the data that was written under it', async () => {
      const { cluster, timers, holder, rival, file, lock, losses, strand } = await rivals(withJournal);
      await timers.resolve(strand());
      const grants: unknown[] = [];
      rival.onLocks((event) => event.type === 'granted' && grants.push(event));
      const wanted = { ...HEAD, ino: file, type: F_RDLCK, ticket: 7 };
      assert.equal(await timers.resolve(ask(rival, wanted)), LockOutcome.WAITING);
      cluster.network.heal();
      await timers.advance(MARGIN_MS);
      assert.deepEqual([grants, losses], [[], []]);
      await timers.resolve(lock(holder, F_UNLCK));
      await timers.until(() => grants.length === 1, MARGIN_MS, 'the grant');
      assert.equal((await timers.resolve(rival.getattr(file))).size, 1);
    });

    it('stays released if that was asked during the stall', async () => {
      const { cluster, timers, holder, rival, lock, strand } = await rivals(withJournal);
      await timers.resolve(strand());
      assert.equal(await timers.resolve(lock(rival, F_WRLCK)), false);
      const releasing = lock(holder, F_UNLCK);
      cluster.network.heal();
      await timers.resolve(releasing);
      await timers.advance(MARGIN_MS);
      assert.equal(await timers.resolve(lock(rival, F_WRLCK)), true);
    });

    for (const hasChange of [false, true]) {
      it(`outlives a grant of its directory to the rival${hasChange ? ', with a change' : ''}`, async () => {
        const scene = await rivals(withJournal);
        const { cluster, timers, holder, rival, todo, lock, losses } = scene;
        await timers.resolve(hasChange ? scene.strand() : scene.cutOff());
        assert.equal(await timers.resolve(lock(rival, F_WRLCK)), false);
        for (let i = 0; i < 20; i++) await timers.resolve(rival.commit([mkfile(todo, `new ${i}`)]));
        assert.ok(rival.stats().delegations > 0);
        cluster.network.heal();
        await timers.advance(MARGIN_MS);
        assert.deepEqual(losses, []);
        assert.equal(await timers.resolve(lock(rival, F_WRLCK)), false);
        await timers.resolve(lock(holder, F_UNLCK));
        await timers.until(() => holder.stats().changesPending === 0, MARGIN_MS, 'the release');
        assert.equal(await timers.resolve(lock(rival, F_WRLCK)), true);
      });
    }

    it('ends with the session', async () => {
      const { timers, cutOff, rivalWaits } = await rivals(withJournal);
      await timers.resolve(cutOff());
      const waitMs = await timers.resolve(rivalWaits());
      assert.ok(Math.abs(waitMs - SESSION_TTL_MS) < MARGIN_MS, `${waitMs} ms`);
    });
  });
}

describe('a lock that a mount takes ahead after the turns', () => {
  for (const [when, pauseMs, lastsMs] of [
    ['lately', RIVAL_MS / 2, SESSION_TTL_MS],
    ['long ago', RIVAL_MS + MARGIN_MS, SHORT_PATIENCE_MS],
  ] as const) {
    it(`lasts ${lastsMs} ms in a stall, if another mount has locked the file ${when}`, async () => {
      const { timers, cutOff, rivalWaits } = await rivals(false);
      await timers.advance(pauseMs);
      await timers.resolve(cutOff());
      const waitMs = await timers.resolve(rivalWaits());
      assert.ok(Math.abs(waitMs - lastsMs) < MARGIN_MS, `${waitMs} ms`);
    });
  }
});

/** Two processes on each of two mounts lock ranges of one file. Each mount is cut off once. */
async function stalls(seed: number): Promise<number> {
  const random = seededRandom(seed);
  const { cluster, timers, plain, clients, todo, all } = await scene(2);
  const ino = (await timers.resolve(plain.commit([mkfile(todo, 'db')]))).results[0]!.ino as Ino;
  const servers = cluster.members.map(({ address }) => address);
  const flock = seed % 3 === 0;
  let held: Lock[] = [];
  let [isCut, isOver] = [false, false];
  const set = (client: MetaClient, lock: Lock, type: number): Promise<boolean> =>
    isGranted(client, { ...requestOf(ino, entryOf(lock)), type });
  const run = async (session: number, owner: number): Promise<void> => {
    const client = clients[session]!;
    const whole = {
      session,
      owner,
      flock,
      exclusive: false,
      first: 0n,
      last: LOCK_END_MAX,
      pid: 1,
      ticket: 0,
    };
    while (!isOver) {
      for (let steps = flock ? 1 : 1 + random.below(3); steps > 0; steps--) {
        const first = BigInt(random.below(4));
        const range = flock ? {} : { first, last: first + BigInt(random.below(3)) };
        const lock = { ...whole, ...range, exclusive: random.below(2) === 0 };
        held = held.map((own) =>
          sameOwner(own, lock) && !lock.exclusive ? { ...own, exclusive: false } : own,
        );
        if (!(await set(client, lock, lock.exclusive ? F_WRLCK : F_RDLCK))) break;
        assert.deepEqual(
          held.filter((other) => conflicts(other, lock)),
          [],
          `seed ${seed}`,
        );
        held = withLock(held, lock);
        await timers.sleep(random.below(2));
      }
      held = withoutRange(held, whole);
      await set(client, whole, F_UNLCK);
      await timers.sleep(isCut ? 500 : random.below(4 * owner));
    }
  };
  const cut = async (): Promise<void> => {
    for (const name of ['m0', 'm1']) {
      await timers.sleep(300 + random.below(200));
      isCut = true;
      cluster.network.partition([name], servers);
      await timers.sleep(SHORT_PATIENCE_MS + MARGIN_MS);
      // The other mount gets the directory.
      const other = clients[name === 'm0' ? 1 : 0]!;
      for (let i = 0; i < 20 * (seed % 2); i++) await other.commit([mkfile(todo, `${name} ${i}`)]);
      cluster.network.heal();
      await timers.sleep(MARGIN_MS);
      isCut = false;
      await timers.sleep(500);
    }
    isOver = true;
  };
  for (const client of clients) {
    client.onLocks(({ type }) => assert.notEqual(type, 'revoked', `seed ${seed}`));
  }
  await all([cut(), run(0, 1), run(0, 2), run(1, 1), run(1, 2)]);
  await timers.advance(MARGIN_MS);
  const left = await readLocks(cluster.member(0).replica.state, ino);
  assert.deepEqual(left.held, [], `seed ${seed}`);
  return cluster.logger.lines.filter(({ message }) => message.startsWith('revoking')).length;
}

describe('contended locks of mounts that stall', () => {
  it('exclude each other, are never lost, and none is left', async () => {
    let revocations = 0;
    for (let seed = 1; seed <= SEEDS; seed++) revocations += await stalls(seed);
    assert.ok(revocations >= SEEDS / 2, `${revocations} revocations`);
  });
});
