import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERRNO } from '../../../../src/base/errno.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { MetaObserver } from '../../../../src/client/meta/meta-observer.ts';
import { FORMAT_VERSION } from '../../../../src/core/namespace/cluster.ts';
import { followed } from '../../../../src/core/namespace/identity.ts';
import { listBlockNodes, readCluster } from '../../../../src/core/namespace/read.ts';
import type { BlockNodeReport, MetaReply, MetaRequest } from '../../../../src/gen/ringfs/v1/meta.ts';
import { BlockNodeMode, type KnownCluster } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { RaftMessage } from '../../../../src/gen/ringfs/v1/raft.ts';
import type { ClusterRow } from '../../../../src/gen/ringfs/v1/rows.ts';
import { ClusterPin } from '../../../../src/server/block/cluster-pin.ts';
import { GarbageCollector } from '../../../../src/server/meta/leader/garbage/garbage-collector.ts';
import { BLOCK_NODE_ALIVE_MS } from '../../../../src/server/meta/limits.ts';
import { AdmissionGate } from '../../../../src/server/meta/raft/admission-gate.ts';
import { PeerGate } from '../../../../src/server/meta/raft/peer-gate.ts';
import { proposeCommand } from '../../../../src/server/meta/replica/propose.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { MemoryReplica } from '../../../support/meta/memory-replica.ts';
import { MetaServerFixture, turn } from '../../../support/meta/meta-server-fixture.ts';
import { nonceOf } from '../../../support/meta/stub-meta-client.ts';
import { NamespaceMachine } from '../../../support/namespace/namespace-machine.ts';
import { blockId } from '../../../support/namespace/namespace-ops.ts';
import { MemoryNetwork } from '../../../support/net/memory-rpc.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

/** The leader of a cluster named `c`. Without an identity, it was made at level 1. */
async function leader(identity?: string, registered: readonly string[] = []) {
  const machine = new NamespaceMachine();
  const value = {
    clusterId: 'c',
    replicas: 3,
    formatVersion: FORMAT_VERSION,
    time: { sec: 1, nsec: 0 },
    identity,
  };
  machine.apply({ body: { $case: 'initCluster', value } });
  for (const id of registered) {
    const node = { id, address: `${id}:1`, capacityBytes: 1 << 30, usedBytes: 0, virtualNodes: 1 };
    machine.apply({ body: { $case: 'registerBlockNode', value: { node } } });
  }
  const f = new MetaServerFixture({}, { machine });
  f.replica.becomeLeader();
  await turn();
  const observer = f.stub();
  await observer.observe();
  const report = (id: string, fields: Omit<BlockNodeReport, 'node'>, usedBytes = 0, address = `${id}:1`) => {
    const node = { id, address, capacityBytes: 1 << 30, usedBytes, virtualNodes: 1 };
    return observer.call({ $case: 'blockNodeReport', value: { node, ...fields } });
  };
  const hello = (known?: KnownCluster, session = 0) => {
    const nonce = session === 0 ? new Uint8Array(16).fill(f.replica.appliedIndex()) : nonceOf(session);
    return f.stub().call({
      $case: 'hello',
      value: { session, nonce, client: 'm', clusterId: 'c', observer: false, known },
    });
  };
  const nodes = async () =>
    (await observer.ask({ $case: 'topology', value: {} }, 'topology')).blockNodes.map((n) => n.info?.id);
  const recover = (id: string) => machine.apply({ body: { $case: 'beginEpoch', value: { id, nextIno: 0 } } });
  return { f, report, hello, nodes, recover };
}

const known = (fields: Partial<KnownCluster> = {}) => ({
  ...followed(undefined, { identity: 'a', epoch: '', level: 2, index: 1 }),
  ...fields,
});
const MISMATCHES = [
  [known({ identity: 'b' }), /another cluster of the same name/],
  [known({ epoch: 'later' }), /recovery/],
  [known({ index: 500 }), /set back/],
] as const;

it('a block node before 0.4.0 is not registered, and does not fence the leader', async () => {
  const { f, report, nodes } = await leader('a');
  for (const levelMax of [undefined, 5]) {
    const reply = await report('b1', { levelMax });
    assert.match(reply.$case === 'error' ? reply.value.message : '', /b1 runs a RingFS before 0\.4\.0/);
  }
  await report('b2', { levelMax: 6 });
  assert.deepEqual([await nodes(), f.server.doubt()], [['b2'], undefined]);
});

describe('a block node with blocks of other metadata', () => {
  for (const [pin, message] of MISMATCHES) {
    it(`is not registered, and fences the leader: ${message.source}`, async () => {
      const { f, report, hello, nodes } = await leader('a');
      const early = await f.client();
      const reply = await report('b1', { known: pin, holdsBlocks: true });
      assert.ok(reply.$case === 'error' && reply.value.errno === ERRNO.EXDEV);
      assert.match(reply.value.message, message);
      assert.match(f.server.doubt() ?? '', message);
      assert.deepEqual(await nodes(), []);
      assert.deepEqual([early.open, (await hello()).$case], [false, 'error']);
      f.timers.stall(BLOCK_NODE_ALIVE_MS + 1);
      assert.equal((await hello()).$case, 'error', 'the node was not silent while the leader stood still');
      await f.timers.advance(BLOCK_NODE_ALIVE_MS + 1);
      assert.deepEqual([f.server.doubt(), (await hello()).$case], [undefined, 'hello']);
    });
  }

  it('makes the leader refuse every deletion that an operator asks for', async () => {
    const { f, report } = await leader('a');
    await report('b1', { known: known({ index: 500 }), holdsBlocks: true });
    const { server } = f;
    const calls = [
      server.garbage(true),
      server.sweepPast(),
      server.sweepPast(0),
      server.eraseGarbage(),
      server.releaseGarbage(),
    ];
    await Promise.all(calls.map((call) => assert.rejects(call, /nothing is deleted.*set back/)));
    await assert.doesNotReject(server.garbage(false));
  });

  it('does not stop a cluster that has as many nodes of its own', async () => {
    const { f, report, hello } = await leader('a');
    await report('b1', { holdsBlocks: false });
    await report('b2', { known: known({ identity: 'b' }), holdsBlocks: true });
    assert.match(f.server.doubt() ?? '', /block node b2/);
    assert.equal((await hello()).$case, 'hello');
  });

  it('is known by its blocks if it has no stamp, unless the cluster is as old or has registered it', async () => {
    const fresh = await leader('a');
    assert.equal((await fresh.report('b1', { holdsBlocks: true })).$case, 'error');
    assert.equal((await fresh.report('b1', { holdsBlocks: false })).$case, 'blockNodeReport');
    assert.equal((await fresh.report('b1', { holdsBlocks: true })).$case, 'blockNodeReport');
    assert.equal((await (await leader()).report('b1', { holdsBlocks: true })).$case, 'blockNodeReport');
  });

  it('may join once it has no blocks', async () => {
    const { report } = await leader('a');
    assert.equal(
      (await report('b1', { known: known({ identity: 'b' }), holdsBlocks: false })).$case,
      'blockNodeReport',
    );
  });
});

for (const [what, ask] of Object.entries<(observer: MetaObserver) => Promise<unknown>>({
  copies: (observer) => observer.reconcile([{ blockId: blockId(1), length: 1, uploadedAt: 0 }]),
  fragments: (observer) => observer.forms({ body: { $case: 'judge', value: { objects: [] } } }),
  forms: (observer) => observer.forms({ body: { $case: 'read', value: { blockIds: [blockId(1)] } } }),
})) {
  describe(`a block node that asks about its ${what}`, () => {
    async function node(stored: KnownCluster | undefined) {
      const { f, report, recover } = await leader('a');
      const parts = { timers: f.timers, logger: new RecordingLogger(), random: seededRandom(1) };
      const network = new MemoryNetwork<MetaRequest, MetaReply>(parts);
      network.listen('m:1', (peer) => f.server.accept(peer));
      const pin = new ClusterPin({ ...parts, store: { stored, save: async () => {} } }, { blocks: 1 });
      const observer = new MetaObserver(
        { ...parts, pin, connector: network.connector('b1:1') },
        { addresses: ['m:1'], name: 'b1', clusterId: 'c' },
      );
      return { pin, report, recover, asked: () => f.timers.resolve(ask(observer)) };
    }

    for (const [stamp, message] of MISMATCHES) {
      it(`gets no answer from other metadata, even before its report: ${message.source}`, async () => {
        await assert.rejects((await node(stamp)).asked(), message);
      });
    }

    it('gets none from a fenced leader', async () => {
      const { report, asked } = await node(undefined);
      await report('b2', { known: known({ index: 500 }), holdsBlocks: true });
      await assert.rejects(asked(), /block node b2/);
    });

    it('asks nothing while it is refused', async () => {
      const { pin, asked } = await node(undefined);
      pin.refused('other blocks');
      await assert.rejects(asked(), /other blocks/);
      await pin.accepted(known());
      await assert.doesNotReject(asked());
    });

    it('leaves its leader after it has followed a recovery elsewhere', async () => {
      const { pin, recover, asked } = await node(known());
      await asked();
      await pin.accepted(known({ epoch: 'later' }));
      await assert.rejects(asked(), /recovery/);
      recover('later');
      await assert.doesNotReject(asked());
    });
  });
}

describe('a client', () => {
  for (const [stamp, message] of MISMATCHES) {
    it(`is refused by metadata that does not continue what it knows: ${message.source}`, async () => {
      const { f, hello } = await leader('a');
      const reply = await hello(stamp);
      assert.match(reply.$case === 'error' ? reply.value.message : '', message);
      assert.equal(f.server.stats().sessions, 0);
    });
  }

  for (const [what, pin, waitMs, answer] of [
    ['object', known({ index: 500 }), 100, 'error'],
    ['agree', known(), 100, 'hello'],
    ['are silent', undefined, 2_000, 'hello'],
  ] as const) {
    it(`comes back to a server that has just started only after its block nodes ${what}`, async () => {
      const { f, hello, report } = await leader('a', ['b1']);
      let answered: string | undefined;
      const reply = hello(known()).then(({ $case }) => {
        answered = $case;
      });
      await f.timers.advance(500);
      assert.equal(answered, undefined);
      if (pin !== undefined) await report('b1', { known: pin, holdsBlocks: true });
      await f.timers.advance(waitMs);
      await reply;
      assert.equal(answered, answer);
    });
  }

  it('loses its session in a recovery, and gets a new one with the new epoch', async () => {
    const { f, hello, recover } = await leader('a');
    const { session } = await f.client();
    recover('e1');
    const resumed = await hello(known({ index: 500 }), session);
    assert.equal(resumed.$case === 'error' && resumed.value.errno, ERRNO.ESTALE);
    const opened = await hello(known({ index: 500 }));
    assert.equal(opened.$case === 'hello' && opened.value.cluster?.epoch, 'e1');
  });
});

describe('the pin of a block node', () => {
  function pin(stored?: KnownCluster) {
    const timers = new VirtualTimers();
    const disk = { saved: [] as KnownCluster[], full: false };
    const save = async (value: KnownCluster) => {
      if (disk.full) throw new Error('ENOSPC');
      disk.saved.push(value);
    };
    return {
      timers,
      disk,
      pin: new ClusterPin({ store: { stored, save }, timers, logger: new RecordingLogger() }, { blocks: 0 }),
    };
  }

  it('stores a new epoch at once, and an index now and then, also after a full disk', async () => {
    const { timers, disk, pin: p } = pin();
    await p.accepted(known());
    await p.accepted(known({ index: 2 }));
    await timers.advance(10_000);
    await p.accepted(known({ index: 3 }));
    disk.full = true;
    await p.accepted(known({ epoch: 'x', index: 4 }));
    disk.full = false;
    await p.accepted(known({ epoch: 'x', index: 5 }));
    assert.deepEqual(
      disk.saved.map(({ epoch, index }) => `${epoch}${index}`),
      ['1', '3', 'x5'],
    );
  });
});

it('a fenced leader neither condemns nor marks blocks, until the fence is gone', async () => {
  const [timers, replica, logger] = [new VirtualTimers(), new MemoryReplica(), new RecordingLogger()];
  replica.init();
  replica.becomeLeader();
  const copies = (label: number) => [{ blockId: blockId(label), length: 1, uploadedAt: 0 }];
  const { index } = await proposeCommand(replica, { $case: 'condemnBlocks', value: { copies: copies(1) } });
  let fenced = true;
  const collector = new GarbageCollector(
    { replica, timers, logger, nodes: async () => [], deleteCopies: async () => {}, isFenced: () => fenced },
    { graceMs: 1000 },
  );
  collector.start();
  await timers.advance(30_000);
  await collector.runNow();
  await timers.advance(30_000);
  await collector.runNow();
  assert.equal(await collector.reconcile(copies(2), index), 0);
  assert.equal(replica.appliedIndex(), index);
  fenced = false;
  await timers.advance(30_000);
  assert.equal((await collector.summary()).deletingBlocks, 1);
  assert.equal(await collector.reconcile(copies(2), index), 1);
  collector.close();
});

describe('the brake of garbage collection', () => {
  it('keeps the copies of a lost history while the new log grows past their upload indexes', async () => {
    const [timers, replica, logger] = [new VirtualTimers(), new MemoryReplica(), new RecordingLogger()];
    replica.init();
    replica.becomeLeader();
    await proposeCommand(replica, { $case: 'beginEpoch', value: { id: 'e1', nextIno: 0 } });
    const collector = new GarbageCollector(
      { replica, timers, logger, nodes: async () => [], deleteCopies: async () => {} },
      { graceMs: 1000 },
    );
    collector.start();
    const first = replica.appliedIndex();
    const copies = Array.from({ length: 10 }, (_, n) => ({
      blockId: blockId(n),
      length: 1,
      uploadedAt: first + n,
    }));
    await timers.advance(30_000);
    while (replica.appliedIndex() < first + copies.length) {
      await proposeCommand(replica, { $case: 'expireSessions', value: { sessions: [] } });
    }
    assert.equal(await collector.reconcile(copies), 0);
    assert.equal(collector.brake.alarm(), undefined, 'young copies may be uploads under way');
    await timers.advance(30_000);
    assert.equal(await collector.reconcile(copies), 0);
    assert.match(collector.brake.alarm() ?? '', /ringfs gc --release/);
    collector.close();
  });

  it('holds all copies without a row over terms, until it is released', async () => {
    const [timers, replica, logger] = [new VirtualTimers(), new MemoryReplica(), new RecordingLogger()];
    replica.init();
    replica.becomeLeader();
    const lead = async () => {
      const collector = new GarbageCollector(
        { replica, timers, logger, nodes: async () => [], deleteCopies: async () => {} },
        { graceMs: 1000 },
      );
      collector.start();
      await timers.advance(30_000);
      return collector;
    };
    const copies = Array.from({ length: 200 }, (_, n) => ({ blockId: blockId(n), length: 1, uploadedAt: 1 }));
    const first = await lead();
    assert.equal(await first.reconcile(copies.slice(0, 3)), 3);
    assert.equal(await first.reconcile(copies), 0);
    first.close();
    const second = await lead();
    assert.match(second.brake.alarm() ?? '', /ringfs gc --release/);
    assert.equal(await second.reconcile(copies.slice(10, 13)), 0);
    await second.brake.release();
    assert.equal(await second.reconcile(copies), 197);
    assert.deepEqual(
      [second.brake.alarm(), (await readCluster(replica.state))?.garbageHold?.found],
      [undefined, 0],
    );
    second.close();
  });
});

describe('a copy of a cluster', () => {
  it('knows no address of a block node until that has reported to it', async () => {
    const { f, recover } = await leader('a', ['b1', 'b2', 'b3']);
    const [first] = await listBlockNodes(f.replica.state);
    recover('drill');
    await proposeCommand(f.replica, { $case: 'registerBlockNode', value: { node: first!.node } });
    await proposeCommand(f.replica, {
      $case: 'setBlockNodeMode',
      value: { id: 'b2', mode: BlockNodeMode.DRAINING },
    });
    assert.deepEqual(
      (await listBlockNodes(f.replica.state)).map(({ node }) => node.address),
      ['b1:1', '', ''],
    );
  });

  it('cannot register the clone of a block node while that runs, and fences no leader', async () => {
    const { f, report, hello } = await leader('a');
    const clone = async () => (await report('b1', { startId: 2 }, 0, 'clone:1')).$case;
    for (let second = 0; second < 10; second++) {
      assert.equal((await report('b1', { startId: 1 })).$case, 'blockNodeReport');
      assert.equal(await clone(), 'error');
      await f.timers.advance(1_000);
    }
    assert.equal((await hello()).$case, 'hello');
    await f.timers.advance(BLOCK_NODE_ALIVE_MS);
    assert.equal(await clone(), 'blockNodeReport', 'the node has moved');
  });

  it('exchanges no Raft message with its original, also before its epoch has begun', async () => {
    const row = (await readCluster((await leader('a')).f.replica.state))!;
    const gate = (epoch: ClusterRow['epoch']) =>
      new PeerGate(new RecordingLogger(), {
        levelMax: FORMAT_VERSION,
        cluster: { ...row, version: 50, epoch },
        admissions: new AdmissionGate('s1', undefined, assert.fail),
      });
    const hears = (to: PeerGate, from: PeerGate) =>
      to.admits(from.outgoing([RaftMessage.decode(new Uint8Array())])[0]!);
    const loaded = gate({ id: '', index: 0 });
    for (const [epoch, admits] of [
      [undefined, false],
      [{ id: 'of the dump', index: 50 }, false],
      [{ id: '', index: 0 }, true],
      [{ id: 'of the load', index: 2 ** 40 }, true],
    ] as const) {
      assert.deepEqual([hears(loaded, gate(epoch)), hears(gate(epoch), loaded)], [admits, admits]);
    }
  });
});
