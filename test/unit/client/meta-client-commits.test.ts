import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERRNO } from '../../../src/base/errno.ts';
import { SESSION_WINDOW_MAX } from '../../../src/base/limits.ts';
import { BlocksMissing, PreconditionFailed } from '../../../src/ports/meta-service.ts';
import { A, B, C, close, INO, rig, unlink } from '../../support/meta/client-rig.ts';
import {
  decodeCommit,
  error,
  type FakeMeta,
  fakeAttr,
  hang,
  type Reply,
} from '../../support/meta/fake-meta.ts';

/** A server that refuses each commit with operations, before it looks for an earlier copy. */
const refusing =
  (code: keyof typeof ERRNO): FakeMeta['script'] =>
  (body) =>
    body.$case === 'commit' && decodeCommit(body.value.command).ops.length > 0
      ? error(ERRNO[code])
      : undefined;

describe('commits', () => {
  it('are numbered in order and report which answers have arrived', async () => {
    const { client, meta, timers } = await rig();
    await timers.resolve(client.commit([unlink('a')]));
    await timers.resolve(Promise.all([client.commit([unlink('b')]), client.commit([unlink('c')])]));
    await timers.resolve(client.commit([unlink('d')]));
    assert.deepEqual(
      meta.applied.map((c) => [c.sequence, c.ackedBelow]),
      [
        [1, 1],
        [2, 2],
        [3, 2],
        [4, 4],
      ],
    );
    assert.equal(meta.applied[0]?.time?.sec, timers.wallTime().sec);
    await close(client);
  });

  it('take effect once when the leader dies before answering', async () => {
    const { client, meta, timers } = await rig();
    meta.network.onDeliver = (m) => !(m.kind === 'reply' && m.body.$case === 'commit' && m.from === A);
    const commit = client.commit([unlink('a')]);
    await timers.until(() => meta.applied.length === 1, 100, 'applied');
    meta.network.kill(A);
    meta.leader = B;
    await timers.resolve(commit);
    assert.equal(meta.applied.length, 1);
    assert.deepEqual(
      meta.commits().map((c) => c.sequence),
      [1, 1],
    );
    assert.equal(client.stats().commitResends, 1);
    await close(client);
  });

  it('are sent again in order on the next connection', async () => {
    const { client, meta, timers } = await rig();
    meta.script = (body, address) => (body.$case === 'commit' && address === A ? hang : undefined);
    const all = Promise.all(['a', 'b', 'c', 'd'].map((n) => client.commit([unlink(n)])));
    await timers.until(() => meta.commits().length === 4, 100, 'sent');
    meta.network.kill(A);
    meta.leader = C;
    await timers.resolve(all);
    assert.deepEqual(
      meta.applied.map((c) => c.sequence),
      [1, 2, 3, 4],
    );
    await close(client);
  });

  it('stay within the session window', async () => {
    const { client, meta, timers } = await rig();
    const first: ((reply: Reply) => void)[] = [];
    meta.script = (body) => {
      if (body.$case !== 'commit' || meta.commits().at(-1)?.sequence !== 1) return undefined;
      return new Promise<Reply>((resolve) => first.push(resolve));
    };
    const all = Promise.all(
      Array.from({ length: SESSION_WINDOW_MAX + 10 }, (_, i) => client.commit([unlink(`${i}`)])),
    );
    await timers.advance(100);
    assert.equal(Math.max(...meta.commits().map(({ sequence }) => sequence)), SESSION_WINDOW_MAX);
    for (const answer of first) answer({ $case: 'commit', value: meta.apply(meta.commits()[0]!) });
    await timers.resolve(all);
    assert.ok(meta.commits().every((c) => c.sequence < c.ackedBelow + SESSION_WINDOW_MAX));
    assert.equal(meta.applied.length, SESSION_WINDOW_MAX + 10);
    await close(client);
  });

  it('keep their sequence number in retries after EAGAIN', async () => {
    const { client, meta, timers } = await rig();
    let tries = 0;
    meta.script = (body) => (body.$case === 'commit' && ++tries < 4 ? error(ERRNO.EAGAIN) : undefined);
    await timers.resolve(client.commit([unlink('a')]));
    assert.deepEqual(
      meta.commits().map((c) => c.sequence),
      [1, 1, 1, 1],
    );
    await close(client);
  });

  it('report refusals and failed preconditions', async () => {
    const { client, meta, timers } = await rig();
    const current = [{ body: { $case: 'inode' as const, value: { ino: 7, version: 3 } } }];
    meta.result = (commit) => ({
      $case: 'rejected',
      value: { errno: commit.sequence === 1 ? ERRNO.ENOTEMPTY : 0, opIndex: 0, detail: '', current },
    });
    await assert.rejects(timers.resolve(client.commit([unlink('a')])), { code: 'ENOTEMPTY' });
    await assert.rejects(timers.resolve(client.commit([unlink('a')])), (e: unknown) => {
      assert.ok(e instanceof PreconditionFailed);
      assert.deepEqual(e.current, current);
      return true;
    });
    await close(client);
  });

  it('say that blocks which were uploaded too early have to be uploaded again', async () => {
    const { client, meta, timers } = await rig();
    meta.result = () => ({ $case: 'missingBlocks', value: { blockIds: [new Uint8Array(32)] } });
    await assert.rejects(
      timers.resolve(client.commit([unlink('a')], { uploadedAt: 17 })),
      (error) => error instanceof BlocksMissing && error.code === 'EAGAIN',
    );
    assert.equal(meta.commits().at(-1)?.uploadedAt, 17);
    await close(client);
  });

  it('are not sent if aborted earlier, and are completed if aborted later', async () => {
    const { client, meta, timers, changes } = await rig();
    const touched = [
      { attr: fakeAttr(INO, { version: 200 }), previousVersion: 1, previousDataVersion: 1, removed: false },
    ];
    meta.result = () => ({ $case: 'ok', value: { results: [], touched } });
    meta.leader = undefined;
    meta.network.breakStreams(A);
    const unsent = new AbortController();
    const first = client.commit([unlink('never')], { signal: unsent.signal });
    unsent.abort();
    await assert.rejects(timers.resolve(first), { code: 'EINTR' });
    meta.leader = A;
    await timers.until(() => client.stats().leaseHeld, 2_000, 'lease');
    assert.equal(meta.commits().length, 0);

    meta.network.onDeliver = (m) => !(m.kind === 'reply' && m.body.$case === 'commit');
    const sent = new AbortController();
    const second = client.commit([unlink('sent')], { signal: sent.signal });
    await timers.until(() => meta.applied.length === 1, 100, 'applied');
    changes.length = 0;
    sent.abort();
    await assert.rejects(timers.resolve(second), { code: 'EINTR' });
    await timers.advance(10);
    assert.equal(client.stats().commitsPending, 1);
    meta.network.onDeliver = undefined;
    await timers.until(() => client.stats().commitsPending === 0, 10_000, 'answer');
    assert.deepEqual(changes, [[{ ino: INO, version: 200, dataChanged: false, removed: false }]]);
    await timers.resolve(client.commit([unlink('next')]));
    assert.deepEqual(
      meta.applied.map((c) => [c.sequence, c.ackedBelow]),
      [
        [1, 1],
        [2, 2],
      ],
    );
    await close(client);
  });

  for (const code of ['EIO', 'ENOSPC', 'EACCES'] as const) {
    it(`do not fail with the ${code} of a retry if the first send has taken effect`, async () => {
      const { client, meta, timers } = await rig();
      meta.network.onDeliver = (m) => !(m.kind === 'reply' && m.body.$case === 'commit');
      const retried = client.commit([unlink('a')]);
      await timers.until(() => meta.applied.length === 1, 100, 'applied');
      await timers.advance(10);
      meta.network.onDeliver = undefined;
      meta.script = refusing(code);
      assert.equal((await timers.resolve(retried)).results.length, 1);
      assert.equal(meta.applied.length, 1);
      await close(client);
    });

    it(`fail with the ${code} of a retry once the first send cannot take effect any more`, async () => {
      const { client, meta, timers } = await rig();
      meta.script = (body) => (body.$case === 'commit' ? hang : undefined);
      const retried = client.commit([unlink('a')]);
      await timers.advance(10);
      meta.script = refusing(code);
      await assert.rejects(timers.resolve(retried), { code });
      assert.deepEqual(
        meta.applied.map(({ sequence, ops }) => [sequence, ops.length]),
        [[1, 0]],
      );
      await close(client);
    });
  }

  it('add nothing to the cache from the answer to a retry', async () => {
    const { client, meta, timers } = await rig();
    const touched = [
      { attr: fakeAttr(INO, { version: 200 }), previousVersion: 1, previousDataVersion: 1, removed: false },
    ];
    meta.result = () => ({ $case: 'ok', value: { results: [], touched } });
    meta.network.onDeliver = (m) => !(m.kind === 'reply' && m.body.$case === 'commit');
    const retried = client.commit([unlink('a')]);
    await timers.advance(10);
    assert.equal(meta.applied.length, 1);
    meta.network.onDeliver = undefined;
    await timers.resolve(retried);
    assert.equal(client.stats().commitResends, 1);
    assert.equal(client.stats().leaderChanges, 1);
    assert.equal(
      client.stats().cachedAttrs,
      0,
      'another client may have changed the inode since the commit was applied',
    );
    await timers.resolve(client.commit([unlink('b')]));
    assert.equal(client.stats().cachedAttrs, 1);
    await close(client);
  });

  it('fail with EIO if the session is lost while their outcome is unknown; later ones use a new session', async () => {
    const { client, meta, timers, logger } = await rig();
    const before = client.stats().session;
    meta.network.onDeliver = (m) => !(m.kind === 'reply' && m.body.$case === 'commit');
    const lost = client.commit([unlink('a')]);
    await timers.advance(10);
    assert.equal(meta.applied.length, 1);
    meta.sessions.delete(before);
    meta.network.onDeliver = undefined;
    meta.network.breakStreams(A);
    const later = client.commit([unlink('b')]);
    await assert.rejects(timers.resolve(lost), { code: 'EIO' });
    await timers.resolve(later);
    assert.notEqual(client.stats().session, before);
    assert.equal(client.stats().unknownOutcomes, 1);
    assert.deepEqual(
      meta.applied.map((c) => c.session === before),
      [true, false],
    );
    assert.ok(logger.lines.some((l) => l.level === 'error' && l.message.startsWith('session lost')));
    await close(client);
  });

  it('are repeated in a new session if the answer proves that they had no effect', async () => {
    const { client, meta, timers } = await rig();
    const before = client.stats().session;
    meta.sessions.delete(before);
    await timers.resolve(Promise.all([client.commit([unlink('a')]), client.commit([unlink('b')])]));
    assert.notEqual(client.stats().session, before);
    assert.deepEqual(
      meta.applied.map((c) => [c.session, c.sequence]),
      [
        [client.stats().session, 1],
        [client.stats().session, 2],
      ],
    );
    assert.equal(client.stats().unknownOutcomes, 0);
    await close(client);
  });

  it('time out while their outcome is unknown, and are completed later', async () => {
    const { client, meta, timers } = await rig({ timeoutMs: 2_000 });
    meta.leader = undefined;
    meta.network.onDeliver = (m) => !(m.kind === 'reply' && m.body.$case === 'commit');
    meta.leader = A;
    const commit = client.commit([unlink('a')]);
    await timers.until(() => meta.applied.length === 1, 100, 'applied');
    await assert.rejects(timers.resolve(commit), { code: 'ETIMEDOUT' });
    meta.network.onDeliver = undefined;
    await timers.until(() => client.stats().commitsPending === 0, 10_000, 'answer');
    assert.equal(meta.applied.length, 1);
    await close(client);
  });
});

describe('abandoned commits', () => {
  const appliedNames = (meta: FakeMeta): string[] =>
    meta.applied.map(({ ops: [op] }) => {
      assert.ok(op?.body?.$case === 'unlink');
      return Buffer.from(op.body.value.name).toString();
    });

  it('do not take effect later if no server has accepted them', async () => {
    const { client, meta, timers } = await rig({ timeoutMs: 2_000 });
    meta.script = (body) => (body.$case === 'commit' ? error(ERRNO.EAGAIN) : undefined);
    await assert.rejects(timers.resolve(client.commit([unlink('a')])), { code: 'ETIMEDOUT' });
    assert.equal(client.stats().commitsPending, 0);
    meta.script = undefined;
    await timers.resolve(client.commit([unlink('b')]));
    await timers.advance(10_000);
    assert.deepEqual(appliedNames(meta), ['b']);
    await close(client);
  });

  it('are dropped when the refusal arrives after the caller has gone', async () => {
    const { client, meta, timers } = await rig();
    let answer: ((reply: Reply) => void) | undefined;
    meta.script = (body) =>
      body.$case === 'commit' && answer === undefined
        ? new Promise<Reply>((resolve) => (answer = resolve))
        : undefined;
    const abort = new AbortController();
    const commit = client.commit([unlink('a')], { signal: abort.signal });
    await timers.until(() => answer !== undefined, 100, 'request');
    abort.abort();
    await assert.rejects(timers.resolve(commit), { code: 'EINTR' });
    assert.equal(client.stats().commitsPending, 1);
    answer?.(error(ERRNO.EAGAIN));
    await timers.until(() => client.stats().commitsPending === 0, 100, 'no commit is pending');
    await timers.advance(10_000);
    assert.deepEqual(appliedNames(meta), []);
    await close(client);
  });

  it('take effect, if at all, before all later commits', async () => {
    const { client, meta, timers } = await rig({ timeoutMs: 2_000 });
    let refuse = true;
    meta.script = (body, address) => {
      if (body.$case !== 'commit') return undefined;
      if (address === A) return hang; // this server may have the commit in its log
      return refuse && meta.commits().at(-1)?.sequence === 1 ? error(ERRNO.EAGAIN) : undefined;
    };
    const first = client.commit([unlink('first')]);
    await timers.until(() => meta.commits().length === 1, 100, 'sent');
    meta.network.kill(A);
    meta.leader = B;
    await assert.rejects(timers.resolve(first), { code: 'ETIMEDOUT' });
    const second = client.commit([unlink('second')]);
    await timers.advance(1_000);
    assert.deepEqual(appliedNames(meta), []);
    meta.apply(meta.commits()[0]!);
    refuse = false;
    await timers.resolve(second);
    assert.deepEqual(appliedNames(meta), ['first', 'second']);
    await close(client);
  });
});
