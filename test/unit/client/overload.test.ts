import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { LEADER_SILENCE_MS, SESSION_PING_INTERVAL_MS } from '../../../src/client/limits.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, mkfile } from '../../support/namespace/namespace-ops.ts';
import { Overload } from '../../support/net/overload.ts';

const losses = ({ logger }: MetaCluster) =>
  logger.lines.filter(({ message }) => message === 'leader lost').length;

describe('a client of an overloaded leader', () => {
  for (const seed of [1, 2, 3]) {
    it(`keeps its connection through stalls, and is quick again afterwards (seed ${seed})`, async () => {
      const overload = new Overload(seed, 100);
      const cluster = new MetaCluster({ latencyMs: overload.latencyMs });
      const { timers } = cluster;
      const client = await cluster.leased('mount');
      overload.isOn = true;
      for (let i = 0; i < 100; i++) await timers.resolve(client.commit([mkfile(ROOT_INO, `f${i}`)]));
      assert.equal(losses(cluster), 0);

      overload.isOn = false;
      await timers.advance(10_000);
      cluster.network.onDeliver = () => false;
      await timers.advance(LEADER_SILENCE_MS + 2 * SESSION_PING_INTERVAL_MS);
      assert.equal(losses(cluster), 1);
    });
  }

  it('connects, commits and reads although each answer takes longer than a first hello may', async () => {
    const cluster = new MetaCluster({ latencyMs: () => 1_200, relays: false });
    const client = cluster.client('mount', { operationTimeoutMs: 300_000 });
    const work = async () => {
      await client.commit([mkfile(ROOT_INO, 'f')]);
      return await client.lookup(ROOT_INO, bytes('f'));
    };
    assert.ok(await cluster.timers.resolve(work(), 300_000));
  });

  it('gives each repetition of a request and of a commit twice the time', async () => {
    const cluster = new MetaCluster();
    const client = await cluster.leased('mount', { operationTimeoutMs: 300_000 });
    const sentSeconds: Record<string, number[]> = { lookup: [], commit: [] };
    const startMs = cluster.timers.nowMs();
    cluster.network.onDeliver = ({ kind, body }) => {
      const seconds = kind === 'request' ? sentSeconds[body.$case] : undefined;
      return (
        seconds === undefined || seconds.push(Math.round((cluster.timers.nowMs() - startMs) / 1_000)) === 4
      );
    };
    const work = [client.lookup(ROOT_INO, bytes('f')), client.commit([mkfile(ROOT_INO, 'g')])];
    await cluster.timers.resolve(Promise.all(work));
    assert.deepEqual(sentSeconds, { lookup: [0, 5, 15, 35], commit: [0, 5, 15, 35] });
  });
});
