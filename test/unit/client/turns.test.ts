import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MetaCache } from '../../../src/client/meta/cache/meta-cache.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { Credit, type CreditHooks } from '../../../src/client/meta/quota/credit.ts';
import { ClientTimeSlices } from '../../../src/client/meta/write-behind/rights/time-slices.ts';
import { WriteBehind } from '../../../src/client/meta/write-behind/write-behind.ts';
import {
  BUSY_CHANGES_MIN,
  WRITER_COMMITS,
} from '../../../src/server/meta/leader/coherence/policy/contention.ts';
import {
  ROUND_MS,
  SLICE_STRETCH_MAX,
} from '../../../src/server/meta/leader/coherence/policy/default-policy.ts';
import { WRITER_MS } from '../../../src/server/meta/leader/coherence/policy/units.ts';
import { scene } from '../../support/meta/busy-mounts.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, mkfile, rename } from '../../support/namespace/namespace-ops.ts';

const ahead = (client: MetaClient): number => client.stats().changesAhead;

describe('busy mounts in one directory', () => {
  for (const mounts of [2, 3]) {
    it(`take fair turns with few commits: ${mounts} mounts`, async () => {
      const { cluster, clients, todo, repeat, create, names, all } = await scene(mounts);
      await all(clients.map((c, m) => repeat(20, (i) => create(c, `${m}+${i}`))));
      const [commits, listings] = [cluster.count('commit'), cluster.count('readDir')];
      const waits = await all(clients.map((c, m) => repeat(200, (i) => create(c, `${m}-${i}`))));
      assert.ok(commits() < 30 * mounts, `${commits()} commits`);
      assert.ok(listings() <= mounts, `${listings()} listings`);
      assert.ok(Math.max(...waits) < 2 * ROUND_MS, `waits of ${waits} ms`);
      assert.equal((await names(todo)).length, 220 * mounts);
    });
  }

  it('take turns on a slow link too, and longer ones', async () => {
    const { cluster, clients, repeat, create, all } = await scene(2, 15);
    await all(clients.map((c, m) => repeat(20, (i) => create(c, `${m}+${i}`))));
    const commits = cluster.count('commit');
    const waits = await all(clients.map((c, m) => repeat(250, (i) => create(c, `${m}-${i}`))));
    assert.ok(commits() < 30, `${commits()} commits`);
    assert.ok(Math.max(...waits) < 2 * SLICE_STRETCH_MAX * ROUND_MS, `waits of ${waits} ms`);
  });

  for (const [latencyMs, pauseMs] of [
    [4, 5],
    [15, 12],
  ] as const) {
    it(`keep their turns over pauses of ${pauseMs} ms, if a message takes ${latencyMs} ms`, async () => {
      const { cluster, clients, repeat, create, all } = await scene(2, latencyMs);
      const commits = cluster.count('commit');
      await all(clients.map((c, m) => repeat(100, (i) => create(c, `${m}-${i}`), pauseMs)));
      assert.ok(commits() < 100, `${commits()} commits for 200 files`);
    });
  }

  it('work side by side if their pauses are longer than commits', async () => {
    const { timers, clients, repeat, create, all } = await scene(3);
    const [files, pauseMs, startMs] = [60, 10, timers.nowMs()];
    await all(clients.map((c, m) => repeat(files, (i) => create(c, `${m}-${i}`), pauseMs)));
    const tookMs = timers.nowMs() - startMs;
    assert.ok(tookMs < 2 * files * pauseMs, `${tookMs} ms of virtual time`);
  });

  it('claim each job once, and have both directories in each turn', async () => {
    const { cluster, timers, plain, clients, todo, done, repeat, names, all } = await scene(2);
    const jobs = Array.from({ length: 400 }, (_, i) => `job${1000 + i}`);
    for (let at = 0; at < jobs.length; at += 100) {
      await timers.resolve(plain.commit(jobs.slice(at, at + 100).map((job) => mkfile(todo, job))));
    }
    await timers.advance(2 * WRITER_MS);
    const counters = ['commit', 'lookup', 'getAttr', 'readDir'].map((request) => cluster.count(request));
    const work = async (client: MetaClient, m: number): Promise<void> => {
      await client.readdir(todo, bytes(''), 1024, false);
      const own = jobs.filter((_, i) => i % 2 === m);
      await repeat(own.length, async (i) => {
        assert.ok(await client.lookup(todo, bytes(own[i]!)));
        assert.equal(await client.lookup(done, bytes(own[i]!)), undefined);
        await client.commit([rename(todo, own[i]!, done, own[i]!)]);
      });
    };
    await all(clients.map(work));
    const requests = counters.map((count) => count());
    assert.ok(requests.reduce((a, b) => a + b) < jobs.length / 2, `requests: ${requests}`);
    assert.deepEqual([await names(todo), await names(done)], [[], jobs]);
  });

  it('take turns as soon as they race for a name, although the loser is not busy yet', async () => {
    const { timers, clients, todo, create, all } = await scene(2);
    const outcomes = await timers.resolve(Promise.allSettled(clients.map((c) => create(c, 'job'))));
    assert.deepEqual(outcomes.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);
    for (const [m, client] of [...clients, ...clients].entries()) {
      await all([create(client, `${m}`).then(() => timers.sleep(10))]);
      assert.ok(client.isExclusive(todo), `no turn for file ${m}`);
    }
  });

  it('take turns as soon as their commits meet', async () => {
    const { cluster, clients, repeat, create, all } = await scene(2);
    const commits = cluster.count('commit');
    await all(clients.map((c, m) => repeat(BUSY_CHANGES_MIN, (i) => create(c, `${m}-${i}`))));
    assert.ok(commits() < 2 * BUSY_CHANGES_MIN, `${commits()} commits`);
  });

  it('read the attributes of the next jobs with few requests in each turn', async () => {
    const { cluster, timers, plain, clients, todo, done, all } = await scene(2);
    const jobs = Array.from({ length: 1000 }, (_, i) => `job${1000 + i}`);
    for (let at = 0; at < jobs.length; at += 100) {
      await timers.resolve(plain.commit(jobs.slice(at, at + 100).map((job) => mkfile(todo, job))));
    }
    await timers.advance(2 * WRITER_MS);
    const [pages, attrs] = [cluster.count('readDir'), cluster.count('getAttr')];
    const work = async (client: MetaClient): Promise<void> => {
      await client.readdir(todo, bytes(''), 1024, false);
      for (const job of jobs) {
        if ((await client.lookup(todo, bytes(job))) === undefined) continue;
        await client.lookup(done, bytes(job));
        await client
          .commit([rename(todo, job, done, job)])
          .catch((error) => assert.equal(error.code, 'ENOENT'));
        await timers.sleep(0.3);
      }
    };
    await all(clients.map(work));
    const turns = clients.reduce((sum, client) => sum + client.stats().delegationsRecalled, 0);
    assert.ok(turns >= 8 && pages() <= 6, `${pages()} pages in ${turns} turns`);
    // Two of them bring the listings up to date.
    assert.ok(attrs() <= 4 * turns, `${attrs()} requests in ${turns} turns`);
  });

  it('give the kernel no names there, until one of them is alone', async () => {
    const { timers, clients, todo, repeat, create, all } = await scene(2);
    const [a, b] = clients as [MetaClient, MetaClient];
    const kept = new Set<boolean>();
    const step = async (i: number): Promise<void> => {
      await create(a, `a${i}`);
      if (i > 2 * BUSY_CHANGES_MIN) kept.add(a.mayKeepNames(todo));
    };
    await all([repeat(200, step), repeat(100, (i) => create(b, `b${i}`))]);
    assert.deepEqual([...kept], [false]);
    for (let i = 0; i < 5; i++) {
      await timers.advance(WRITER_MS);
      await all([create(a, `alone${i}`)]);
    }
    assert.equal(a.mayKeepNames(todo), true);
  });

  it('stop taking turns that save no commits, until one of them is alone', async () => {
    const { cluster, timers, clients, repeat, create, all, recalls } = await scene(4);
    const synced = async (client: MetaClient, name: string): Promise<void> => {
      await create(client, name);
      await client.durable();
    };
    await all(clients.map((c, m) => repeat(120, (i) => synced(c, `${m}-${i}`))));
    const before = recalls();
    await all(clients.map((c, m) => repeat(30, (i) => synced(c, `${m}+${i}`))));
    assert.ok(before >= 2, `${before} recalls`);
    assert.equal(recalls(), before);
    // The pause of the turns doubles, until it is longer than a writer is remembered.
    await all(clients.map((c, m) => repeat(700, (i) => synced(c, `${m}=${i}`))));
    await timers.advance(WRITER_MS + 1);
    const commits = cluster.count('commit');
    await all([repeat(100, (i) => create(clients[0]!, `alone${i}`))]);
    assert.ok(commits() <= 3 * BUSY_CHANGES_MIN, `${commits()} commits`);
  });

  it('let a client without turns in', async () => {
    const { timers, plain, clients, todo, repeat, create, all } = await scene(2);
    const visit = async (): Promise<number> => {
      await timers.sleep(3 * ROUND_MS);
      assert.ok(clients.every((client) => ahead(client) > 30));
      return await repeat(3, (i) => plain.commit([mkfile(todo, `plain${i}`)]));
    };
    const [waitMs] = await all([
      visit(),
      ...clients.map((c, m) => repeat(150, (i) => create(c, `${m}-${i}`))),
    ]);
    assert.ok(waitMs! < 2 * ROUND_MS, `a wait of ${waitMs} ms`);
  });
});

describe('a mount that changes a shared directory now and then', () => {
  for (const busyMounts of [1, 2]) {
    it(`waits for one turn at most, and costs ${busyMounts} busy ones a few commits each time`, async () => {
      const { cluster, clients, todo, repeat, create, names, all } = await scene(1 + busyMounts);
      const [rare, ...busy] = clients as [MetaClient, ...MetaClient[]];
      const [visits, files] = [4, 800 / busyMounts];
      const commits = cluster.count('commit');
      const [waitMs] = await all([
        repeat(visits, (i) => create(rare, `r${i}`), 200),
        ...busy.map((c, m) => repeat(files, (i) => create(c, `${m}-${i}`))),
      ]);
      assert.ok(waitMs! < busyMounts * ROUND_MS, `a wait of ${waitMs} ms`);
      assert.ok(commits() < (visits + 1) * 5 * WRITER_COMMITS, `${commits()} commits`);
      assert.equal((await names(todo)).length, visits + 800);
    });
  }

  it('waits for no recall if the other one makes few changes in between', async () => {
    const { clients, repeat, create, all } = await scene(2);
    const [busy, rare] = clients as [MetaClient, MetaClient];
    await all([create(busy, 'x')]);
    await all([create(rare, 'y')]);
    const before = busy.stats().delegationsRecalled;
    const steps = (i: number) => repeat(WRITER_COMMITS - 1, (j) => create(busy, `b${i}-${j}`));
    await all([repeat(4, (i) => steps(i).then(() => create(rare, `r${i}`)), 100)]);
    assert.equal(busy.stats().delegationsRecalled, before);
  });

  it('does not keep a busy one from the directory after it has left', async () => {
    const { cluster, timers, clients, repeat, create, all } = await scene(2);
    const [busy, rare] = clients as [MetaClient, MetaClient];
    // The pause of the directory grows to 8 s.
    for (const waitMs of [0, 1500, 2500, 4500]) {
      await timers.advance(waitMs);
      await all([repeat(1, () => create(busy, `x${waitMs}`), 20)]);
      await all([create(rare, `y${waitMs}`)]);
    }
    await timers.advance(WRITER_MS + 1);
    const commits = cluster.count('commit');
    await all([repeat(100, (i) => create(busy, `b${i}`))]);
    assert.ok(commits() <= 3 * BUSY_CHANGES_MIN, `${commits()} commits`);
  });
});

describe('a turn', () => {
  it('lasts its time although the client has had one of its directories for long', async () => {
    const { timers } = new MetaCluster();
    const turns = new ClientTimeSlices(timers, { isWaiting: () => true });
    turns.granted(2, 1_000);
    await timers.advance(2 * ROUND_MS);
    turns.granted(3, 1_000);
    const startMs = timers.nowMs();
    await timers.resolve(turns.hold([2, 3], ROUND_MS, 1, () => false));
    assert.equal(timers.nowMs() - startMs, ROUND_MS);
  });

  it('goes on waiting for its timer if a lock follows the last release at once', async () => {
    const { timers } = new MetaCluster();
    let [polls, isLocked] = [0, true];
    const turns = new ClientTimeSlices(timers, { isWaiting: () => ++polls < 1_000 });
    turns.granted(2, 1_000);
    await timers.advance(ROUND_MS);
    const held = turns.hold([2], ROUND_MS, 1, () => isLocked);
    for (isLocked of [false, true]) turns.locked(2);
    await timers.resolve(held);
    assert.ok(polls <= ROUND_MS, `${polls} polls`);
  });

  it('is forgotten with its session', () => {
    const { timers, logger } = new MetaCluster();
    const writeBehind = new WriteBehind(
      { timers, logger, cache: new MetaCache(() => true), credit: new Credit(timers, {} as CreditHooks) },
      {} as never,
    );
    const grant = { delegations: [{ ino: 2, epoch: 1 }], files: [] };
    writeBehind.granted({ ...grant, sharedMs: 1_000 });
    assert.equal(writeBehind.mayKeepNames(2), false);
    writeBehind.sessionLost();
    writeBehind.granted(grant);
    assert.equal(writeBehind.mayKeepNames(2), true);
  });
});
