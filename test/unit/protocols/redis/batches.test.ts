import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import {
  COMMIT_PAUSE_MS_MAX,
  CONTENDED_BATCHES,
  KEYS_PER_COMMIT_MAX,
} from '../../../../src/protocols/redis/limits.ts';
import { sharedMemoryMeta } from '../../../support/meta/memory-meta-service.ts';
import { Cluster, settle } from '../../../support/mount/vfs-fixture.ts';
import { RedisFixture } from '../../../support/redis/redis-fixture.ts';

/** A gateway that has just answered a commit of `count` SETs. Each commit takes `commitMs`. */
async function afterCommit(count: number, commitMs: number) {
  const beforeCommit = async (): Promise<void> => fixture.own.timers.advance(takesMs);
  let takesMs = 0;
  const fixture = new RedisFixture(undefined, new Cluster(sharedMemoryMeta({ hooks: { beforeCommit } })));
  const { meta, timers } = fixture.own;
  let keys = 0;
  const set = (length: number) =>
    fixture.client().pipeline(...Array.from({ length }, () => `SET k${keys++} v`));
  await set(1);
  takesMs = commitMs;
  await set(count);
  const before = meta.commits.length;
  const commits = async (): Promise<number> => {
    await settle();
    return meta.commits.length - before;
  };
  return { set, commits, timers };
}

describe('the pause after a commit', () => {
  it('lets the answered clients share the next commit, and ends with the last of them', async () => {
    const { set, commits } = await afterCommit(10, 8);
    const early = set(9);
    assert.equal(await commits(), 0);
    await Promise.all([early, set(1)]);
    assert.equal(await commits(), 1);
  });

  it('does not delay a lone client', async () => {
    const { set, commits } = await afterCommit(1, 8);
    for (let i = 0; i < 3; i++) await set(1);
    assert.equal(await commits(), 3);
  });

  for (const [commitMs, pauseMs] of [
    [8, 4],
    [60_000, COMMIT_PAUSE_MS_MAX],
  ] as const) {
    it(`lasts ${pauseMs} ms after a commit of ${commitMs} ms, if the clients send too little`, async () => {
      const { set, commits, timers } = await afterCommit(10, commitMs);
      const replies = set(2);
      await settle();
      timers.advance(pauseMs - 1);
      assert.equal(await commits(), 0);
      timers.advance(1);
      assert.deepEqual(await replies, ['OK', 'OK']);
    });
  }

  it('passes while no command waits', async () => {
    const { set, timers } = await afterCommit(10, 8);
    timers.advance(4);
    assert.deepEqual(await set(1), ['OK']);
  });

  it('does not delay a full commit', async () => {
    const { set, commits } = await afterCommit(KEYS_PER_COMMIT_MAX, 8);
    await set(2 * KEYS_PER_COMMIT_MAX);
    assert.equal(await commits(), 2);
  });
});

/** Two gateways. `before` runs once, between the reads and the commit of the first one. */
async function rivals(t: TestContext) {
  const cluster = new Cluster();
  const fixture = new RedisFixture(undefined, cluster);
  const other = new RedisFixture(undefined, cluster).client();
  await other.ask('MSET a 1 b 2');
  const { meta } = fixture.own;
  const commit = meta.commit.bind(meta);
  const seen = { before: undefined as string | undefined, entries: [] as number[] };
  t.mock.method(meta, 'commit', async (...[ops, options]: Parameters<typeof commit>) => {
    const { before } = seen;
    seen.before = undefined;
    if (before !== undefined) await other.ask(before);
    seen.entries.push(options?.preconditions?.filter(({ body }) => body?.$case === 'dentry').length ?? 0);
    return await commit(ops, options);
  });
  return { client: fixture.client(), other, seen };
}

describe('the preconditions of several keys', () => {
  it('name only the entry of the database', async (t) => {
    const { client, seen } = await rivals(t);
    await client.ask('MSET a 3 b 4 c 5');
    await client.ask('MSET c 6 d 7');
    assert.deepEqual(seen.entries, [1, 1]);
  });

  for (const [change, values] of [
    ['SET a 10', [11, 1]],
    ['DEL a', [1, 1]],
    ['SET c 20', [2, 21]],
    ['RENAME a c', [1, 2]],
    ['RENAME b a', [3, 1]],
    ['FLUSHDB', [1, 1]],
  ] as const) {
    it(`notice ${change} by another gateway`, async (t) => {
      const { client, other, seen } = await rivals(t);
      seen.before = change;
      assert.deepEqual(await client.pipeline('INCR a', 'INCR c'), values);
      assert.deepEqual(await other.ask('MGET a c'), values.map(String));
    });
  }

  it('name each key for a while, after another gateway has added one', async (t) => {
    const { client, seen } = await rivals(t);
    for (let i = 0; i < CONTENDED_BATCHES; i++) {
      seen.before = `SET other${i} 1`;
      await client.ask('MSET a 3 b 4');
    }
    await client.ask('MSET a 5 b 6');
    assert.deepEqual(seen.entries, [1, ...Array.from({ length: CONTENDED_BATCHES }, () => 3), 1]);
  });
});
