import { strict as assert } from 'node:assert';
import { describe, it } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { listSessions } from '../../../../../src/core/namespace/read.ts';
import { EntryType, type RaftEntry } from '../../../../../src/gen/ringfs/v1/raft.ts';
import type { MetaStorage } from '../../../../../src/ports/meta-storage.ts';
import { DataDirectoryError, StoreDamagedError } from '../../../../../src/server/meta/raft/errors.ts';
import type { Failpoint } from '../../../../../src/server/meta/raft/failpoint.ts';
import {
  encodeEntry,
  entryKey,
  HARD_STATE_KEY,
  seal,
} from '../../../../../src/server/meta/raft/log-codec.ts';
import type { RaftReplica } from '../../../../../src/server/meta/raft/raft-replica.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import { openSessionCommand, ReplicaCluster } from '../../../../support/raft/replica-cluster.ts';

const S1 = 's1' as ServerId;
const FEW_ENTRIES = { bytesMax: 1 << 20, entriesMax: 100, entriesKept: 20 };

class Storages {
  readonly #all = new Map<string, MemoryMetaStorage>();

  get(id: string): MemoryMetaStorage {
    const storage = this.#all.get(id) ?? new MemoryMetaStorage();
    this.#all.set(id, storage);
    return storage;
  }

  readonly open = async (id: ServerId): Promise<MetaStorage> => this.get(id);
}

async function proposeMany(cluster: ReplicaCluster, from: number, count: number): Promise<void> {
  const leader = await cluster.elect();
  const all = Array.from({ length: count }, (_, i) => leader.propose(openSessionCommand(from + i)));
  await cluster.during(Promise.all(all), 'proposals');
}

async function countSessions(replica: RaftReplica): Promise<number> {
  return (await listSessions(replica.state)).length;
}

/** The stopped server of a cluster of one, with some sessions. */
async function stoppedServer(sessions: number): Promise<MemoryMetaStorage> {
  const storages = new Storages();
  const cluster = new ReplicaCluster({ ids: ['s1'], storage: storages.open });
  await cluster.startAll();
  await proposeMany(cluster, 0, sessions);
  await cluster.stopAll();
  return storages.get('s1');
}

function startFrom(storage: MetaStorage): Promise<RaftReplica> {
  return new ReplicaCluster({ ids: ['s1'], storage: async () => storage }).start(S1);
}

const refusedFor =
  (what: RegExp) =>
  (error: unknown): boolean =>
    error instanceof StoreDamagedError && what.test(error.message);

/** The same after a power loss, which takes the rows back to the start. */
async function serverWithoutRows(sessions: number): Promise<MemoryMetaStorage> {
  const storage = await stoppedServer(sessions);
  storage.losePower();
  return storage;
}

const DAMAGES = {
  'entry 5: checksum mismatch': async (storage) => {
    const value = (await storage.logRows.get(entryKey(5)))!.slice();
    value[value.length - 1]! ^= 1;
    storage.logRows.writeSync([{ type: 'put', key: entryKey(5), value }]);
  },
  'entry 6: checksum mismatch': async (storage) => {
    const value = (await storage.logRows.get(entryKey(5)))!;
    storage.logRows.writeSync([{ type: 'put', key: entryKey(6), value }]);
  },
  'entries 4 to 5 are missing': async (storage) => {
    storage.logRows.writeSync([4, 5].map((i) => ({ type: 'del', key: entryKey(i) })));
  },
} satisfies Record<string, (storage: MemoryMetaStorage) => Promise<void>>;

describe('a replica that has voted before', () => {
  it('does not start as a new one when its log is gone', async () => {
    const cluster = new ReplicaCluster({
      ids: ['s1'],
      storage: async () => new MemoryMetaStorage(),
      restarts: true,
    });
    await assert.rejects(cluster.start(S1), refusedFor(/its log is empty/));
    const storage = await stoppedServer(3);
    const again = new ReplicaCluster({ ids: ['s1'], storage: async () => storage, restarts: true });
    assert.equal(await countSessions(await again.start(S1)), 3);
    await again.stopAll();
  });
});

describe('the hook before a replica takes part', () => {
  it('runs when the log is readable, and before any vote or message', async () => {
    const storages = new Storages();
    const seen: string[] = [];
    const cluster: ReplicaCluster = new ReplicaCluster({
      ids: ['s1'],
      storage: storages.open,
      beforeTakingPart: () => {
        const keys = storages
          .get('s1')
          .logRows.dumpSync()
          .map(([key]) => String.fromCharCode(key[0] ?? 0));
        seen.push(keys.join());
      },
    });
    await cluster.startAll();
    assert.deepEqual(seen, ['i,s']);
    await cluster.elect();
    await cluster.stopAll();
  });

  it('can end the start with an error, and the next start works', async () => {
    const storages = new Storages();
    let full = true;
    const cluster = new ReplicaCluster({
      ids: ['s1'],
      storage: storages.open,
      beforeTakingPart: () => {
        if (full) throw new Error('no space');
      },
    });
    await assert.rejects(cluster.start(S1), /no space/);
    full = false;
    await cluster.start(S1);
    await cluster.elect();
    await cluster.stopAll();
  });
});

describe('recovery drops entries that the rows contain', () => {
  for (const [what, damage] of Object.entries(DAMAGES)) {
    it(`after damage: ${what}`, async () => {
      const storage = await stoppedServer(10);
      await damage(storage);
      await (await startFrom(storage)).stop();
      storage.losePower();
      const replica = await startFrom(storage);
      assert.equal(await countSessions(replica), 10);
      assert.equal(replica.status().firstIndex, 13);
      await replica.stop();
    });
  }

  it('but not if the hard state is damaged too', async () => {
    const storage = await stoppedServer(10);
    storage.logRows.writeSync([{ type: 'put', key: HARD_STATE_KEY, value: new Uint8Array(9) }]);
    await assert.rejects(startFrom(storage), refusedFor(/hard state: checksum mismatch/));
  });
});

describe('recovery refuses', () => {
  for (const [what, damage] of Object.entries(DAMAGES)) {
    it(`damage of entries that the rows lack: ${what}`, async () => {
      const storage = await serverWithoutRows(10);
      await damage(storage);
      await assert.rejects(startFrom(storage), refusedFor(new RegExp(what)));
    });
  }

  it('missing entries at the end that were already applied', async () => {
    const storage = await stoppedServer(10);
    storage.logRows.writeSync([{ type: 'del', key: entryKey(12) }]);
    await assert.rejects(startFrom(storage), refusedFor(/has applied entry 12, which the log does not have/));
  });

  it('another entry in place of the applied one', async () => {
    const storage = await stoppedServer(10);
    const entry: RaftEntry = { index: 12, term: 99, type: EntryType.NORMAL, data: new Uint8Array(1) };
    const key = entryKey(12);
    storage.logRows.writeSync([{ type: 'put', key, value: seal(key, encodeEntry(entry)) }]);
    await assert.rejects(startFrom(storage), refusedFor(/has applied entry 12/));
  });

  it('a log without entries that its hard state lists as committed', async () => {
    const storage = await stoppedServer(10);
    storage.losePower();
    storage.logRows.writeSync([11, 12].map((i) => ({ type: 'del', key: entryKey(i) })));
    await assert.rejects(startFrom(storage), refusedFor(/was committed and the log ends at 10/));
  });

  it('a log without the state before it', async () => {
    const storages = new Storages();
    const cluster = new ReplicaCluster({ ids: ['s1'], storage: storages.open, logLimits: FEW_ENTRIES });
    await cluster.startAll();
    for (let i = 0; i < 5; i++) await proposeMany(cluster, i * 50, 50);
    const replica = cluster.get(S1);
    await cluster.until(() => replica.status().firstIndex > 1, 'compaction');
    await cluster.stopAll();
    const storage = storages.get('s1');
    const lost: MetaStorage = {
      location: storage.location,
      openLog: () => storage.openLog(),
      openState: (name) => storage.openState(name),
      openScratch: () => storage.openScratch(),
      use: () => storage.use(),
      reclaim: () => storage.reclaim(),
      states: async () => [],
      current: async () => undefined,
      switchTo: (name) => storage.switchTo(name),
      removeState: (name) => storage.removeState(name),
    };
    await assert.rejects(startFrom(lost), refusedFor(/CURRENT is missing/));
  });

  it('to start, but leaves an intact directory usable', async () => {
    const storage = await serverWithoutRows(10);
    const good = (await storage.logRows.get(entryKey(5)))!;
    storage.logRows.writeSync([{ type: 'del', key: entryKey(5) }]);
    await assert.rejects(startFrom(storage), DataDirectoryError);
    storage.logRows.writeSync([{ type: 'put', key: entryKey(5), value: good }]);
    const replica = await startFrom(storage);
    assert.equal(replica.status().lastIndex, 12);
    await replica.stop();
  });
});

describe('a full disk', () => {
  it('makes the leader step down; it recovers when there is space', async () => {
    const storages = new Storages();
    const cluster = new ReplicaCluster({ storage: storages.open });
    await cluster.startAll();
    await proposeMany(cluster, 0, 10);
    const old = await cluster.elect();
    storages.get(old.id).fillDisk();
    const lost = old.propose(openSessionCommand(50));
    lost.catch(() => undefined);
    await cluster.until(() => !old.isLeader(), 'the old leader steps down');
    assert.equal(old.health().status, 'degraded');
    assert.match(old.health().detail, /^no space left for the metadata: free space on its disk/);
    assert.equal(old.leader(), undefined);
    assert.ok(cluster.logger.lines.some((l) => l.level === 'fatal'));
    await cluster.until(() => cluster.leader() !== undefined, 'another leader');
    await proposeMany(cluster, 100, 10);
    storages.get(old.id).writeFailure = undefined;
    await cluster.untilCaughtUp();
    assert.equal(old.health().status, 'ok');
    const counts = await Promise.all([...cluster.replicas.values()].map(countSessions));
    assert.ok(counts[0]! >= 20 && counts.every((c) => c === counts[0]));
    await cluster.stopAll();
  });

  it('delays a proposal in a cluster of one until it is stored', async () => {
    const storages = new Storages();
    const cluster = new ReplicaCluster({ ids: ['s1'], storage: storages.open });
    await cluster.startAll();
    await proposeMany(cluster, 0, 1);
    const replica = cluster.get(S1);
    storages.get('s1').fillDisk();
    const lost = replica.propose(openSessionCommand(50));
    await assert.rejects(cluster.during(lost, 'refusal'));
    for (let i = 0; i < 5; i++) {
      cluster.timers.advance(1000);
      await cluster.settle();
      assert.equal(await countSessions(replica), 1, 'no unstored entry is applied');
    }
    storages.get('s1').writeFailure = undefined;
    await proposeMany(cluster, 100, 1);
    assert.equal(await countSessions(replica), 3);
    await cluster.stopAll();
  });

  it('does not prevent the replica from stopping', async () => {
    const storages = new Storages();
    const cluster = new ReplicaCluster({ ids: ['s1'], storage: storages.open });
    await cluster.startAll();
    const replica = await cluster.elect();
    storages.get('s1').fillDisk();
    const lost = replica.propose(openSessionCommand(1));
    await assert.rejects(cluster.during(lost, 'refusal'));
    assert.deepEqual(cluster.failures, [], 'the replica recovers by itself');
    await cluster.stopAll();
  });

  it('is distinguished from a broken disk, which needs a restart', async () => {
    const storages = new Storages();
    const cluster = new ReplicaCluster({ ids: ['s1'], storage: storages.open });
    await cluster.startAll();
    const replica = await cluster.elect();
    storages.get('s1').writeFailure = new Error('input/output error');
    const lost = replica.propose(openSessionCommand(1));
    await assert.rejects(cluster.during(lost, 'refusal'));
    storages.get('s1').writeFailure = undefined;
    cluster.timers.advance(10_000);
    await cluster.settle();
    assert.equal(replica.health().status, 'degraded');
    assert.match(replica.health().detail, /stopped by an error: input\/output error/);
    assert.deepEqual(cluster.failures, [{ id: 's1', reason: replica.health().detail }]);
    assert.equal(replica.isLeader(), false);
    await cluster.stopAll();
    await cluster.startAll();
    await proposeMany(cluster, 10, 1);
    await cluster.stopAll();
  });
});

describe('installing a snapshot', () => {
  /** A follower that needs a snapshot. `armed` is its failpoint. */
  async function lagging(storages: Storages, armed: { point: string | undefined }): Promise<ReplicaCluster> {
    const failpoint =
      (id: ServerId): Failpoint =>
      (name) => {
        if (id === 's3' && name === armed.point) throw new Error(`crash at ${name}`);
      };
    const cluster = new ReplicaCluster({ storage: storages.open, logLimits: FEW_ENTRIES, failpoint });
    await cluster.startAll();
    await cluster.elect();
    await cluster.untilCaughtUp();
    await cluster.stop('s3' as ServerId);
    for (let i = 0; i < 5; i++) await proposeMany(cluster, i * 50, 50);
    const leader = await cluster.elect();
    await cluster.until(() => leader.status().firstIndex > 50, 'compaction');
    return cluster;
  }

  for (const point of ['snapshot-install', 'snapshot-switched']) {
    it(`can be interrupted at ${point} and completed after a restart`, async () => {
      const storages = new Storages();
      const armed: { point: string | undefined } = { point };
      const cluster = await lagging(storages, armed);
      const s3 = 's3' as ServerId;
      const broken = await cluster.start(s3);
      await cluster.until(() => broken.health().status === 'degraded', 'the crash');
      storages.get('s3').losePower();
      cluster.abandon(s3);
      armed.point = undefined;
      const replica = await cluster.start(s3);
      await cluster.untilCaughtUp();
      assert.equal(await countSessions(replica), 250);
      const finished = cluster.logger.lines.some(
        (l) => l.message === 'finishing the installation of a snapshot',
      );
      assert.equal(finished, point === 'snapshot-switched');
      assert.equal((await storages.get('s3').states()).length, 1, 'the incomplete state is deleted');
      await proposeMany(cluster, 1000, 10);
      await cluster.untilCaughtUp();
      await cluster.stop(s3);
      assert.equal(await countSessions(await cluster.start(s3)), 260);
      await cluster.stopAll();
    });
  }

  it('is retried when the stream breaks', async () => {
    const storages = new Storages();
    const cluster = await lagging(storages, { point: undefined });
    const s3 = 's3' as ServerId;
    const replica = await cluster.start(s3);
    await cluster.until(() => cluster.network.snapshotsTo.length > 0, 'a snapshot is in transit');
    cluster.network.isolate(s3);
    for (let i = 0; i < 10; i++) {
      cluster.timers.advance(100);
      await cluster.settle();
    }
    cluster.network.heal();
    await cluster.untilCaughtUp();
    assert.equal(await countSessions(replica), 250);
    await cluster.stopAll();
  });
});
