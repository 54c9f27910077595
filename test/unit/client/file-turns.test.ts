import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../src/base/ids.ts';
import { F_RDLCK, F_UNLCK, F_WRLCK } from '../../../src/base/posix.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { LockOutcome } from '../../../src/gen/ringfs/v1/namespace.ts';
import {
  ROUND_MS,
  SLICE_STRETCH_MAX,
} from '../../../src/server/meta/leader/coherence/policy/default-policy.ts';
import { WRITER_MS } from '../../../src/server/meta/leader/coherence/policy/units.ts';
import { scene } from '../../support/meta/busy-mounts.ts';
import { recordingSlices } from '../../support/meta/policies.ts';
import {
  append,
  bytes,
  inline,
  link,
  lockAll,
  mkfile,
  setAttr,
  unlink,
} from '../../support/namespace/namespace-ops.ts';

const WAIT_MS_MAX = 2 * SLICE_STRETCH_MAX * ROUND_MS;

/** Mounts that have listed `count` files of `todo`. */
async function withFiles(mounts: number, count: number) {
  const sliced = new Set<number>();
  const made = await scene(mounts, undefined, recordingSlices(sliced));
  const { timers, plain, clients, todo, all } = made;
  const files: Ino[] = [];
  for (let i = 0; i < count; i++) {
    files.push((await timers.resolve(plain.commit([mkfile(todo, `f${1000 + i}`)]))).results[0]!.ino as Ino);
  }
  await timers.advance(2 * WRITER_MS);
  await all(clients.map((client) => client.readdir(todo, bytes(''), 1024, true)));
  return { ...made, sliced, files, file: files[0]! };
}

async function lock(client: MetaClient, ino: Ino, type: number): Promise<boolean> {
  const { results } = await client.commit([lockAll(ino, type)], { sameSession: true });
  return results[0]!.lock === LockOutcome.GRANTED;
}

describe('busy mounts in one file', () => {
  it('append in turns, each at the true end', async () => {
    const { cluster, timers, plain, clients, file, repeat, all } = await withFiles(2, 1);
    const commits = cluster.count('commit');
    const offsets: number[] = [];
    const add = async (client: MetaClient): Promise<void> => {
      offsets.push((await client.commit([append(file, [inline(0, 'x')])])).results[0]!.offset);
    };
    const waits = await all(clients.map((client) => repeat(300, () => add(client))));
    assert.ok(commits() < 80, `${commits()} commits for 600 appends`);
    assert.ok(Math.max(...waits) < WAIT_MS_MAX, `waits of ${waits} ms`);
    assert.deepEqual(
      offsets.sort((a, b) => a - b),
      [...Array(600).keys()],
    );
    assert.equal((await timers.resolve(plain.getattr(file))).size, 600);
  });

  for (const mounts of [2, 3]) {
    it(`take shared locks in turns, and leave the directory to its readers: ${mounts} mounts`, async () => {
      const { cluster, timers, plain, clients, todo, file, repeat, all } = await withFiles(mounts, 2);
      const query = async (client: MetaClient): Promise<void> => {
        assert.ok(await lock(client, file, F_RDLCK));
        await timers.sleep(1);
        await lock(client, file, F_UNLCK);
      };
      const look = (): Promise<unknown> => plain.lookup(todo, bytes('f1001'));
      await all(clients.map((client) => repeat(30, () => query(client))));
      await timers.resolve(look());
      const [commits, { cacheMisses }] = [cluster.count('commit'), plain.stats()];
      const waits = await all([repeat(100, look, 5), ...clients.map((c) => repeat(300, () => query(c)))]);
      assert.ok(commits() < 150 * mounts, `${commits()} commits for ${600 * mounts} requests`);
      assert.ok(Math.max(...waits) < WAIT_MS_MAX, `waits of ${waits} ms`);
      assert.equal(plain.stats().cacheMisses, cacheMisses);
    });
  }

  it('run transactions with a journal in turns, one at a time', async () => {
    const { cluster, timers, clients, todo, file, repeat, all } = await withFiles(2, 1);
    let inside = 0;
    const transact = async (client: MetaClient): Promise<void> => {
      while (!(await lock(client, file, F_WRLCK))) await timers.sleep(2);
      assert.equal(++inside, 1);
      assert.equal(await client.lookup(todo, bytes('journal')), undefined);
      await client.commit([mkfile(todo, 'journal')]);
      await client.commit([append(file, [inline(0, 'x')])], { sameSession: true });
      await client.commit([unlink(todo, 'journal')]);
      inside--;
      await lock(client, file, F_UNLCK);
    };
    await all(clients.map((client) => repeat(30, () => transact(client))));
    const commits = cluster.count('commit');
    const waits = await all(clients.map((client) => repeat(100, () => transact(client))));
    assert.ok(commits() < 2 * 200, `${commits()} commits for 200 transactions of five steps`);
    assert.ok(Math.max(...waits) < WAIT_MS_MAX, `waits of ${waits} ms`);
  });

  it('work side by side if they hold shared locks for long', async () => {
    const { timers, clients, file, repeat, all } = await withFiles(3, 1);
    const [rounds, holdMs, startMs] = [100, 30, timers.nowMs()];
    const read = async (client: MetaClient): Promise<void> => {
      await lock(client, file, F_RDLCK);
      await timers.sleep(holdMs);
      await lock(client, file, F_UNLCK);
    };
    await all(clients.map((client) => repeat(rounds, () => read(client))));
    const tookMs = timers.nowMs() - startMs;
    assert.ok(tookMs < 1.5 * rounds * holdMs, `${tookMs} ms of virtual time`);
  });
});

describe('busy mounts in different files of one directory', () => {
  it('take turns in the directory if each visits many', async () => {
    const { cluster, clients, todo, files, repeat, all } = await withFiles(2, 400);
    const commits = cluster.count('commit');
    const visit = async (client: MetaClient, at: number): Promise<void> => {
      await client.lookup(todo, bytes(`f${1000 + at}`));
      await client.commit([setAttr(files[at]!, { uid: 7 })]);
    };
    await all(clients.map((client, m) => repeat(200, (i) => visit(client, 2 * i + m))));
    assert.ok(commits() < 100, `${commits()} commits for 400 files`);
  });

  it('get no turn in the home of their hard links, which may be outside of their path', async () => {
    const { timers, plain, clients, todo, done, files, repeat, all, sliced } = await withFiles(2, 100);
    await timers.resolve(plain.commit(files.map((ino) => link(ino, done, `${ino}`))));
    const visit = (client: MetaClient, at: number) => client.commit([setAttr(files[at]!, { uid: 7 })]);
    await all(clients.map((client, m) => repeat(50, (i) => visit(client, 2 * i + m))));
    assert.ok(!sliced.has(todo));
  });

  it('end up side by side if each stays with a few', async () => {
    const { clients, files, repeat, all } = await withFiles(2, 20);
    const work = (steps: number): Promise<number[]> =>
      all(
        clients.map((client, m) =>
          repeat(steps, async (i) => {
            const ino = files[(2 * i + m) % files.length]!;
            await client.getattr(ino);
            await client.commit([setAttr(ino, { uid: i })]);
          }),
        ),
      );
    await work(1_000);
    assert.deepEqual(await work(200), [0, 0]);
  });
});
