import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { fromHex } from '../../../src/base/bytes.ts';
import { KIB, MIB } from '../../../src/base/limits.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { BlockClient, type BlockClientComponents } from '../../../src/client/blocks/block-client.ts';
import { PeerDelay } from '../../../src/content/ring/peer-delay.ts';
import { PeerDelays } from '../../../src/content/ring/peer-delays.ts';
import { BlockErrorCode } from '../../../src/gen/ringfs/v1/block.ts';
import { hang } from '../../support/blocks/block-client-rig.ts';
import { blockError, FakeRing } from '../../support/blocks/fake-ring.ts';
import { type TestBlock, testBlock, testBlocks } from '../../support/blocks/test-blocks.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const NODES = ['n1:1', 'n2:1', 'n3:1'];
const SLOW = 'n2:1';
const BLOCK_BYTES = 256 * KIB;
/** Bytes per millisecond. */
const [FAST_LINK, SLOW_LINK] = [(16 * MIB) / 1_000, MIB / 2 / 1_000];
const BLOCKS = testBlocks(24, BLOCK_BYTES);
const KINDS = ['get', 'put'] as const;
type Kind = (typeof KINDS)[number];

/** Messages in memory arrive whole. So the reports of a node stand for bytes that move. */
function withMovingBytes(connector: BlockClientComponents['connector']): BlockClientComponents['connector'] {
  return {
    connect: async (...target) => {
      const connection = await connector.connect(...target);
      const call = connection.call.bind(connection);
      connection.call = (body, { onReport: _, ...options } = {}) => call(body, options);
      return connection;
    },
  };
}

/** Three nodes that have all blocks. Each sends and receives one block after the other. */
class Scene {
  readonly timers = new VirtualTimers();
  readonly ring = new FakeRing(this.timers, NODES);
  readonly links = new Map(NODES.map((address) => [address, FAST_LINK]));
  readonly client = new BlockClient(
    {
      connector: withMovingBytes(this.ring.network.connector('client')),
      timers: this.timers,
      random: seededRandom(1),
      logger: new RecordingLogger(),
      nodes: async () => NODES,
      idAt: (address) => address.slice(0, 2),
      seenIndex: () => 1,
    },
    { clientName: 'test', cacheBytes: 0 },
  );
  /** Replaces the answers of the slow node. */
  fault: FakeRing['script'];
  readonly #freeAtMs = new Map<string, number>();
  #turn = 0;

  constructor() {
    for (const address of NODES) {
      for (const { id, data } of BLOCKS) this.ring.store(address, fromHex(id), data);
    }
    this.ring.script = (body, address, progress) => {
      const faulty = address === SLOW ? this.fault?.(body, address, progress) : undefined;
      if (faulty !== undefined || (body.$case !== 'get' && body.$case !== 'put')) return faulty;
      const data = body.$case === 'put' ? body.value.data : this.ring.block(address, body.value.blockId);
      if (data === undefined) return undefined;
      return this.#carry(address, data.length, progress).then(() =>
        body.$case === 'get'
          ? { $case: 'get', value: { data } }
          : { $case: 'put', value: { durableCopies: 2, existed: false } },
      );
    };
  }

  async #carry(address: string, bytes: number, progress?: () => void): Promise<void> {
    const { timers } = this;
    const endMs =
      Math.max(timers.nowMs(), this.#freeAtMs.get(address) ?? 0) + bytes / this.links.get(address)!;
    this.#freeAtMs.set(address, endMs);
    while (endMs - timers.nowMs() > 50) await timers.sleep(50).then(progress);
    await timers.sleep(endMs - timers.nowMs());
  }

  async transfer(kind: Kind, { id, data }: TestBlock): Promise<void> {
    if (kind === 'put') assert.equal(await this.client.put(data), id);
    else assert.equal(Buffer.compare(await this.client.get(id), data), 0);
  }

  /** Moves six blocks at a time, and waits for all, as a program that needs them in order. */
  async run(kind: Kind, ms: number, pauseMs = 0): Promise<{ blocks: number; longestMs: number }> {
    const { timers } = this;
    const endMs = timers.nowMs() + ms;
    let [blocks, longestMs] = [0, 0];
    for (; timers.nowMs() < endMs; blocks += 6) {
      const startMs = timers.nowMs();
      const next = (): TestBlock => BLOCKS[this.#turn++ % BLOCKS.length]!;
      await timers.resolve(Promise.all(Array.from({ length: 6 }, () => this.transfer(kind, next()))));
      longestMs = Math.max(longestMs, timers.nowMs() - startMs);
      await timers.advance(pauseMs);
    }
    return { blocks, longestMs };
  }

  /** Requests that a node gets during `work`. */
  async requests(kind: Kind, address: string, work: () => Promise<unknown>): Promise<number> {
    this.ring.requests.length = 0;
    await work();
    return this.ring.asked(kind).filter((asked) => asked === address).length;
  }
}

async function inScene(work: (scene: Scene) => Promise<void>): Promise<void> {
  const scene = new Scene();
  await work(scene).finally(() => scene.client.close());
}

const PAUSE_MS = 300;

async function goesAroundAndReturns(kind: Kind, scene: Scene): Promise<void> {
  const sound = await scene.run(kind, 2_000, PAUSE_MS);
  scene.links.set(SLOW, SLOW_LINK);
  const settling = await scene.run(kind, 4_000, PAUSE_MS);
  assert.ok(settling.longestMs < 1_500, `a wait of ${settling.longestMs} ms`);
  const avoided = await scene.run(kind, 6_000, PAUSE_MS);
  assert.ok(avoided.longestMs <= 2 * sound.longestMs, `still a wait of ${avoided.longestMs} ms`);
  scene.links.set(SLOW, FAST_LINK);
  await scene.run(kind, 8_000, PAUSE_MS);
  const asked = await scene.requests(kind, SLOW, () => scene.run(kind, 2_000, PAUSE_MS));
  assert.ok(asked > 4, `the node has not returned: ${asked} requests`);
}

async function bearsLoad(kind: Kind, scene: Scene): Promise<void> {
  await scene.run(kind, 1_000, PAUSE_MS);
  for (const address of NODES) scene.links.set(address, SLOW_LINK);
  scene.ring.requests.length = 0;
  const { blocks } = await scene.run(kind, 20_000);
  assert.equal(scene.ring.asked(kind).length, blocks, 'extra traffic');
  assert.equal(scene.client.stats().nodesSlow, 0, 'a node is blamed');
}

for (const kind of KINDS) {
  describe(`a ${kind} beside a slow block node`, () => {
    it('leaves the node, also under way, and comes back when it is fast again', () =>
      inScene((scene) => goesAroundAndReturns(kind, scene)));

    it('changes nothing if all nodes are slow', () => inScene((scene) => bearsLoad(kind, scene)));

    it('leaves a node that never answers a block', () =>
      inScene(async (scene) => {
        const sound = await scene.run(kind, 1_000, PAUSE_MS);
        scene.fault = (body) => (body.$case === kind ? hang : undefined);
        assert.ok((await scene.run(kind, 3_000, PAUSE_MS)).longestMs < 1_500);
        assert.ok((await scene.run(kind, 15_000, 1_000)).longestMs <= 2 * sound.longestMs);
      }));

    it('probes the node at most once a second, and reports it', () =>
      inScene(async (scene) => {
        scene.links.set(SLOW, SLOW_LINK);
        await scene.run(kind, 4_000, PAUSE_MS);
        const probes = await scene.requests(kind, SLOW, () => scene.run(kind, 10_000, PAUSE_MS));
        assert.ok(probes >= 1 && probes <= 10, `${probes} probes`);
        const delays = new Map(scene.client.peers.report()?.peers.map(({ id, delayMs }) => [id, delayMs!]));
        assert.ok(delays.get('n2')! >= 450 && delays.get('n2')! < 1_100, `${delays.get('n2')} ms`);
        assert.ok(delays.get('n1')! < 25 && delays.get('n3')! < 25);
        assert.equal(scene.client.peers.report(), undefined, 'one report a second');
        await scene.timers.advance(15_000);
        assert.equal(scene.client.peers.report(), undefined, 'an idle client tells nothing');
      }));

    it('follows the verdict of the leader without a wait of its own', () =>
      inScene(async (scene) => {
        scene.links.set(SLOW, SLOW_LINK);
        scene.client.peers.follow({ slow: ['n2'], out: [] });
        assert.ok((await scene.run(kind, 2_000, PAUSE_MS)).longestMs < 150);
      }));

    it('planted: a client that never probes is found', async (t) => {
      t.mock.method(PeerDelays.prototype, 'probe', () => undefined);
      await assert.rejects(
        inScene((scene) => goesAroundAndReturns(kind, scene)),
        /has not returned/,
      );
    });

    it('planted: a client that compares with the old figures of the others is found', async (t) => {
      const { figure } = PeerDelay.prototype;
      t.mock.method(PeerDelay.prototype, 'figure', function (this: PeerDelay, nowMs: number) {
        const found = figure.call(this, nowMs);
        return found && { ...found, worstMs: BLOCK_BYTES / FAST_LINK };
      });
      await assert.rejects(
        inScene((scene) => bearsLoad(kind, scene)),
        /extra traffic|is blamed/,
      );
    });
  });
}

describe('a slow block node', () => {
  it('is the last resort for a block that only it has', () =>
    inScene(async (scene) => {
      scene.links.set(SLOW, SLOW_LINK);
      await scene.run('get', 4_000, PAUSE_MS);
      assert.equal(scene.client.stats().nodesSlow, 1);
      const only = testBlock(99, 2 * MIB);
      scene.ring.store(SLOW, fromHex(only.id), only.data);
      await scene.timers.resolve(scene.transfer('get', only));
    }));

  it('takes the puts when the others fail', () =>
    inScene(async (scene) => {
      scene.links.set(SLOW, SLOW_LINK);
      await scene.run('put', 4_000, PAUSE_MS);
      for (const address of NODES) if (address !== SLOW) scene.ring.network.kill(address);
      assert.ok((await scene.requests('put', SLOW, () => scene.run('put', 1))) >= 6);
    }));

  it('is probed less often if it passes the probes and is slow again', () =>
    inScene(async (scene) => {
      scene.links.set(SLOW, SLOW_LINK);
      scene.fault = (body) =>
        body.$case === 'get' && body.value.leaves
          ? { $case: 'get', value: { data: BLOCKS[0]!.data } }
          : undefined;
      await scene.run('get', 60_000, 1_000);
      const { nodesSlow } = scene.client.stats();
      assert.ok(nodesSlow >= 2 && nodesSlow <= 5, `${nodesSlow} times`);
    }));

  it('does not keep a put from being interrupted', () =>
    inScene(async (scene) => {
      scene.ring.script = (body) => (body.$case === 'put' ? hang : undefined);
      const abort = new AbortController();
      scene.timers.after(700, () => abort.abort());
      await assert.rejects(scene.timers.resolve(scene.client.put(BLOCKS[0]!.data, abort.signal)), {
        code: 'EINTR',
      });
      assert.equal(scene.timers.nowMs(), 700);
    }));
});

describe('a block node that cannot reach the others', () => {
  it('is not believed when it names itself as the only owner, and then gets no puts', () =>
    inScene(async (scene) => {
      const self = { position: new Uint8Array(32), nodeId: SLOW, address: SLOW };
      const whole = { rangeStart: self.position, rangeEnd: self.position };
      scene.fault = (body) => {
        if (body.$case === 'put') {
          return scene.timers.sleep(2_000).then(() => blockError(BlockErrorCode.NO_QUORUM));
        }
        if (body.$case !== 'findOwners') return undefined;
        return { $case: 'owners', value: { done: true, owners: [self], nextHop: undefined, ...whole } };
      };
      assert.ok((await scene.run('put', 3_000, PAUSE_MS)).longestMs < 1_000);
      assert.ok(scene.ring.asked('findOwners').includes(SLOW));
      assert.ok((await scene.run('put', 10_000, PAUSE_MS)).longestMs < 150);
    }));

  it('gets only probes after it has refused a put at once', () =>
    inScene(async (scene) => {
      scene.fault = (body) => (body.$case === 'put' ? blockError(BlockErrorCode.NO_QUORUM) : undefined);
      await scene.run('put', 1_000, PAUSE_MS);
      assert.ok((await scene.requests('put', SLOW, () => scene.run('put', 5_000, PAUSE_MS))) <= 5);
    }));
});

describe('a block node that the client cannot reach', () => {
  it('is reported for as long as that lasts', () =>
    inScene(async (scene) => {
      const unreachable = (): string[] | undefined =>
        scene.client.peers.report()?.peers.flatMap((peer) => (peer.unreachable ? [peer.id] : []));
      scene.ring.network.partition(['client'], [SLOW]);
      for (let round = 0; round < 3; round++) {
        await scene.run('get', 12_000, 1_000);
        assert.deepEqual(unreachable(), ['n2']);
      }
      scene.ring.network.heal();
      await scene.run('get', 12_000, 1_000);
      assert.deepEqual(unreachable(), []);
    }));
});
