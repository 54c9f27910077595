import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERRNO } from '../../../../src/base/errno.ts';
import { VIRTUAL_NODES_MAX, VIRTUAL_NODES_OF_ALL_MAX } from '../../../../src/base/limits.ts';
import { type BlockNodeInfo, BlockNodeMode } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { BLOCK_NODE_ALIVE_MS } from '../../../../src/server/meta/limits.ts';
import { leaderFixture, MetaServerFixture, turn } from '../../../support/meta/meta-server-fixture.ts';
import { inoOf, type StubMetaClient } from '../../../support/meta/stub-meta-client.ts';
import { inline, mkfile, write } from '../../../support/namespace/namespace-ops.ts';

const GIB = 2 ** 30;

const node = (id: string, more: Partial<BlockNodeInfo> = {}): BlockNodeInfo => ({
  id,
  address: `${id}:2`,
  capacityBytes: 300 * GIB,
  usedBytes: 100 * GIB,
  virtualNodes: 32,
  availableBytes: 1000 * GIB,
  ...more,
});

const report = (client: StubMetaClient, info: BlockNodeInfo) =>
  client.ask({ $case: 'blockNodeReport', value: { node: info } }, 'blockNodeReport');
const statFs = (client: StubMetaClient) => client.ask({ $case: 'statFs', value: {} }, 'statFs');
const topology = (client: StubMetaClient) => client.ask({ $case: 'topology', value: {} }, 'topology');

async function setUp() {
  const fixture = await leaderFixture();
  const observer = fixture.stub();
  await observer.observe();
  const registered = (): number =>
    fixture.replica.proposed.filter((command) => command.body?.$case === 'registerBlockNode').length;
  return { fixture, observer, registered, timers: fixture.timers };
}

describe('block node registry', () => {
  it('waits longer for a node whose reports have been late, until they are prompt again', async () => {
    const { observer, timers } = await setUp();
    const livesThroughStall = async (pauseMs: number) => {
      for (let i = 0; i < 30; i++) await timers.advance(pauseMs).then(() => report(observer, node('n1')));
      await timers.advance(2 * BLOCK_NODE_ALIVE_MS);
      return (await report(observer, node('n2'))).nodes[0]?.alive;
    };
    assert.deepEqual([await livesThroughStall(1_600), await livesThroughStall(1_000)], [true, false]);
  });

  it('registers a new node and answers with the states of all nodes', async () => {
    const { observer, registered } = await setUp();
    await report(observer, node('n1'));
    const reply = await report(observer, node('n2'));
    assert.deepEqual(reply, {
      nodes: [
        { info: node('n1'), alive: true, mode: BlockNodeMode.UNSPECIFIED, placedAt: 2 },
        { info: node('n2'), alive: true, mode: BlockNodeMode.UNSPECIFIED, placedAt: 3 },
      ],
      clusterId: 'c1',
      cluster: { identity: 'made-1.0', epoch: '', level: 7, index: 2 },
      replicas: 3,
      clients: { clients: [], version: 0 },
      members: { addresses: ['s1:1'] },
      tiers: undefined,
      verdict: undefined,
    });
    assert.equal(registered(), 2);
  });

  it('writes the row only for important changes, but always reports the latest state', async () => {
    const { observer, registered } = await setUp();
    await report(observer, node('n1'));
    await report(observer, node('n1', { usedBytes: 100.5 * GIB }));
    assert.equal(registered(), 1);
    assert.equal((await topology(observer)).blockNodes[0]?.info?.usedBytes, 100.5 * GIB);
    const changes: Partial<BlockNodeInfo>[] = [
      { address: 'other:2' },
      { address: 'other:2', capacityBytes: 400 * GIB },
      { address: 'other:2', capacityBytes: 400 * GIB, virtualNodes: 16 },
      { address: 'other:2', capacityBytes: 400 * GIB, virtualNodes: 16, usedBytes: 101.5 * GIB },
    ];
    for (const [i, change] of changes.entries()) {
      await report(observer, node('n1', change));
      assert.equal(registered(), i + 2, JSON.stringify(change));
    }
    await report(observer, node('n3', { availableBytes: 50 * GIB }));
    const registeredBefore = registered();
    await report(observer, node('n3', { availableBytes: 49.5 * GIB }));
    assert.equal(registered(), registeredBefore);
    await report(observer, node('n3', { availableBytes: 48 * GIB }));
    assert.equal(registered(), registeredBefore + 1);
    await report(observer, node('n2', { usedBytes: GIB / 2 }));
    const before = registered();
    await report(observer, node('n2', { usedBytes: Math.floor((GIB / 2) * 1.04) }));
    assert.equal(registered(), before);
    await report(observer, node('n2', { usedBytes: Math.floor((GIB / 2) * 1.06) }));
    assert.equal(registered(), before + 1);
  });

  it('treats a node that does not report as dead', async () => {
    const { observer, timers } = await setUp();
    await report(observer, node('n1'));
    await timers.advance(BLOCK_NODE_ALIVE_MS);
    assert.equal((await topology(observer)).blockNodes[0]?.alive, true);
    await timers.advance(1);
    assert.equal((await topology(observer)).blockNodes[0]?.alive, false);
    await report(observer, node('n1'));
    assert.equal((await topology(observer)).blockNodes[0]?.alive, true);
  });

  it('refuses a report without an id or address', async () => {
    const { observer } = await setUp();
    for (const bad of [node(''), node('a b'), node('n', { address: '' })]) {
      const error = await observer.ask({ $case: 'blockNodeReport', value: { node: bad } }, 'error');
      assert.equal(error.errno, ERRNO.EINVAL);
    }
    const none = { $case: 'blockNodeReport', value: { node: undefined } } as const;
    assert.equal((await observer.ask(none, 'error')).errno, ERRNO.EINVAL);
  });

  it('bounds the virtual nodes of all block nodes together', async () => {
    const { observer } = await setUp();
    const full = VIRTUAL_NODES_OF_ALL_MAX / VIRTUAL_NODES_MAX;
    const info = (i: number): BlockNodeInfo => node(`n${i}`, { virtualNodes: VIRTUAL_NODES_MAX });
    for (let i = 0; i < full; i++) await report(observer, info(i));
    const refused = await observer.ask({ $case: 'blockNodeReport', value: { node: info(full) } }, 'error');
    assert.equal(refused.errno, ERRNO.ENOSPC);
    await report(observer, info(0));
  });

  it('retries a failed registration with the next report', async () => {
    const { observer, fixture, registered } = await setUp();
    fixture.replica.overloaded = true;
    const request = { $case: 'blockNodeReport', value: { node: node('n1') } } as const;
    assert.equal((await observer.ask(request, 'error')).errno, ERRNO.EAGAIN);
    fixture.replica.overloaded = false;
    await report(observer, node('n1'));
    assert.equal(registered(), 1);
  });

  it('registers a node only once at a time', async () => {
    const { observer, fixture } = await setUp();
    fixture.replica.hold();
    const reports = [report(observer, node('n1')), report(observer, node('n1', { usedBytes: 0 }))];
    await turn();
    assert.equal(fixture.replica.held, 1);
    fixture.replica.release();
    await Promise.all(reports);
  });

  it('a follower lists the registered nodes, but none as alive', async () => {
    const { observer, fixture } = await setUp();
    await report(observer, node('n1'));
    const follower = new MetaServerFixture({}, { id: 's2', machine: fixture.replica.machine });
    const other = follower.stub();
    await other.observe();
    const [known, ...more] = (await topology(other)).blockNodes;
    assert.deepEqual([known?.info?.id, known?.alive, more.length], ['n1', false, 0]);
  });
});

describe('statfs', () => {
  /** What is promised of free bytes, after the headers of records. */
  const content = (bytes: number): number => Math.floor((bytes * 63) / 64);

  it('divides the capacity by the number of copies, without dead nodes', async () => {
    const { observer, timers, fixture } = await setUp();
    const client = await fixture.client();
    const ino = inoOf(await client.commit([mkfile(1, 'f')]));
    await client.commit([write(ino, [inline(0, 'hello')])]);
    for (const id of ['n1', 'n2', 'n3', 'n4']) await report(observer, node(id));
    const { capacityBytes, availableBytes, ...rest } = await statFs(client);
    const possibleBytes = Math.floor((800 * GIB) / 3);
    assert.deepEqual(rest, { inodes: 2, logicalBytes: 5, possibleBytes, inodesFree: undefined });
    assert.equal(capacityBytes - availableBytes, Math.floor((400 * GIB) / 3));
    // The ring is not perfectly even.
    assert.ok(availableBytes > 0.9 * possibleBytes && availableBytes < possibleBytes);
    await timers.advance(BLOCK_NODE_ALIVE_MS + 1);
    for (const id of ['n1', 'n2']) await report(observer, node(id));
    // Two nodes store only two copies of each block.
    assert.deepEqual(
      [(await statFs(observer)).capacityBytes, (await statFs(observer)).availableBytes],
      [100 * GIB + content(200 * GIB), content(200 * GIB)],
    );
  });

  it('promises no more than fits on the fullest node', async () => {
    const { observer } = await setUp();
    for (const id of ['n1', 'n2', 'n3']) await report(observer, node(id, { availableBytes: 20 * GIB }));
    assert.equal((await statFs(observer)).availableBytes, content(20 * GIB));
    await report(observer, node('n1', { availableBytes: 500 * GIB }));
    const large = await statFs(observer);
    assert.equal(large.availableBytes, content(20 * GIB));
    assert.equal(large.possibleBytes, 80 * GIB, 'the configured capacity of a node is a limit too');
    await report(observer, node('n1', { availableBytes: 0 }));
    assert.equal((await statFs(observer)).availableBytes, 0);
  });

  it('counts a disk once that several nodes share', async () => {
    const { observer } = await setUp();
    const disk = { id: 'one', availableBytes: 30 * GIB };
    for (const id of ['n1', 'n2', 'n3']) {
      const value = { node: node(id, { availableBytes: 30 * GIB }), disk };
      await observer.ask({ $case: 'blockNodeReport', value }, 'blockNodeReport');
    }
    assert.equal((await statFs(observer)).availableBytes, content(10 * GIB));
  });

  it('promises no more than the metadata has room for', async () => {
    const { observer, fixture } = await setUp();
    for (const id of ['n1', 'n2', 'n3']) await report(observer, node(id));
    fixture.replica.room = 2 ** 20;
    const short = await statFs(observer);
    assert.deepEqual([short.availableBytes, short.inodesFree], [GIB, 1024]);
    fixture.replica.room = -1;
    const full = await statFs(observer);
    assert.deepEqual([full.availableBytes, full.possibleBytes, full.inodesFree], [0, 0, 0]);
  });

  it('adds up impossible sizes to a number that clients can read', async () => {
    const { observer } = await setUp();
    const huge = { capacityBytes: Number.MAX_SAFE_INTEGER, availableBytes: Number.MAX_SAFE_INTEGER };
    for (const id of ['n1', 'n2', 'n3', 'n4']) await report(observer, node(id, huge));
    const { capacityBytes, availableBytes, possibleBytes } = await statFs(observer);
    for (const bytes of [capacityBytes, availableBytes, possibleBytes]) {
      assert.ok(Number.isSafeInteger(bytes) && bytes! > 2 ** 51);
    }
  });

  it('a new leader uses the stored rows until the nodes have had time to report', async () => {
    const { observer, fixture, timers } = await setUp();
    for (const id of ['n1', 'n2', 'n3']) await report(observer, node(id));
    fixture.replica.becomeFollower();
    fixture.replica.becomeLeader();
    assert.equal((await statFs(observer)).capacityBytes, 100 * GIB + content(200 * GIB));
    await timers.advance(BLOCK_NODE_ALIVE_MS + 1);
    assert.equal((await statFs(observer)).capacityBytes, 0);
  });
});
