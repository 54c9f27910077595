import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { toHex } from '../../../../src/base/bytes.ts';
import { BLOCK_NODES_MAX } from '../../../../src/base/limits.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { RegistryCopy } from '../../../../src/client/meta/registry-copy.ts';
import { Neighbours } from '../../../../src/content/ring/neighbours.ts';
import { listBlockNodes } from '../../../../src/core/namespace/read.ts';
import { BlockNodeMode } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { BlockNodeRegistry } from '../../../../src/server/meta/leader/block-nodes/block-node-registry.ts';
import { RegistryFeed } from '../../../../src/server/meta/leader/block-nodes/registry-feed.ts';
import { removalCost } from '../../../../src/server/meta/leader/block-nodes/removal-cost.ts';
import { GarbageCollector } from '../../../../src/server/meta/leader/garbage/garbage-collector.ts';
import { largeRing, ownersIn } from '../../../support/blocks/large-ring.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { MemoryReplica } from '../../../support/meta/memory-replica.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import { NamespaceMachine } from '../../../support/namespace/namespace-machine.ts';
import { block, blockId, mkfile, write } from '../../../support/namespace/namespace-ops.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const NODES = largeRing(100);

function leader() {
  const [timers, replica] = [new VirtualTimers(), new MemoryReplica('s1', new NamespaceMachine())];
  replica.init();
  replica.becomeLeader();
  const term = () => {
    const registry = new BlockNodeRegistry({
      replica,
      timers,
      listBlockNodes: () => listBlockNodes(replica.state),
    });
    return { registry, feed: new RegistryFeed({ registry, timers }) };
  };
  return { timers, replica, term, logger: new RecordingLogger() };
}

describe('the registry of a large ring', () => {
  it('is sent once, and then only its changes', async () => {
    const { timers, term } = leader();
    const { registry, feed } = term();
    let copy = RegistryCopy.NONE;
    const sentAfter = async (usedBytesOf: (at: number) => number) => {
      await timers.advance(1_000);
      for (const [at, { info }] of NODES.entries()) {
        await registry.report({ ...info!, usedBytes: usedBytesOf(at) });
      }
      const { nodes, registry: update } = await feed.since(copy.version);
      copy = copy.after(nodes, update);
      return nodes.length;
    };
    assert.equal(await sentAfter(() => 2 ** 30), 100);
    assert.equal(await sentAfter(() => 2 ** 31), 0);
    assert.equal(await sentAfter((at) => (at === 7 ? 2 ** 39 : 2 ** 31)), 1);
    assert.deepEqual([copy.nodes.length, copy.nodes[7]?.info?.usedBytes], [100, 2 ** 39]);
  });

  it('has the rows at once in every copy, and who lives soon, whatever happens', async () => {
    const [{ timers, term }, random] = [leader(), seededRandom(1)];
    const copies = [RegistryCopy.NONE, RegistryCopy.NONE, RegistryCopy.NONE];
    let { registry, feed } = term();
    for (let step = 0; step < 2_000; step++) {
      const { info } = NODES[random.below(40)]!;
      await registry.report(info!, { placedAt: 0, drain: undefined, startId: random.below(2) });
      if (random.below(20) === 0) await registry.setMode(info!.id, random.below(3) as BlockNodeMode);
      const pauseMs = random.below(4) * 40;
      await timers.advance(pauseMs);
      if (pauseMs > 0 && random.below(200) === 0) ({ registry, feed } = term());
      const at = random.below(copies.length);
      const { nodes, registry: update } = await feed.since(copies[at]!.version);
      copies[at] = copies[at]!.after(nodes, update);
      const seen = (states: typeof nodes) =>
        states.map((node) => (pauseMs > 0 ? node : [node.info?.id, node.mode, node.placedAt]));
      assert.deepEqual(seen(copies[at].nodes), seen(await registry.states()), `step ${step}`);
    }
  });

  it('has room for a new node once one is removed', async () => {
    const { replica, term } = leader();
    const [last, ...nodes] = largeRing(BLOCK_NODES_MAX + 1).map(({ info }) => info!);
    for (const node of nodes) {
      replica.machine.apply({ body: { $case: 'registerBlockNode', value: { node } } });
    }
    const { registry } = term();
    await assert.rejects(registry.report(last!), { code: 'ENOSPC' });
    await registry.setMode('n1', BlockNodeMode.REMOVED);
    assert.equal(await registry.report(last!), true);
  });
});

describe('a large ring', () => {
  it('has only the neighbours of a block delete it, but all nodes for a purge', async () => {
    const { timers, replica, logger } = leader();
    const told: string[] = [];
    const deleteCopies = async (address: string) => void told.push(address);
    const collector = new GarbageCollector(
      { replica, timers, logger, nodes: async () => NODES, deleteCopies },
      { graceMs: 60_000 },
    );
    const condemn = (label: number) => {
      const copies = [{ blockId: blockId(label), length: 1, uploadedAt: 0 }];
      replica.machine.apply({ body: { $case: 'condemnBlocks', value: { copies } } });
    };
    collector.start();
    condemn(1);
    await timers.advance(120_000);
    assert.equal((await collector.summary()).reclaimedBlocks, 1);
    assert.ok(ownersIn(NODES)(blockId(1)).every((owner) => told.includes(`${owner}:1`)));
    assert.equal(told.splice(0).length, 16);
    condemn(2);
    await timers.resolve(collector.deleteNow());
    assert.equal(new Set(told).size, 100);
    collector.close();
  });

  it('asks the neighbours for the cost of a removal, and all nodes before it calls a block lost', async () => {
    const fs = new NamespaceFixture();
    const labels = Array.from({ length: 200 }, (_, at) => `b${at}`);
    fs.ok(
      write(
        fs.ino(mkfile(1, 'f')),
        labels.map((label, at) => block(at * 10, 10, label)),
      ),
    );
    const owners = ownersIn(NODES);
    const holders = new Map(labels.map((label) => [toHex(blockId(label)), owners(blockId(label))]));
    const near = new Neighbours().among(NODES)(blockId('b0'));
    holders.set(toHex(blockId('b0')), [NODES.find((node) => !near.includes(node))!.info!.id]);
    holders.set(toHex(blockId('b1')), []);
    holders.get(toHex(blockId('b2')))!.pop();
    let asked = 0;
    const hasCopies = async (address: string, ids: readonly Uint8Array[]) => {
      asked += ids.length;
      return ids.map((id) => holders.get(toHex(id))!.includes(address.split(':')[0]!));
    };
    const cost = await removalCost(
      { state: fs.machine.store, hasCopies },
      NODES,
      3,
      new AbortController().signal,
    );
    assert.deepEqual([cost.lostBlocks, cost.thinBlocks, asked], [1, 2, 200 * 16 + 2 * 100]);
  });
});
