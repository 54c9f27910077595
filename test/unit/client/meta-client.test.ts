import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERRNO } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { CLIENT_GOODBYE_WAIT_MS } from '../../../src/client/limits.ts';
import { A, B, C, close, INO, rig, unlink } from '../../support/meta/client-rig.ts';
import { error, fakeAttr, hang, type Reply } from '../../support/meta/fake-meta.ts';

describe('finding the leader', () => {
  it('follows a hint to a server that is not in its list', async () => {
    const { client, meta } = await rig({ known: [B] });
    assert.equal(client.stats().leader, A);
    assert.equal(meta.sessions.size, 1);
    await close(client);
  });

  it('keeps one stream and its session when the leader changes', async () => {
    const { client, meta, timers } = await rig();
    const session = client.stats().session;
    meta.network.kill(A);
    meta.leader = B;
    await timers.until(() => client.stats().leader === B, 500, 'new leader');
    assert.equal(client.stats().session, session);
    await timers.advance(1_000);
    assert.equal(meta.streams.size, 1);
    await close(client);
  });

  it('finds a leader within 150 ms of its election', async () => {
    const { client, meta, timers } = await rig();
    meta.network.kill(A);
    meta.leader = undefined;
    await timers.advance(1_200);
    meta.leader = C;
    const elected = timers.nowMs();
    const attr = await timers.resolve(client.getattr(INO));
    assert.equal(attr.ino, INO);
    assert.ok(timers.nowMs() - elected <= 150, `took ${timers.nowMs() - elected} ms`);
    await close(client);
  });

  it('gives up a leader that answers no pings, and does not wait for it in the search', async () => {
    const { client, meta, timers } = await rig();
    const stuck = A;
    meta.script = (_, address) => (address === stuck ? hang : undefined);
    meta.leader = B;
    const before = timers.nowMs();
    await timers.until(() => client.stats().leader === B, 5_000, 'new leader');
    assert.ok(timers.nowMs() - before < 1_600, `took ${timers.nowMs() - before} ms`);
    await close(client);
  });

  it('keeps a leader whose pings wait behind a large commit', async () => {
    const { client, meta, timers } = await rig();
    const changes = client.stats().leaderChanges;
    let slow = true;
    meta.script = (body) => (slow && (body.$case === 'ping' || body.$case === 'commit') ? hang : undefined);
    const ops = Array.from({ length: 8 }, () => unlink('x'.repeat(10_000)));
    const commit = client.commit(ops);
    await timers.advance(4_000);
    assert.equal(client.stats().leaderChanges, changes);
    slow = false;
    await timers.resolve(commit);
    assert.equal(client.stats().leader, A);
    await close(client);
  });

  it('reconnects when a ping reaches a server that no longer leads', async () => {
    const { client, meta, timers } = await rig();
    meta.leader = C;
    await timers.until(() => client.stats().leader === C, 600, 'new leader');
    await close(client);
  });

  it('gives ETIMEDOUT without a leader and EINTR after an abort, and works afterwards', async () => {
    const { client, meta, timers } = await rig({ timeoutMs: 3_000 });
    meta.leader = undefined;
    meta.network.breakStreams(A);
    const started = timers.nowMs();
    await assert.rejects(timers.resolve(client.getattr(INO)), { code: 'ETIMEDOUT' });
    assert.equal(timers.nowMs() - started, 3_000);
    const abort = new AbortController();
    const waiting = client.getattr(INO, abort.signal);
    abort.abort();
    await assert.rejects(timers.resolve(waiting), { code: 'EINTR' });
    meta.leader = B;
    assert.equal((await timers.resolve(client.getattr(INO))).ino, INO);
    await close(client);
  });

  it('stays with the first cluster that it met', async () => {
    const { client, meta, timers } = await rig();
    await timers.advance(10);
    meta.network.breakStreams(A);
    await timers.advance(200);
    const hellos = meta.seen('hello').map((h) => h.clusterId);
    assert.equal(hellos[0], '');
    assert.equal(hellos.at(-1), 'c1');
    await close(client);
  });
});

describe('reads', () => {
  it('are repeated after EAGAIN and after the loss of the leader, and pass other errors on', async () => {
    const { client, meta, timers } = await rig();
    let tries = 0;
    meta.script = (body) => (body.$case === 'getAttr' && ++tries < 3 ? error(ERRNO.EAGAIN) : undefined);
    assert.equal((await timers.resolve(client.getattr(INO))).ino, INO);
    assert.equal(tries, 3);
    await assert.rejects(timers.resolve(client.getattr(99 as Ino)), { code: 'ESTALE' });
    await close(client);
  });

  it('share one request, and use the cache under a lease', async () => {
    const { client, meta, timers } = await rig();
    const both = Promise.all([client.getattr(INO), client.getattr(INO)]);
    await timers.resolve(both);
    await timers.resolve(client.getattr(INO));
    assert.equal(meta.seen('getAttr').length, 1);
    assert.equal(client.stats().cacheHits, 1);
    await close(client);
  });

  it('do not share an answer that may be older than the request', async () => {
    const { client, meta, timers } = await rig();
    meta.leased = false;
    const first = client.getattr(INO);
    await timers.advance(1);
    meta.attrs.set(INO, fakeAttr(INO, { version: 2 }));
    const second = client.getattr(INO);
    await timers.resolve(first);
    assert.equal((await timers.resolve(second)).version, 2);
    assert.equal(meta.seen('getAttr').length, 2);
    await close(client);
  });

  it('need no request for an inode without extended attributes', async () => {
    const { client, meta, timers } = await rig();
    await timers.resolve(client.getattr(INO));
    await assert.rejects(client.getxattr(INO, Buffer.from('user.x')), { code: 'ENODATA' });
    assert.deepEqual(await client.listxattr(INO), []);
    assert.equal(meta.seen('getXattr').length, 0);
    await close(client);
  });
});

describe('the lease', () => {
  it('ends LEASE_TTL after the last answered ping was sent', async () => {
    const { client, meta, timers, changes } = await rig();
    await timers.resolve(client.getattr(INO));
    meta.leaseValid = false;
    const lastPing = timers.nowMs();
    changes.length = 0;
    await timers.until(() => changes.length > 0, 2_000, 'loss of the lease');
    assert.deepEqual(changes, [undefined]);
    assert.ok(timers.nowMs() - lastPing <= 800);
    assert.equal(client.stats().cachedAttrs, 0);
    await timers.resolve(client.getattr(INO));
    assert.equal(client.stats().cachedAttrs, 0, 'the cache is empty without a lease');
    meta.leaseValid = true;
    await timers.until(() => client.stats().leaseHeld, 1_000, 'lease');
    await timers.resolve(client.getattr(INO));
    assert.equal(client.stats().cachedAttrs, 1);
    await close(client);
  });

  it('ends on time even if its timer is late', async () => {
    const { client, timers } = await rig();
    await timers.resolve(client.getattr(INO));
    const now = timers.nowMs.bind(timers);
    timers.nowMs = () => now() + 5_000; // the process was paused
    assert.equal(client.stats().leaseHeld, false);
    assert.equal(client.stats().cachedAttrs, 0);
    timers.nowMs = now;
    await close(client);
  });

  it('ends with the connection', async () => {
    const { client, meta, timers, changes } = await rig();
    await timers.resolve(client.getattr(INO));
    changes.length = 0;
    meta.network.breakStreams(A);
    assert.deepEqual(changes, [undefined]);
    assert.equal(client.stats().cachedAttrs, 0);
    await timers.resolve(client.getattr(INO));
    await close(client);
  });
});

describe('recalls', () => {
  const recall = (ino: number, recallId = 5): Reply => ({
    $case: 'recall',
    value: { recallId, inodes: [{ ino, version: 9, dataChanged: true, removed: false }] },
  });

  it('drop the inode and inform listeners before the acknowledgement', async () => {
    const { client, meta, timers, changes } = await rig();
    await timers.resolve(client.getattr(INO));
    changes.length = 0;
    let ackedBeforeTold: number | undefined;
    client.onChange(() => {
      ackedBeforeTold = meta.seen('recallAck').length;
      assert.equal(client.stats().cachedAttrs, 0);
    });
    meta.push(recall(INO));
    await timers.until(() => meta.seen('recallAck').length === 1, 100, 'acknowledgement');
    assert.equal(ackedBeforeTold, 0);
    assert.equal(meta.seen('recallAck')[0]?.recallId, 5);
    assert.deepEqual(changes, [[{ ino: INO, version: 9, dataChanged: true, removed: false }]]);
    await close(client);
  });

  it('are acknowledged even when a listener fails', async () => {
    const { client, meta, timers, logger } = await rig();
    client.onChange(() => {
      throw new Error('listener');
    });
    meta.push(recall(INO));
    await timers.until(() => meta.seen('recallAck').length === 1, 100, 'acknowledgement');
    assert.ok(logger.lines.some((l) => l.level === 'error'));
    await close(client);
  });

  it('keep earlier replies out of the cache', async () => {
    const { client, meta, timers } = await rig();
    let answer: ((reply: Reply) => void) | undefined;
    meta.script = (body) =>
      body.$case === 'getAttr' ? new Promise<Reply>((resolve) => (answer = resolve)) : undefined;
    const read = client.getattr(INO);
    await timers.until(() => answer !== undefined, 100, 'request');
    meta.push(recall(INO));
    await timers.until(() => meta.seen('recallAck').length === 1, 100, 'acknowledgement');
    answer?.({ $case: 'getAttr', value: { attr: fakeAttr(INO), leased: true } });
    assert.equal((await timers.resolve(read)).version, 1);
    assert.equal(client.stats().cachedAttrs, 0);
    await close(client);
  });

  it('do not affect replies about other inodes', async () => {
    const { client, meta, timers } = await rig();
    const read = client.getattr(INO);
    meta.push(recall(8));
    await timers.resolve(read);
    assert.equal(client.stats().cachedAttrs, 1);
    await close(client);
  });

  it('use the probe for queries about open inodes', async () => {
    const { client, meta, timers } = await rig();
    client.setOpenInodesProbe(async (inos) => inos.filter((i) => i === 8));
    meta.push({ $case: 'openInodesQuery', value: { queryId: 3, inos: [7, 8, 9] } });
    await timers.until(() => meta.seen('openInodesReply').length === 1, 100, 'answer');
    assert.deepEqual(meta.seen('openInodesReply')[0], { queryId: 3, open: [8] });
    await close(client);
  });
});

describe('closing and time', () => {
  it('waits for commits in flight, then refuses new ones', async () => {
    const { client, meta, timers } = await rig();
    const commit = client.commit([unlink('a')]);
    const closed = client.close();
    await timers.resolve(closed);
    await commit;
    assert.equal(meta.applied.length, 1);
    await assert.rejects(client.getattr(INO), { code: 'EIO' });
    assert.equal(meta.streams.size, 0);
    assert.equal(timers.waiting, 0);
  });

  it('does not wait forever', async () => {
    const { client, meta, timers } = await rig();
    meta.script = (body) => (body.$case === 'commit' ? hang : undefined);
    const commit = client.commit([unlink('a')]);
    commit.catch(() => undefined);
    await timers.advance(10);
    await timers.resolve(client.close());
    await assert.rejects(commit, { code: 'EIO' });
  });

  it("estimates the cluster's time, and follows a correction", async () => {
    const { client, meta, timers } = await rig();
    const ahead = { sec: 1_800_000_000, nsec: 0 };
    meta.script = (body) =>
      body.$case === 'ping' ? { $case: 'ping', value: { time: ahead, leaseValid: true } } : undefined;
    await timers.advance(5_000);
    const first = client.now();
    assert.ok(Math.abs(first.sec - ahead.sec) <= 5);
    meta.script = undefined;
    await timers.advance(10_000);
    assert.ok(Math.abs(client.now().sec - timers.wallTime().sec) <= 1);
    await close(client);
  });
});

describe('closing', () => {
  it('waits only briefly for the answer to its goodbye', async () => {
    const { client, meta, timers } = await rig();
    meta.script = (request) => (request.$case === 'goodbye' ? hang : undefined);
    const startMs = timers.nowMs();
    await close(client);
    const tookMs = timers.nowMs() - startMs;
    assert.ok(tookMs >= CLIENT_GOODBYE_WAIT_MS && tookMs < 2 * CLIENT_GOODBYE_WAIT_MS, `${tookMs} ms`);
    assert.equal(meta.seen('goodbye').length, 1);
  });

  it('uses no cached data after its goodbye', async () => {
    const { client, meta, timers } = await rig();
    await timers.resolve(client.getattr(INO));
    meta.script = (request) => (request.$case === 'goodbye' ? hang : undefined);
    const closed = client.close();
    await timers.advance(500); // pings are answered meanwhile
    assert.equal(client.stats().leaseHeld, false);
    await assert.rejects(client.getattr(INO), { code: 'EIO' });
    await timers.resolve(closed);
  });
});
