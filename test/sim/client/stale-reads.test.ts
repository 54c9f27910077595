import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import { LuaEngine } from '../../../src/io/lua/lua-engine.ts';
import { NO_AUTHENTICATION } from '../../../src/protocols/redis/authenticator.ts';
import { RedisService } from '../../../src/protocols/redis/redis-service.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { orLong } from '../../support/long.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { TestClient } from '../../support/redis/redis-fixture.ts';

const GATEWAYS = ['x', 'y', 'z'];
const KEYS = ['a', 'b', 'c', 'd'];
const STALE_MS_MAX = 1500;
const WRITES = 60;

interface Gateway {
  readonly name: string;
  readonly meta: MetaClient;
  readonly service: RedisService;
}

/** A value that a client has seen: the reply of an INCR or GET. */
interface Seen {
  readonly key: string;
  readonly value: number;
  /** The gateway of an INCR. */
  readonly gateway?: string;
  readonly atMs: number;
}

/**
 * Clients increment and read a few counters through three gateways, after READONLY. Meanwhile the
 * cluster loses its leader, and gateways are cut off. A counter only grows. So a read is too old if
 * it is lower than a value that any client had seen more than STALE_MS_MAX before the read. It must
 * also not be lower than a value to which the same gateway has incremented.
 */
class Simulation {
  readonly random: Random;
  readonly cluster: MetaCluster;
  readonly seen: Seen[] = [];
  /** Reads that returned an older value than another client had seen. */
  old = 0;
  done = false;

  constructor(seed: number) {
    this.random = seededRandom(seed);
    this.cluster = new MetaCluster({ seed, latencyMs: () => this.random.below(8) });
  }

  gateway(name: string): Gateway {
    const meta = this.cluster.client(name, { operationTimeoutMs: 60_000, staleMsMax: STALE_MS_MAX });
    const { logger, timers } = this.cluster;
    const files = new Vfs({ meta, blocks: new MemoryBlockService(new Map()), timers, logger });
    const components = { tree: { meta, files }, timers, random: this.random, logger };
    const service = new RedisService(
      { ...components, authenticator: NO_AUTHENTICATION, scripts: new LuaEngine(this.cluster.timers) },
      { root: '/.redis', owner: { uid: 0, gid: 0 }, version: '0.0.0' },
    );
    return { name, meta, service };
  }

  /** Returns the number of reads that were answered from the past. */
  async run(): Promise<number> {
    const { timers } = this.cluster;
    const gateways = GATEWAYS.map((name) => this.gateway(name));
    const faults = this.faults();
    const reading = gateways.flatMap((each) => KEYS.map((key) => this.read(each, key)));
    await timers.resolve(Promise.all(gateways.map((each) => this.write(each))));
    this.done = true;
    await timers.resolve(Promise.all([faults, ...reading]));
    for (const { meta } of gateways) await timers.resolve(meta.close());
    return gateways.reduce((sum, { service }) => sum + service.stats().staleReads, 0);
  }

  async write({ name, service }: Gateway): Promise<void> {
    const { timers } = this.cluster;
    const client = new TestClient(service.open());
    for (let i = 0; i < WRITES; i++) {
      await timers.sleep(this.random.below(200));
      const key = KEYS[this.random.below(KEYS.length)] as string;
      const value = await client.ask(`INCR ${key}`);
      if (typeof value === 'number') {
        this.seen.push({ key, value, gateway: name, atMs: timers.nowMs() });
      }
    }
  }

  /** Each key has a client of its own, because a read of an unknown key waits for the leader. */
  async read({ name, service }: Gateway, key: string): Promise<void> {
    const client = new TestClient(service.open());
    assert.equal(await client.ask('READONLY'), 'OK');
    while (!this.done) {
      await this.cluster.timers.sleep(this.random.below(100));
      await this.readOnce(client, name, key);
    }
  }

  async readOnce(client: TestClient, gateway: string, key: string): Promise<void> {
    const nowMs = this.cluster.timers.nowMs();
    const before = this.seen.filter((each) => each.key === key);
    const value = Number(await client.ask(`GET ${key}`));
    if (before.some((each) => each.value > value)) this.old++;
    const missed = before.find(
      (each) => each.value > value && (each.gateway === gateway || each.atMs < nowMs - STALE_MS_MAX),
    );
    assert.equal(missed, undefined, `${gateway} read ${value} at ${nowMs}`);
    if (before.every((each) => each.value < value)) {
      this.seen.push({ key, value, atMs: this.cluster.timers.nowMs() });
    }
  }

  async faults(): Promise<void> {
    const { timers, network, members } = this.cluster;
    const addresses = members.map(({ address }) => address);
    while (!this.done) {
      await timers.sleep(this.random.below(1500));
      const lost = GATEWAYS[this.random.below(GATEWAYS.length)] as string;
      switch (this.random.below(4)) {
        case 0:
          this.cluster.depose();
          await timers.sleep(this.random.below(3000));
          this.cluster.elect(this.random.below(members.length));
          break;
        case 1:
          network.partition([lost], addresses);
          await timers.sleep(this.random.below(4000));
          network.heal();
          break;
        case 2:
          // Commits take effect, and their answers are lost.
          network.onDeliver = (m) => !(m.kind === 'reply' && m.to === lost && m.body.$case === 'commit');
          await timers.sleep(this.random.below(500));
          network.partition([lost], addresses);
          await timers.sleep(this.random.below(3000));
          network.onDeliver = undefined;
          network.heal();
          break;
        default:
          network.breakStreams(lost);
      }
    }
  }
}

describe('reads that may be stale', () => {
  const first = Number(process.env['SIM_SEED'] ?? 1);
  const count = Number(process.env['SIM_SEEDS'] ?? orLong(2, 4));
  for (let seed = first; seed < first + count; seed++) {
    it(`are never older than the limit, seed ${seed}`, async () => {
      const simulation = new Simulation(seed);
      assert.ok((await simulation.run()) > 0, 'some reads were answered without a leader');
      assert.ok(simulation.old > 0, 'some of them were old');
    });
  }
});
