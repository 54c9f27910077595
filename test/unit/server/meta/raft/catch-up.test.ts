import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { deferred } from '../../../../../src/base/async.ts';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { listSessions } from '../../../../../src/core/namespace/read.ts';
import { RaftMessageType } from '../../../../../src/gen/ringfs/v1/raft.ts';
import { openMetaStorage } from '../../../../../src/io/rocksdb/meta-storage.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import { openSessionCommand, ReplicaCluster } from '../../../../support/raft/replica-cluster.ts';

const SHORT_LOG = { bytesMax: 1 << 20, entriesMax: 40, entriesKept: 10 };
const LARGE_DISK = { totalBytes: 2 ** 36, otherBytes: 0 };

/** A cluster whose follower `away` has stopped. Without `disk`, rows take no space. */
async function withAbsentFollower(disk?: typeof LARGE_DISK) {
  const storages = new Map<string, MemoryMetaStorage>();
  const storage = async (id: ServerId) => {
    if (!storages.has(id)) {
      storages.set(id, Object.assign(new MemoryMetaStorage(), { disk: disk && { ...disk } }));
    }
    return storages.get(id)!;
  };
  const cluster = new ReplicaCluster({ storage, logLimits: SHORT_LOG });
  await cluster.startAll();
  const leader = await cluster.elect();
  let count = 0;
  /** Proposes enough for `rounds` compactions. */
  const load = async (rounds: number, clientBytes = 0) => {
    for (let round = 0; round < rounds; round++) {
      const { firstIndex } = leader.status();
      const all = Array.from({ length: 45 }, () => leader.propose(openSessionCommand(count++, clientBytes)));
      await cluster.during(Promise.all(all), 'proposals');
      await cluster.until(() => leader.status().firstIndex > firstIndex, 'a compaction');
    }
  };
  await load(3, 200);
  await cluster.untilCaughtUp();
  await cluster.during(cluster.timers.sleep(300), 'a measurement of the disk');
  const away = cluster.followers()[0]!.id;
  await cluster.stop(away);
  const files = storages.get(leader.id)!.scratchFiles;
  /** Starts `away` with a snapshot that lasts for several compactions, and for `meanwhile`. */
  const slowSnapshot = async (meanwhile?: () => Promise<void> | void) => {
    await load(1);
    const gate = deferred<void>();
    cluster.network.snapshotEnd = gate.promise;
    await cluster.start(away);
    await cluster.until(() => cluster.network.snapshotsTo.length === 1, 'a snapshot');
    await load(3);
    await meanwhile?.();
    gate.resolve();
  };
  /** Returns the number of snapshots that it took. */
  const caughtUp = async () => {
    await cluster.untilCaughtUp();
    const sessions = await listSessions(cluster.get(away).state);
    assert.equal(sessions.length, count);
    assert.deepEqual(sessions, await listSessions(leader.state));
    await cluster.until(() => files.size === 0, 'the backlog is freed');
    await cluster.stopAll();
    return cluster.network.snapshotsTo.length;
  };
  return { cluster, leader, away, storages, files, load, slowSnapshot, caughtUp };
}

describe('a follower whose snapshot takes longer than the log lasts', () => {
  it('needs only that snapshot, and the log stays short', async () => {
    const { leader, slowSnapshot, caughtUp } = await withAbsentFollower();
    await slowSnapshot();
    assert.ok(leader.status().lastIndex - leader.status().firstIndex <= SHORT_LOG.entriesMax);
    assert.equal(await caughtUp(), 1);
  });

  it('needs no second one if messages are lost, and more entries come', async () => {
    const { cluster, away, load, slowSnapshot, caughtUp } = await withAbsentFollower();
    let seen = 0;
    cluster.network.filter = ({ type, from, to }) => {
      const isAppend = type === RaftMessageType.APPEND || type === RaftMessageType.APPEND_RESPONSE;
      return !isAppend || (from !== away && to !== away) || ++seen % 3 !== 0;
    };
    await slowSnapshot();
    await load(3);
    assert.equal(await caughtUp(), 1);
  });

  it('gets a second one if the backlog is damaged', async () => {
    const { cluster, files, slowSnapshot, caughtUp } = await withAbsentFollower();
    await slowSnapshot(() => {
      for (const { bytes } of files) bytes[bytes.length - 1]! ^= 1;
    });
    assert.equal(await caughtUp(), 2);
    assert.ok(cluster.logger.has('could not read the entries for a member that is behind'));
  });

  it('gets a second one after a purge, which leaves no backlog', async () => {
    const { cluster, leader, files, slowSnapshot, caughtUp } = await withAbsentFollower();
    await slowSnapshot(async () => {
      await cluster.during(leader.erase(leader.appliedIndex()), 'the purge');
      assert.equal(files.size, 0);
    });
    assert.equal(await caughtUp(), 2);
  });
});

describe('a follower that was away for longer than the log lasts', () => {
  it('needs no snapshot while its entries are fewer than the rows', async () => {
    const { cluster, away, load, caughtUp } = await withAbsentFollower(LARGE_DISK);
    await load(3);
    await cluster.start(away);
    assert.equal(await caughtUp(), 0);
  });

  it('gets one if it has lost its last entries', async () => {
    const { cluster, away, storages, load, caughtUp } = await withAbsentFollower(LARGE_DISK);
    const image = storages.get(away)!.image();
    await cluster.start(away);
    await load(1);
    await cluster.untilCaughtUp();
    await cluster.stop(away);
    await load(3);
    storages.set(away, image);
    await cluster.start(away);
    assert.equal(await caughtUp(), 1);
  });

  it('gets one if the disk of the leader has become short', async () => {
    const { cluster, leader, away, storages, files, load, caughtUp } = await withAbsentFollower(LARGE_DISK);
    await load(3);
    assert.ok(files.size > 0);
    storages.get(leader.id)!.disk!.otherBytes += leader.disk!.ownBytes!;
    await cluster.until(() => files.size === 0, 'the backlog is freed');
    await cluster.start(away);
    assert.equal(await caughtUp(), 1);
  });

  it('leaves no backlog at a leader that is deposed', async () => {
    const { cluster, leader, files, load } = await withAbsentFollower(LARGE_DISK);
    await load(2);
    assert.ok(files.size > 0);
    cluster.network.isolate(leader.id);
    await cluster.until(() => !leader.isLeader(), 'the end of the leadership');
    assert.equal(files.size, 0);
    await cluster.stopAll();
  });
});

describe('a scratch file', () => {
  it('has no name, and returns what was appended', async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'ringfs-scratch-'));
    t.after(() => rm(directory, { recursive: true }));
    const storage = await openMetaStorage(directory);
    const [first, second] = [await storage.openScratch(), await storage.openScratch()];
    await first.append(Buffer.from('abc'));
    await second.append(Buffer.from('other'));
    assert.equal(Buffer.from(await first.read(0, 1)).toString(), 'a');
    await first.append(Buffer.from('def'));
    assert.equal(Buffer.from(await first.read(2, 3)).toString(), 'cde');
    await assert.rejects(first.read(4, 3), { code: 'EIO' });
    assert.deepEqual(await readdir(directory), []);
    await Promise.all([first.close(), second.close()]);
  });
});
