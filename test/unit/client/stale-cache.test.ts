import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, mkfile, setAttr } from '../../support/namespace/namespace-ops.ts';

const STALE_MS_MAX = 2000;

/** A client that has a file in its leased cache. Another client can change the file. */
async function prepared(): Promise<{ cluster: MetaCluster; client: MetaClient; ino: Ino }> {
  const cluster = new MetaCluster();
  const client = await cluster.leased('a', { staleMsMax: STALE_MS_MAX });
  const ok = await cluster.timers.resolve(client.commit([mkfile(ROOT_INO, 'f')]));
  await cluster.timers.resolve(client.lookup(ROOT_INO, bytes('f')));
  return { cluster, client, ino: ok.results[0]?.ino as Ino };
}

const cutOff = (cluster: MetaCluster): void =>
  cluster.network.partition(
    ['a'],
    cluster.members.map(({ address }) => address),
  );

describe('the cache of a client that has lost its lease', () => {
  it('answers for the configured time, and not while there is a lease', async () => {
    const { cluster, client, ino } = await prepared();
    assert.equal(client.stale(), undefined);
    cutOff(cluster);
    await cluster.timers.until(() => !client.stats().leaseHeld, 2_000, 'the lease has ended');
    assert.equal(client.stale()?.lookup(ROOT_INO, bytes('f'))?.ino, ino);
    assert.equal(client.stale()?.attr(4711), undefined);
    await cluster.timers.advance(STALE_MS_MAX - 1);
    assert.equal(client.stale()?.attr(ino)?.ino, ino);
    await cluster.timers.advance(2);
    assert.equal(client.stale(), undefined);
    cluster.network.heal();
    await cluster.timers.until(() => client.stats().leaseHeld, 10_000, 'lease');
    assert.equal(client.stale(), undefined);
    await cluster.timers.resolve(client.close());
  });

  it('is as old as the oldest commit without an answer', async () => {
    const { cluster, client, ino } = await prepared();
    cluster.network.onDeliver = ({ kind, body }) => !(kind === 'reply' && body.$case === 'commit');
    const change = client.commit([setAttr(ino, { mode: 0o600 })]);
    await cluster.timers.advance(400);
    cutOff(cluster);
    await cluster.timers.until(() => !client.stats().leaseHeld, 2_000, 'the lease has ended');
    // Other clients have seen the new mode since the commit was applied.
    assert.equal((client.stale()?.attr(ino)?.mode ?? 0) & 0o777, 0o644);
    await cluster.timers.advance(STALE_MS_MAX - 300);
    assert.equal(client.stale(), undefined);
    cluster.network.onDeliver = undefined;
    cluster.network.heal();
    await cluster.timers.resolve(change);
    await cluster.timers.resolve(client.close());
  });

  it('does not show the state before a change that this client has made since', async () => {
    const { cluster, client, ino } = await prepared();
    for (const { replica } of cluster.members) replica.leaseOk = false;
    cluster.network.breakStreams('a');
    await cluster.timers.until(() => !client.stats().leaseHeld, 2_000, 'the lease has ended');
    assert.notEqual(client.stale()?.attr(ino), undefined);
    await cluster.timers.resolve(client.commit([setAttr(ino, { mode: 0o600 })]));
    assert.notEqual(client.stale(), undefined);
    assert.equal(client.stale()?.attr(ino), undefined);
    await cluster.timers.resolve(client.close());
  });
});
