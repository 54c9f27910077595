import { defined } from '../../../src/base/assert.ts';
import type { Random } from '../../../src/base/random.ts';
import type { ChangeMembersRequest } from '../../../src/gen/ringfs/v1/admin.ts';
import { MemberChangeLaterError } from '../../../src/server/meta/raft/membership.ts';
import { isTransient } from '../../../src/server/meta/replica/replica.ts';
import { type SimProcess, Violation } from '../harness/world.ts';
import { BlockMachine } from './block-machine.ts';
import { Ledger } from './ledger.ts';
import { LogChecks } from './log-checks.ts';
import { MetaDisk } from './meta-disk.ts';
import { MetaMachine, type RunningServer } from './meta-machine.ts';
import { Mount, type MountOptions } from './mount.ts';
import { Ring } from './ring.ts';
import { User } from './user.ts';
import type { OperatorWorld } from './world.ts';

const POLL_MS = 100;
/** Longer than a session lasts, and than an operation waits. */
const WAIT_MS_MAX = 90_000;

/** All machines of a run, and the moves of which the operator's steps are made. */
export class Site {
  readonly world: OperatorWorld;
  /** The operator's choices. */
  readonly random: Random;
  readonly servers: MetaMachine[] = [];
  readonly ring: Ring;
  readonly users: User[] = [];
  readonly ledger: Ledger;
  readonly logs: LogChecks;
  readonly #operator: SimProcess;
  /** A restore or a forced recovery has happened. */
  wentBack = false;

  constructor(world: OperatorWorld) {
    this.world = world;
    this.random = world.random('operator');
    this.#operator = world.spawn('operator');
    this.ledger = new Ledger(world);
    this.logs = new LogChecks(world);
    const ids = this.chance(world.options.alone) ? ['s1'] : ['s1', 's2', 's3'];
    const nodes: BlockMachine[] = [];
    this.ring = new Ring(world, nodes);
    const components = { world, ring: this.ring, logs: this.logs, machines: this.servers };
    this.servers.push(...ids.map((id) => new MetaMachine(components, id)));
    nodes.push(...['b1', 'b2', 'b3'].map((id) => new BlockMachine(world, id, this.#addresses)));
  }

  get #addresses(): string[] {
    return this.servers.map(({ address }) => address);
  }

  mount(options: Omit<MountOptions, 'addresses'>): Mount {
    return new Mount(this.world, this.ring, { ...options, addresses: this.#addresses });
  }

  addUser(): void {
    const mount = this.mount({ name: `m${this.users.length + 1}`, worksAhead: this.chance(0.85) });
    this.users.push(new User(this.world, this.ledger, mount));
  }

  // Luck

  chance(probability: number): boolean {
    return this.random.next() < probability;
  }

  between(low: number, high: number): number {
    return low + this.random.below(high - low + 1);
  }

  pick<T>(items: readonly T[]): T {
    return defined(items[this.random.below(items.length)], 'there is a choice');
  }

  shuffled<T>(items: readonly T[]): T[] {
    const left = [...items];
    return items.flatMap(() => left.splice(this.random.below(left.length), 1));
  }

  // Time

  sleep(ms: number): Promise<void> {
    return this.#operator.sleep(ms);
  }

  /** Waits until `find` gives a value. Throws a Violation of `check` if that takes too long. */
  async until<T>(
    check: string,
    what: string,
    find: () => T | undefined | false | Promise<T | undefined | false>,
  ): Promise<T> {
    for (const endMs = this.world.nowMs + WAIT_MS_MAX; this.world.nowMs < endMs; await this.sleep(POLL_MS)) {
      const found = await find();
      if (found !== undefined && found !== false) return found;
    }
    throw new Violation(check, `in vain: ${what}; ${this.problems().join('; ')}`);
  }

  /** Lets the programs work. A server or a block node may crash meanwhile, and is started again. */
  async work(msMin: number, msMax: number): Promise<void> {
    const ms = this.between(msMin, msMax);
    if (this.chance(this.world.options.crashes)) {
      await this.sleep(this.random.below(ms));
      const machine = this.pick([
        ...this.servers.filter(({ replica }) => replica),
        this.pick(this.ring.nodes),
      ]);
      this.world.counts.crashes++;
      if (machine instanceof BlockMachine) machine.crash();
      else machine.stop(this.chance(0.5));
      await this.sleep(this.random.below(1_000));
      machine.start();
      await this.leader();
    }
    await this.sleep(ms);
  }

  /** A mount with pending changes stops for `ms`, by a signal or with its whole machine. */
  async pause(user: User, ms: number): Promise<void> {
    const { process } = user.mount;
    if (process.paused) return;
    await user.burst();
    // In the last 20 ms of these, the batch may be under way.
    if (this.chance(0.5)) await this.sleep(this.between(0, 220));
    const suspends = this.chance(0.5);
    const pending = user.mount.meta.stats().changesPending;
    this.world.trace(
      `${process.name} ${suspends ? 'sleeps' : 'is stopped'} for ${ms} ms, with ${pending} changes`,
    );
    if (suspends) process.suspend(ms);
    else process.pause(ms);
  }

  /** Sometimes a mount misses the beginning of a step. */
  async maybePause(): Promise<void> {
    if (this.chance(this.world.options.sleepers)) {
      await this.pause(this.pick(this.users), this.between(500, 8_000));
    }
  }

  // The cluster

  /** All that `ringfs status` would complain of. */
  problems(): string[] {
    return [...this.servers, ...this.ring.nodes].flatMap((machine) => {
      const problem = machine.problem();
      return problem === undefined ? [] : [`${machine.id}: ${problem}`];
    });
  }

  /** The leader among the servers with the right metadata. */
  findLeader(): MetaMachine | undefined {
    return this.servers.find(({ replica, disk }) => !disk.isWrong && replica?.leaseValid() === true);
  }

  leader(): Promise<MetaMachine> {
    return this.until('recovery', 'a leader is elected', () => this.findLeader());
  }

  /** Repeats a request until a leader answers with a value, as the commands of the product do. */
  ask<T>(what: string, request: (leader: RunningServer) => Promise<T | undefined>): Promise<T> {
    return this.until('recovery', what, async () => {
      const running = this.findLeader()?.running;
      try {
        return running && (await request(running));
      } catch (error) {
        if (isTransient(error) || error instanceof MemberChangeLaterError) return undefined;
        throw error;
      }
    });
  }

  stopServers(): void {
    for (const server of this.servers) server.stop();
  }

  async startServers(): Promise<void> {
    for (const server of this.shuffled(this.servers)) {
      server.start();
      await this.sleep(this.random.below(300));
    }
  }

  /** Removes a server from the cluster, and adds it again with an empty disk. */
  async rejoin(server: MetaMachine): Promise<void> {
    const { id, address } = server;
    const change = (
      wanted: boolean,
      request: NonNullable<ChangeMembersRequest['change']>,
    ): Promise<boolean> =>
      this.ask(`${request.$case} ${id}`, async ({ replica }) => {
        if (replica.members().some((member) => member.id === id) === wanted) return true;
        await replica.changeMembers(request);
        return true;
      });
    server.stop();
    await change(false, { $case: 'remove', value: { id, force: false } });
    server.disk = new MetaDisk(this.world);
    server.joins = true;
    server.start();
    await change(true, { $case: 'add', value: { id, address, learner: false } });
    await this.until('recovery', `${id} becomes a voter`, () => server.replica?.status().voters.includes(id));
  }
}
