import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { REST_AFTER_MS } from '../../../src/server/meta/limits.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, mkdir, mkfile, unlink } from '../../support/namespace/namespace-ops.ts';

/** Two mounts, and a leader that wants no more than `awakeMax` awake. */
async function scene(awakeMax = 1) {
  const cluster = new MetaCluster({ server: { resting: { awakeMax, afterMs: REST_AFTER_MS } } });
  const mount = await cluster.leased('mount', { worksAhead: true });
  const other = await cluster.leased('other', { worksAhead: true });
  const { timers } = cluster;
  const find = (name: string) => timers.resolve(mount.lookup(ROOT_INO, bytes(name)));
  const pingsInAMinute = async () => {
    await timers.advance(REST_AFTER_MS + 1_000);
    const pings = cluster.count('ping');
    await timers.advance(60_000);
    return pings();
  };
  return { cluster, timers, mount, other, find, pingsInAMinute };
}

describe('an idle mount among many', () => {
  it('pings seldom, keeps its session, and is not called silent', async () => {
    const { cluster, mount, pingsInAMinute } = await scene();
    const { session } = mount.stats();
    assert.equal(await pingsInAMinute(), 2 * 15);
    assert.deepEqual([mount.stats().session, mount.stats().leaseHeld], [session, false]);
    assert.ok(!cluster.logger.lines.some(({ message }) => message.includes('silent')));
    assert.equal(await (await scene(2)).pingsInAMinute(), 2 * 240);
  });

  it('delays no writer when it dies', async () => {
    const { cluster, timers, other, find } = await scene();
    await find('new');
    await timers.advance(2 * REST_AFTER_MS);
    cluster.network.kill('mount');
    const startMs = timers.nowMs();
    await timers.resolve(other.commit([mkfile(ROOT_INO, 'new')]));
    assert.ok(timers.nowMs() - startMs < 50);
  });

  it('sees what has changed meanwhile, and has its lease with the first answer', async () => {
    const { timers, mount, other, find } = await scene();
    assert.equal(await find('new'), undefined);
    await timers.advance(2 * REST_AFTER_MS);
    await timers.resolve(other.commit([mkfile(ROOT_INO, 'new')]));
    assert.ok(await find('new'));
    assert.ok(mount.stats().leaseHeld);
  });

  it('stays awake while it answers from its cache or has an open file, but not for statfs', async () => {
    const { timers, mount, other, find } = await scene();
    const counts = { changesLost: 0, bytesLost: 0, blockReads: 0, memoryHits: 0, diskHits: 0, openFiles: 1 };
    other.counts = () => counts;
    await find('absent');
    const { requests } = mount.stats();
    for (let second = 0; second < 30; second++) await timers.advance(1_000).then(() => find('absent'));
    assert.equal(mount.stats().requests, requests);
    for (let second = 0; second < 30; second++) {
      await timers.advance(1_000).then(() => timers.resolve(mount.statfs()));
    }
    assert.deepEqual([mount.stats().leaseHeld, other.stats().leaseHeld], [false, true]);
  });

  it('is not asked whether it has a deleted file open, until it wakes', async () => {
    const { timers, mount, other, find } = await scene();
    let asked = 0;
    mount.setOpenInodesProbe(async () => {
      asked++;
      return [];
    });
    const askedForDelete = async () => {
      await timers.resolve(other.commit([mkfile(ROOT_INO, 'f')]));
      await timers.resolve(other.commit([unlink(ROOT_INO, 'f')]));
      await timers.advance(3_000);
      return asked;
    };
    await timers.advance(2 * REST_AFTER_MS);
    assert.equal(await askedForDelete(), 0);
    await find('f');
    assert.equal(await askedForDelete(), 1);
  });

  it('stays awake while a call waits for the leader', async () => {
    const { cluster, timers, mount, other } = await scene();
    const { ino } = (await timers.resolve(other.commit([mkdir(ROOT_INO, 'd')]))).results[0]!;
    cluster.network.onDeliver = (message) => message.body.$case !== 'getAttr';
    const waiting = mount.getattr(ino as Ino).catch(() => undefined);
    await timers.advance(2 * REST_AFTER_MS);
    assert.ok(mount.stats().leaseHeld);
    await timers.resolve(waiting);
  });

  it('finds a new leader in time for its session', async () => {
    const { cluster, timers, mount } = await scene();
    const { session } = mount.stats();
    await timers.advance(2 * REST_AFTER_MS);
    cluster.kill(0);
    cluster.elect(1);
    await timers.advance(60_000);
    assert.deepEqual([mount.stats().session, mount.stats().leader], [session, 's2:1']);
  });
});
