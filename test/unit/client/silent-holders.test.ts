import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { SESSION_TTL_MS } from '../../../src/base/limits.ts';
import { F_RDLCK, F_WRLCK } from '../../../src/base/posix.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { LOCK_END_MAX, rangeMessage } from '../../../src/core/namespace/locks/ranges.ts';
import { LockOutcome, type SetLock } from '../../../src/gen/ringfs/v1/namespace.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { mkfile } from '../../support/namespace/namespace-ops.ts';

const SERVERS = ['s1:1', 's2:1', 's3:1'];

/** Client `a` has a shared lock, and has been cut off for two seconds. */
async function withSilentHolder() {
  const cluster = new MetaCluster();
  const { timers, network } = cluster;
  const [a, b] = [await cluster.leased('a'), await cluster.leased('b')];
  const { ino } = (await timers.resolve(b.commit([mkfile(ROOT_INO, 'f')]))).results[0]!;
  const range = rangeMessage(0n, LOCK_END_MAX);
  const wanted = (type: number, owner = 1): SetLock => ({
    ino,
    flock: false,
    owner,
    range,
    type,
    pid: 1,
    ticket: 0,
  });
  const lock = async (client: MetaClient, type: number) =>
    (await timers.resolve(client.commit([{ body: { $case: 'setLock', value: wanted(type) } }]))).results[0]!
      .lock;
  await lock(a, F_RDLCK);
  network.partition(['a'], SERVERS);
  await timers.advance(2_000);
  const test = (signal?: AbortSignal) => b.getLock(wanted(F_WRLCK, 2), signal);
  return { cluster, timers, b, lock, test };
}

describe('F_GETLK beside the lock of a silent client', () => {
  it('finds none, after the session has expired', async () => {
    const { timers, test } = await withSilentHolder();
    assert.equal(await timers.resolve(test(), 2 * SESSION_TTL_MS), undefined);
  });

  it('finds none either if the leader changes meanwhile', async () => {
    const { cluster, timers, test } = await withSilentHolder();
    const found = test();
    await timers.advance(SESSION_TTL_MS / 2);
    cluster.elect(1);
    assert.equal(await timers.resolve(found, 2 * SESSION_TTL_MS), undefined);
  });

  it('finds it when the client is back', async () => {
    const { cluster, timers, test } = await withSilentHolder();
    const found = test();
    await timers.advance(5_000);
    cluster.network.heal();
    assert.equal((await timers.resolve(found, 10_000))?.held.type, F_RDLCK);
  });

  it('does not wait if a living client has a lock too', async () => {
    const { cluster, timers, lock, test } = await withSilentHolder();
    await lock(await cluster.leased('c'), F_RDLCK);
    assert.equal((await timers.resolve(test(), 100))?.held.type, F_RDLCK);
  });

  it('can be interrupted', async () => {
    const { timers, test } = await withSilentHolder();
    const interrupt = new AbortController();
    const ended = assert.rejects(test(interrupt.signal), { code: 'EINTR' });
    await timers.advance(1_000);
    interrupt.abort();
    await timers.resolve(ended, 100);
  });

  it('differs from F_SETLK, which is refused at once', async () => {
    const { b, lock } = await withSilentHolder();
    assert.equal(await lock(b, F_WRLCK), LockOutcome.REFUSED);
  });
});
