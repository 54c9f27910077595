import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MIB } from '../../../../src/base/limits.ts';
import { compactionRates, repairRates, scrubRates } from '../../../../src/core/space/job-rates.ts';
import { ClientWaits } from '../../../../src/ports/client-waits.ts';
import { JobPace, JobProgress } from '../../../../src/ports/long-job.ts';
import { BlockCluster } from '../../../support/blocks/block-cluster.ts';
import { fixedPace } from '../../../support/blocks/fixed-pace.ts';
import { testBlocks } from '../../../support/blocks/test-blocks.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const RATES = { least: 16 * MIB, full: 256 * MIB };
const DAY_SECONDS = 86_400;

/** How long a request of a client takes, by the time and by the share of the job's full rate. */
type Disk = (nowMs: number, jobPart: number) => number;

/** Runs a job that has begun before its one client. Returns the speeds of both in a minute. */
async function beside(disk: Disk): Promise<{ jobPart: number; requests: number; rateAfter: number }> {
  const timers = new VirtualTimers();
  timers.skipTurns();
  const waits = new ClientWaits(timers);
  const pace = new JobPace({ timers, waits }, () => RATES);
  let requests = 0;
  const job = async (): Promise<void> => {
    while (timers.nowMs() < 80_000) await pace.take(4 * MIB);
  };
  const client = async (): Promise<void> => {
    for (await timers.sleep(3_000); timers.nowMs() < 70_000; requests++) {
      const served = waits.begin('get');
      await timers.sleep(disk(timers.nowMs(), waits.restMs > 0 ? 0 : pace.bytesPerSecond / RATES.full));
      served(MIB);
    }
  };
  const both = Promise.all([job(), client()]);
  await timers.advance(10_000);
  const before = { bytes: pace.bytes, requests };
  await timers.advance(60_000);
  const jobPart = (pace.bytes - before.bytes) / 60 / RATES.full;
  await timers.resolve(both);
  return { jobPart, requests: requests - before.requests, rateAfter: pace.bytesPerSecond };
}

describe('the pace of a long job', () => {
  for (const [what, disk] of Object.entries<Disk>({
    'are fast': () => 20,
    'are slow without it too': () => 400,
  })) {
    it(`keeps its rate beside clients that ${what}`, async () => {
      assert.ok((await beside(disk)).jobPart > 0.9);
    });
  }

  it('gets its rate back if clients have become slower for another reason', async () => {
    assert.ok((await beside((nowMs) => (nowMs < 15_000 ? 20 : 100))).jobPart > 0.3);
  });

  it('leaves clients 0.7 of their speed, and is fast again when they have gone', async () => {
    const { jobPart, requests, rateAfter } = await beside((_, part) => 20 * (1 + 2 * part));
    assert.ok(requests >= 0.7 * 3_000, `${requests} requests`);
    assert.ok(jobPart > 0.1, `${jobPart} of the full rate`);
    assert.equal(rateAfter, RATES.full);
  });

  it('keeps about its least rate, however long clients wait', async () => {
    const { jobPart } = await beside((_, part) => (part > 0 ? 200 : 20));
    assert.ok(Math.abs((jobPart * RATES.full) / RATES.least - 1) < 0.1, `${jobPart} of the full rate`);
  });

  it('allows no burst after an idle time', async () => {
    const timers = new VirtualTimers();
    const pace = fixedPace(timers, 4 * MIB);
    await timers.advance(60_000);
    for (let i = 0; i < 16; i++) await timers.resolve(pace.take(4 * MIB));
    assert.equal(timers.nowMs(), 75_000);
  });

  it('ends a wait when the job stops', async () => {
    const pace = fixedPace(new VirtualTimers(), MIB);
    const abort = new AbortController();
    await pace.take(64 * MIB, abort.signal);
    const waiting = assert.rejects(pace.take(1, abort.signal), /stopping/);
    abort.abort(new Error('stopping'));
    await waiting;
  });

  for (const kind of ['put', 'get', 'locate'] as const) {
    it(`falls only on a node where a ${kind} takes longer`, async () => {
      const waits = new Map<string, ClientWaits>();
      const cluster = new BlockCluster({
        waits: (name, timers) => waits.set(name, new ClientWaits(timers)).get(name)!,
      });
      const { timers } = cluster;
      cluster.start('a', 'b', 'c');
      await cluster.untilRing(['a', 'b', 'c']);
      const block = testBlocks(1)[0]!;
      await cluster.put('a', block);
      let diskMs = 100;
      const fresh = testBlocks(100, 100, 1);
      for (const { store } of cluster.nodes.values()) {
        const [get, getLeaves] = [store.get.bind(store), store.getLeaves.bind(store)];
        store.beforePut = () => timers.sleep(diskMs);
        store.get = (id) => timers.sleep(diskMs).then(() => get(id));
        store.getLeaves = (id, range) => timers.sleep(diskMs).then(() => getLeaves(id, range));
      }
      const locate = { $case: 'locate', value: { blockIds: [Buffer.from(block.id, 'hex')] } } as const;
      const ratesAfterLoad = async (): Promise<(number | undefined)[]> => {
        for (const endMs = timers.nowMs() + 4_000; timers.nowMs() < endMs; await timers.advance(100)) {
          for (const one of waits.values()) if (one.restMs === 0) one.jobWorks();
          await (kind === 'locate'
            ? cluster.call('a', { ...locate, value: { blockIds: [...locate.value.blockIds] } })
            : cluster[kind]('a', kind === 'put' ? fresh.pop()! : block));
        }
        const infos = ['a', 'b'].map((name) => cluster.node(name).server.info());
        return (await timers.resolve(Promise.all(infos))).map(({ repair }) => repair?.bytesPerSecondMax);
      };
      assert.deepEqual(await ratesAfterLoad(), [RATES.full, RATES.full]);
      diskMs = 300;
      const [a, b] = await ratesAfterLoad();
      assert.ok(a! <= RATES.full / 4 && b === RATES.full, `${a} and ${b}`);
      await timers.advance(1_000);
      await cluster.stop();
    });
  }
});

describe('the rates of long jobs', () => {
  it('meet their goals on a node of any size, also while they give way', () => {
    for (const bytes of [1e9, 1e12, 20e12, 1e15]) {
      for (const nodes of [2, 3, 50]) {
        assert.ok(bytes / ((nodes - 1) * repairRates(bytes, nodes).least) < DAY_SECONDS);
      }
      assert.ok(bytes / scrubRates(bytes).least < 14 * DAY_SECONDS);
      assert.ok(bytes / scrubRates(bytes).full < 7 * DAY_SECONDS);
      assert.ok(bytes / compactionRates(bytes).least < 7 * DAY_SECONDS);
    }
  });

  it('follow the operator, even if that misses a goal', () => {
    assert.deepEqual(repairRates(1e15, 3, 10), { least: 10, full: 40 });
    assert.deepEqual(scrubRates(1e15, 10), { least: 10, full: 10 });
  });
});

describe('the progress of a long job', () => {
  it('estimates the end from what was done since the restart', async () => {
    const timers = new VirtualTimers();
    const progress = new JobProgress(timers, 1_000, 500);
    assert.equal(progress.status('scrub', false).remainingMs, undefined);
    await timers.advance(10_000);
    progress.doneBytes += 100;
    assert.equal(progress.status('scrub', false).remainingMs, 40_000);
  });
});
