import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { followed } from '../../../../../src/core/namespace/identity.ts';
import { LEVEL_MIN } from '../../../../../src/core/namespace/level.ts';
import { readCluster } from '../../../../../src/core/namespace/read.ts';
import type { KnownCluster } from '../../../../../src/gen/ringfs/v1/namespace.ts';
import { BlockNodeGate } from '../../../../../src/server/meta/leader/block-nodes/block-node-gate.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import { openSessionCommand, ReplicaCluster } from '../../../../support/raft/replica-cluster.ts';

const NO_NODES = { has: async () => false, states: async () => [], twinOf: async () => undefined };

describe('the only metadata server, set back to an image', () => {
  it('refuses a block node also after its log has passed the index that the node knows', async () => {
    let storage = new MemoryMetaStorage();
    const cluster = new ReplicaCluster({ ids: ['s1'], storage: async () => storage });
    const id = 's1' as ServerId;
    /** Starts with `disk`, opens these sessions, and takes a report. */
    const run = async (disk: MemoryMetaStorage, sessions: readonly number[], known?: KnownCluster) => {
      storage = disk;
      await cluster.start(id);
      const replica = await cluster.elect();
      for (const n of sessions) await cluster.during(replica.propose(openSessionCommand(n)), 'a session');
      const { timers, logger } = cluster;
      const gate = new BlockNodeGate({ replica, timers, logger, registry: NO_NODES });
      const row = (await readCluster(replica.state))!;
      return await gate
        .admit('b1', { node: undefined, levelMax: LEVEL_MIN, known }, row)
        .finally(() => cluster.stop(id));
    };
    const right = storage;
    await run(right, [1]);
    // Both histories go on from here with the same term.
    const image = right.image();
    const known = followed(undefined, await run(right, [2, 3]));
    await assert.rejects(run(image, [4, 5, 6], known), /set back/);
    await assert.rejects(run(image, [], known), /set back/, 'and after a restart');
    assert.ok((await run(right, [7], known)).index > known.index);
  });

  it('keeps refusing it after the entries were compacted', async (t) => {
    const cluster = new ReplicaCluster({ ids: ['s1'], storage: async () => new MemoryMetaStorage() });
    await cluster.startAll();
    const replica = await cluster.elect();
    const { timers, logger } = cluster;
    const gate = new BlockNodeGate({ replica, timers, logger, registry: NO_NODES });
    const row = (await readCluster(replica.state))!;
    const own = followed(undefined, await gate.admit('b1', { node: undefined, levelMax: LEVEL_MIN }, row));
    const other = { node: undefined, levelMax: LEVEL_MIN, known: { ...own, logSum: own.logSum! ^ 1 } };
    await assert.rejects(gate.admit('b1', other, row), /set back/);
    t.mock.method(replica, 'logSum', () => undefined);
    await assert.rejects(gate.admit('b1', other, row), /set back/);
    await gate.admit('b1', { node: undefined, levelMax: LEVEL_MIN, known: own }, row);
    await cluster.stopAll();
  });
});
