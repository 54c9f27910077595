import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { GarbageGrace, type StoredGrace } from '../../../../src/server/meta/grace/garbage-grace.ts';
import { IndexHistory } from '../../../../src/server/meta/grace/index-history.ts';
import { GarbageCollector } from '../../../../src/server/meta/leader/garbage/garbage-collector.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { MemoryReplica } from '../../../support/meta/memory-replica.ts';
import { blockId } from '../../../support/namespace/namespace-ops.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

/** The leader s1 of two members, with one block node. */
class Server {
  readonly timers = new VirtualTimers();
  readonly logger = new RecordingLogger();
  readonly replica = new MemoryReplica();
  stored: StoredGrace | undefined;
  availableBytes = 100;
  deleted = 0;
  other: () => Promise<number | undefined> = async () => undefined;
  grace!: GarbageGrace;
  collector!: GarbageCollector;

  constructor() {
    this.replica.init();
    this.replica.memberList.push({ id: 's2', address: 's2:1', voter: true });
    this.replica.becomeLeader();
  }

  start(chosenMs: number | undefined): this {
    const { replica, timers, logger } = this;
    const save = async (stored: StoredGrace): Promise<void> => {
      this.stored = stored;
    };
    this.grace = new GarbageGrace(
      { replica, timers, logger, save, askChosenMs: () => this.other() },
      { chosenMs, stored: this.stored },
    );
    this.grace.start();
    this.#lead();
    return this;
  }

  async stop(): Promise<void> {
    this.collector.close();
    await this.grace.stop();
  }

  newTerm(): void {
    this.collector.close();
    this.#lead();
  }

  #lead(): void {
    const info = { id: 'b1', address: 'b1:1', capacityBytes: 100, usedBytes: 0, virtualNodes: 1 };
    const { replica, timers, logger, grace } = this;
    this.collector = new GarbageCollector(
      {
        ...{ replica, timers, logger },
        nodes: async () => [{ info: { ...info, availableBytes: this.availableBytes }, alive: true }],
        deleteCopies: async (_, ids) => {
          this.deleted += ids.length;
        },
      },
      { graceMs: MINUTE_MS, grace },
    );
    this.collector.start();
  }

  condemn(label: number): void {
    const copies = [{ blockId: blockId(label), length: 1, uploadedAt: 0 }];
    this.replica.machine.apply({ body: { $case: 'condemnBlocks', value: { copies } } });
  }

  /** The number of deleted blocks after this time. */
  async after(minutes: number): Promise<number> {
    await this.timers.advance(minutes * MINUTE_MS);
    return this.deleted;
  }
}

describe('a grace period that an operator has chosen', () => {
  it('holds while a node is nearly full, unlike the default', async () => {
    for (const chosenMs of [5 * MINUTE_MS, undefined]) {
      const server = new Server().start(chosenMs);
      server.availableBytes = 1;
      server.condemn(1);
      assert.equal(await server.after(0.5), chosenMs === undefined ? 1 : 0);
      assert.deepEqual(await server.collector.grace(), {
        graceMs: chosenMs ?? 10_000,
        chosen: chosenMs !== undefined,
        nearlyFull: ['b1'],
      });
    }
  });

  it('goes on over new leaders and restarts, without the time in which the server was down', async () => {
    const server = new Server().start(5 * MINUTE_MS);
    server.condemn(1);
    await server.after(2);
    server.newTerm();
    await server.after(2);
    await server.stop();
    await server.after(600);
    server.start(5 * MINUTE_MS);
    assert.equal(await server.after(0.9), 0);
    assert.equal(await server.after(0.3), 1);
  });

  it('is the longest of all members, also of one that is down after a restart', async () => {
    const server = new Server();
    server.other = async () => 5 * MINUTE_MS;
    server.start(1_000).condemn(1);
    assert.equal(await server.after(2), 0);
    await server.stop();
    server.other = () => Promise.reject(new Error('down'));
    server.start(undefined);
    assert.ok(server.logger.has('--gc-grace is shorter than at the last start, or missing'));
    assert.equal(await server.after(2), 0);
    server.replica.memberList.pop();
    assert.equal(await server.after(0.1), 1, 'a removed member has no say');
  });

  it('is not over before the other members were asked', async () => {
    const server = new Server();
    server.other = () => server.timers.sleep(5_000).then(() => 5 * MINUTE_MS);
    server.start(1_000).condemn(1);
    assert.equal(await server.after(1), 0);
  });

  it('ends on request, only for blocks of the named age', async () => {
    const server = new Server().start(14 * DAY_MS);
    server.condemn(1);
    await server.after(2);
    server.condemn(2);
    await server.grace.release(MINUTE_MS);
    assert.equal(await server.after(0.1), 1);
    const released = server.grace.release(0);
    assert.equal(await server.after(0.1), 1, 'reads may be under way');
    server.condemn(3);
    assert.equal(await server.after(1), 2);
    await released;
  });
});

describe('the history of indexes', () => {
  it('covers a year in little memory, and is never early', () => {
    const history = new IndexHistory();
    const stepMs = 5 * MINUTE_MS;
    const steps = (365 * DAY_MS) / stepMs;
    for (let index = 0; index <= steps; index++) history.note(index * stepMs, index);
    assert.ok(history.ages(steps * stepMs).length < 2_000);
    for (let age = 1; age < steps; age = Math.ceil(age * 1.3)) {
      const late = steps - age - history.before((steps - age) * stepMs)!;
      assert.ok(late >= 0 && late <= age / 50, `${late} steps late at the age of ${age}`);
    }
  });
});
