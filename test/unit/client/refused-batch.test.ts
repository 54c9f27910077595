/** The leader answers a whole batch with an error. No known input causes that, but a bug can. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { type ErrnoName, FsError } from '../../../src/base/errno.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { SESSION_WINDOW_MAX } from '../../../src/base/limits.ts';
import { F_UNLCK, F_WRLCK } from '../../../src/base/posix.ts';
import { BATCH_DELAY_MS, COMMITS_WAITING_MAX, LOCK_REPORT_MS } from '../../../src/client/limits.ts';
import { LOCK_END_MAX, rangeMessage } from '../../../src/core/namespace/locks/ranges.ts';
import { entriesNamedBy } from '../../../src/core/namespace/operations.ts';
import { type Batch, type Commit, LockOutcome, type Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { SpaceAdmission } from '../../../src/server/meta/leader/block-nodes/space-admission.ts';
import type { ClusterMount } from '../../support/mount/cluster-mount.ts';
import {
  AFTER_EVERY_KIND,
  all,
  append,
  EVERY_KIND,
  mv,
  put,
  Scene,
  START,
} from '../../support/mount/replay-scene.ts';
import { text } from '../../support/mount/vfs-fixture.ts';
import { mkfile } from '../../support/namespace/namespace-ops.ts';

const opsOf = (changes: Commit | Batch): Op[] =>
  'ops' in changes ? changes.ops : changes.changes.flatMap(({ ops }) => ops);
const hasChanges = (changes: Commit | Batch): boolean => 'changes' in changes && opsOf(changes).length > 0;
const names = (name: string) => (changes: Commit | Batch) =>
  opsOf(changes)
    .flatMap(entriesNamedBy)
    .some((entry) => text(entry.name) === name);

interface Refusal {
  readonly code?: ErrnoName;
  readonly times?: number;
  first?(apply: () => Promise<unknown>): Promise<unknown>;
}

/** Counts the refusals. Each error follows `first`, which may apply the changes. */
function refuse(
  t: TestContext,
  isRefused: (changes: Commit | Batch) => boolean,
  { code = 'EINVAL', times = Number.POSITIVE_INFINITY, first }: Refusal = {},
): () => number {
  const { admit } = SpaceAdmission.prototype;
  let count = 0;
  async function refusing(this: SpaceAdmission, ...args: Parameters<typeof admit>) {
    if (count >= times || !isRefused(args[1])) return await admit.apply(this, args);
    count++;
    await first?.(() => admit.apply(this, args));
    throw new FsError(code, 'planted');
  }
  t.mock.method(SpaceAdmission.prototype, 'admit', refusing);
  return () => count;
}

describe('a batch that the leader refuses', () => {
  for (const code of ['EINVAL', 'ESTALE', 'EACCES', 'EPROTO'] as const) {
    it(`with ${code} is replayed, and the mount goes on`, async (t) => {
      const scene = await Scene.begin();
      const refusals = refuse(t, hasChanges, { code, times: 1 });
      await scene.run(EVERY_KIND(scene.a));
      await scene.run(scene.a.meta.durable());
      await scene.run(put('later', 'x')(scene.a));
      await scene.check({ ...AFTER_EVERY_KIND, later: 'x' });
      assert.equal(refusals(), 1);
    });
  }

  it('loses only the change that is at fault, and reports it', async (t) => {
    const scene = await Scene.begin();
    const { a, b } = scene;
    refuse(t, names('bad'));
    await scene.run(all(put('d/before', '1'), put('d/bad', ''), put('d/after', '2'))(a));
    await assert.rejects(scene.run(a.meta.durable()), { code: 'EINVAL' });
    for (const mount of [a, b]) await scene.checkTree(mount, { ...START, 'd/before': '1', 'd/after': '2' });
    assert.equal(a.meta.stats().changesLost, 1);
  });

  it('takes effect before the batches and commits behind it', async (t) => {
    const scene = await Scene.begin();
    const { a, cluster } = scene;
    refuse(t, hasChanges, { times: 1, first: () => cluster.timers.sleep(4 * BATCH_DELAY_MS) });
    for (const part of '123') {
      await scene.run(all(append('d/f', part), put(`d/${part}`, part))(a));
      await cluster.timers.advance(BATCH_DELAY_MS);
    }
    await scene.run(mv('d/1', 'top')(a));
    await scene.check({ ...START, 'd/f': 'old123', top: '1', 'd/2': '2', 'd/3': '3' });
  });

  it('takes effect once if it was applied all the same', async (t) => {
    const scene = await Scene.begin();
    refuse(t, hasChanges, { times: 1, first: (apply) => apply() });
    await scene.run(EVERY_KIND(scene.a));
    await scene.run(scene.a.meta.durable());
    await scene.check(AFTER_EVERY_KIND);
    assert.equal(scene.a.meta.stats().changesReplayed, 0);
  });

  it('leaves no lock in the cluster that a program has given back', async (t) => {
    const scene = await Scene.begin();
    const { a, b, cluster } = scene;
    const ino = await scene.run(a.ino('d/f'));
    const lock = async ({ meta }: ClusterMount, type: number) => {
      const value = {
        ino,
        flock: true,
        owner: 1,
        range: rangeMessage(0n, LOCK_END_MAX),
        type,
        pid: 1,
        ticket: 0,
      };
      return (await scene.run(meta.commit([{ body: { $case: 'setLock', value } }]))).results[0]!.lock;
    };
    await lock(a, F_WRLCK);
    await cluster.timers.advance(2 * LOCK_REPORT_MS);
    const refusals = refuse(t, hasChanges, { times: 4 });
    await lock(a, F_UNLCK);
    await cluster.timers.advance(5 * LOCK_REPORT_MS);
    assert.ok(refusals() >= 3);
    assert.equal(await lock(b, F_WRLCK), LockOutcome.GRANTED);
  });

  it('stays pending while the leader refuses everything', async (t) => {
    const scene = await Scene.begin();
    const { a, cluster } = scene;
    let isRefusing = true;
    refuse(t, () => isRefusing, { code: 'EPROTO' });
    const { leaderChanges } = a.meta.stats();
    await scene.run(EVERY_KIND(a));
    await cluster.timers.advance(120_000);
    assert.ok(a.meta.stats().changesPending > 0);
    assert.equal(a.meta.stats().leaderChanges, leaderChanges + 1);
    isRefusing = false;
    await scene.settled();
    await scene.check(AFTER_EVERY_KIND);
  });
});

it('a batch is queued although no more commits may wait', async () => {
  const scene = await Scene.begin();
  const { a, cluster } = scene;
  const directory = await scene.run(a.ino('d'));
  scene.cut();
  const errors = new Set<string>();
  for (let i = 0; i < COMMITS_WAITING_MAX + SESSION_WINDOW_MAX + 1; i++) {
    a.meta.commit([mkfile(ROOT_INO, `${i}`)]).catch((error: FsError) => errors.add(error.code));
  }
  await cluster.timers.advance(1);
  assert.deepEqual([...errors], ['EAGAIN']);
  await a.meta.commit([mkfile(directory, 'new')]);
  await cluster.timers.advance(BATCH_DELAY_MS + 1);
  const { changesPending, changesLost } = a.meta.stats();
  assert.deepEqual({ changesPending, changesLost }, { changesPending: 1, changesLost: 0 });
});
