import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SESSION_WINDOW_MAX } from '../../../src/base/limits.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { WRITER_MS } from '../../../src/server/meta/leader/coherence/policy/units.ts';
import { scene } from '../../support/meta/busy-mounts.ts';
import { SHORT_PATIENCE_MS } from '../../support/meta/patience.ts';
import { mkfile } from '../../support/namespace/namespace-ops.ts';

/** Far less than the wait for a revocation. */
const WAIT_MS_MAX = 100;

/** A mount that has `todo` is cut off. `client` waits for the cluster with each change. */
async function besideStalledHolder() {
  const made = await scene(1);
  const { cluster, timers, plain, clients, todo, done, repeat } = made;
  const [holder] = clients as [MetaClient];
  await timers.advance(2 * WRITER_MS);
  await timers.resolve(holder.commit([mkfile(todo, 'first')]));
  await timers.until(() => holder.stats().delegations > 0, 1_000, 'a delegation');
  cluster.network.partition(
    ['m0'],
    cluster.members.map(({ address }) => address),
  );
  await timers.advance(2_000);
  /** Resolves with the longest wait. */
  const workElsewhere = (steps: number): Promise<number> =>
    timers.resolve(repeat(steps, (i) => plain.commit([mkfile(done, `f${i}`)])));
  return { ...made, client: plain, workElsewhere };
}

describe('a commit that waits for a stalled mount', () => {
  it('holds up no other commits of its client, and takes effect once', async () => {
    const { timers, client, todo, names, workElsewhere } = await besideStalledHolder();
    const waiting = client.commit([mkfile(todo, 'late')]);
    const waitMs = await workElsewhere(3 * SESSION_WINDOW_MAX);
    assert.ok(waitMs < WAIT_MS_MAX, `${waitMs} ms`);
    assert.equal((await timers.resolve(waiting)).results.length, 1);
    assert.deepEqual(await names(todo), ['first', 'late']);
  });

  it('holds up none after its caller has given up, and has no effect then', async () => {
    const { timers, client, todo, names, workElsewhere } = await besideStalledHolder();
    const abort = new AbortController();
    const waiting = client.commit([mkfile(todo, 'late')], { signal: abort.signal });
    await timers.advance(WAIT_MS_MAX);
    abort.abort();
    await assert.rejects(waiting, { code: 'EINTR' });
    const waitMs = await workElsewhere(3);
    assert.ok(waitMs < WAIT_MS_MAX, `${waitMs} ms`);
    await timers.advance(2 * SHORT_PATIENCE_MS);
    assert.deepEqual(await names(todo), ['first']);
  });
});
