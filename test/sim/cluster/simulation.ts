import type { Ino } from '../../../src/base/ids.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import type { Random } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { MetaReply, MetaRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import type { RpcConnector, RpcMessage } from '../../../src/ports/rpc.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import { mkdir, mkfile, setAttr } from '../../support/namespace/namespace-ops.ts';
import { MemoryNetwork, type MemoryNetworkOptions } from '../../support/net/memory-rpc.ts';
import type { FileCall } from '../../support/oracles/file-model.ts';
import type { TreeInput } from '../../support/oracles/tree-model.ts';
import { drawsPolicy } from '../harness/leader-policies.ts';
import { Over, Passage } from '../harness/passage.ts';
import { SimProcess, Violation } from '../harness/world.ts';
import { ClusterChecks } from './checks.ts';
import { SimClient, type SimClientComponents } from './client.ts';
import { type Breakable, Faults } from './faults.ts';
import { directoryName, type Playground } from './file-user.ts';
import { GrayFaults } from './gray-faults.ts';
import { GrayWires } from './gray-wires.ts';
import { Histories } from './histories.ts';
import { RaftLinks } from './links.ts';
import { MACHINE_RIGHTS } from './machine-key.ts';
import type { Mutation } from './mutation.ts';
import type { SimCounts, SimOptions } from './options.ts';
import { addressOf, SimServer, type SimServerComponents } from './server.ts';
import { startTenant } from './tenant.ts';
import { type SharedTree, TREE_NAMES } from './tree-user.ts';
import { SimWorld } from './world.ts';

export const CLUSTER_ID = '6f1c1c1e-0000-4000-8000-000000000001';
const SERVERS_EVER_MAX = 8;
/** A new cluster must serve within this time. */
const BEGIN_MS_MAX = 30_000;
/** After the repairs, all operations must end and all replicas must agree within this time. */
const HEAL_MS_MAX = 60_000;
const AUDIT_RETRY_MS = 100;
const LEASE_CHECK_MS = 50;

export interface RunOptions {
  /** A planted mistake that a check has to find. */
  readonly mutation?: Mutation;
  /** Enables only these checks. Default: all. */
  readonly only?: readonly string[];
  readonly onTrace?: (line: string) => void;
}

export interface RunResult {
  readonly seed: number;
  readonly violation: Violation | undefined;
  readonly counts: SimCounts;
  /** Equal for equal seeds and options. */
  readonly digest: string;
  readonly lastLines: readonly string[];
}

/** Runs the whole metadata path in virtual time. `seed` determines all random choices. */
export async function runSimulation(
  seed: number,
  options: SimOptions,
  run: RunOptions = {},
): Promise<RunResult> {
  const simulation = new Simulation(seed, options, run);
  await simulation.run();
  const { world } = simulation;
  world.counts.simulatedMs = Math.round(world.nowMs);
  return {
    seed,
    violation: world.violation,
    counts: world.counts,
    digest: world.digest(),
    lastLines: world.lastLines,
  };
}

/** Repeats a read until it has an answer. */
async function untilAnswered<T>(auditor: SimClient, read: () => Promise<T | undefined>): Promise<T> {
  for (;;) {
    const output = await read();
    if (output !== undefined) return output;
    await auditor.process.sleep(AUDIT_RETRY_MS);
  }
}

/** Reads each inode that has a path. */
async function auditTree(auditor: SimClient, group: number, tree: SharedTree): Promise<void> {
  const read = (input: TreeInput) =>
    untilAnswered(auditor, () => auditor.performInTree(group, input, 'auditor'));
  const labels = new Set(tree.roots);
  for (const label of labels) {
    await read({ kind: 'getattr', label });
    if (tree.inodes.get(label)?.isDirectory !== true) continue;
    await read({ kind: 'readdir', label });
    for (const name of TREE_NAMES) {
      const found = await read({ kind: 'find', parent: label, name });
      if (found.ok && found.value !== 'none') labels.add(Number(found.value));
    }
  }
}

class Simulation implements Breakable {
  readonly world: SimWorld;
  readonly #network: MemoryNetwork<MetaRequest, MetaReply>;
  readonly #links: RaftLinks;
  readonly #wires: GrayWires;
  readonly #checks: ClusterChecks;
  readonly #histories: Histories;
  readonly #processes = new Map<string, SimProcess>();
  readonly #servers = new Map<string, SimServer>();
  readonly #clients = new Map<string, SimClient>();
  readonly #playground: Playground;
  readonly #mutation: Mutation | undefined;
  readonly #passage: Passage;
  #clientsEver = 0;

  constructor(seed: number, options: SimOptions, run: RunOptions) {
    this.world = new SimWorld(seed, options, run);
    this.#passage = new Passage(this.world, () => {
      this.world.counts.events += 1;
    });
    this.#mutation = run.mutation;
    this.#network = this.#makeNetwork('network', {
      copyRequest: (m: MetaRequest) => MetaRequest.decode(MetaRequest.encode(m).finish()),
      copyReply: (m: MetaReply) => MetaReply.decode(MetaReply.encode(m).finish()),
    });
    this.#wires = new GrayWires(this.#makeNetwork('checks', {}));
    this.#links = new RaftLinks(this.world, CLUSTER_ID);
    this.#links.tampering = this.#mutation?.links?.(this.world) ?? {};
    this.#links.passes = (m) => this.#wires.passes(m, addressOf(m.from), addressOf(m.to));
    this.#checks = new ClusterChecks(this.world);
    this.#histories = new Histories(this.world);
    const files = Array.from({ length: options.groups }, () => []);
    const deserted = (): number[] =>
      [...this.#clients.values()].flatMap(({ process, home }) =>
        options.holderPauses > 0 && process.paused ? [home] : [],
      );
    this.#playground = { directories: new Map(), files, lockFiles: [], trees: [], deserted };
  }

  #makeNetwork<Req extends RpcMessage, Res extends RpcMessage>(
    purpose: string,
    copies: MemoryNetworkOptions,
  ): MemoryNetwork<Req, Res> {
    const { world } = this;
    const random = world.random(purpose);
    const clock = { rate: 1, wallMs: 0 };
    const dead = new SimProcess(world, 'dead', clock);
    dead.alive = false;
    return new MemoryNetwork<Req, Res>(
      { timers: new SimProcess(world, 'network', clock) },
      {
        latencyMs: () => 0.1 + random.next() * world.options.delayMs,
        bunches: () => world.options.bunching > 0 && random.next() < world.options.bunching,
        keepaliveMs: 1_500,
        endsLate: world.options.lateEnds > 0,
        process: (name) => {
          const process = this.#processes.get(name) ?? dead;
          return { timers: process, run: (action) => process.run(action) };
        },
        ...copies,
      },
    );
  }

  async run(): Promise<void> {
    try {
      await this.#begin();
      if (this.#mutation?.faults === undefined) new Faults(this).start();
      else this.#mutation.faults(this);
      if (this.world.options.monitored > 0) new GrayFaults(this, this.#wires).start();
      await this.#passage.pass(this.world.options.seconds * 1_000);
      await this.#heal();
      await this.#audit();
      this.#checks.changes.check((name) => this.#clients.has(name));
      this.#histories.check();
    } catch (error) {
      if (!(error instanceof Over)) {
        const why = error instanceof Error ? error.stack : String(error);
        this.world.fail(new Violation('simulation', `the simulator itself failed: ${why}`, { cause: error }));
      }
    } finally {
      for (const process of this.#processes.values()) process.alive = false;
    }
  }

  // Phases

  async #begin(): Promise<void> {
    const { servers, clients, fibers } = this.world.options;
    const founders = Array.from({ length: servers }, (_, i) => `s${i + 1}`);
    for (const id of founders) this.#makeServer(id, founders).start();
    // A machine must not connect before the cluster knows its key.
    const early = this.world.options.machineKeys > 0 ? 1 : clients;
    for (let i = 0; i < early; i++) this.#makeClient();
    const [first] = this.#clients.values();
    if (first === undefined) throw new RangeError('a run needs at least one client');
    await this.#resolve(this.#prepare(first), BEGIN_MS_MAX, 'the beginning');
    for (let i = early; i < clients; i++) this.#makeClient();
    for (const client of this.#clients.values()) client.start(fibers);
    this.#watchLeases();
  }

  async #prepare(client: SimClient): Promise<void> {
    const { directories, lockFiles } = this.#playground;
    for (let group = 0; group < this.world.options.groups; group++) {
      for (let index = 0; index < Math.max(2, this.world.options.directories); index++) {
        const name = directoryName(group, index);
        const { results } = await client.commit([mkdir(ROOT_INO, name)]);
        directories.set(name, results[0]!.ino as Ino);
      }
      const made = await client.commit([mkdir(ROOT_INO, `locks${group}`)]);
      const { results } = await client.commit([mkfile(made.results[0]!.ino, 'lock')]);
      lockFiles.push(results[0]!.ino as Ino);
      // No name changes later then, so the two common files stay.
      for (const name of this.world.options.owning === 1 ? ['n0', 'n1'] : []) {
        await client.perform(group, { kind: 'create', path: `g${group}a/${name}`, id: name }, client.name);
      }
      if (this.world.options.nesting > 0) await this.#prepareTree(client, group);
    }
    if (this.world.options.machineKeys > 0) await this.#admitMachines(client);
    if (!drawsPolicy(this.world, this.world.options.foolishLeaders)) return;
    const cluster = { admin: client, leader: () => this.leader()?.replica, addresses: this.#addresses() };
    await startTenant(this.#clientComponents(), cluster);
  }

  async #admitMachines(client: SimClient): Promise<void> {
    await client.commit([setAttr(ROOT_INO, { mode: 0o1777 })]);
    await client.client.durable();
    for (;;) {
      const replica = this.leader()?.replica;
      const added =
        replica && proposeCommand(replica, { $case: 'setClient', value: { client: MACHINE_RIGHTS } });
      if ((await added?.catch(() => undefined)) !== undefined) return;
      await client.process.sleep(AUDIT_RETRY_MS);
    }
  }

  /** Two roots, so that directories move from one delegation to another. */
  async #prepareTree(client: SimClient, group: number): Promise<void> {
    const tree: SharedTree = { roots: [-1, -2], inodes: new Map(), lastChanged: -2, counter: 0 };
    for (const root of tree.roots) {
      const { results } = await client.commit([mkdir(ROOT_INO, `tree${group}${root}`)]);
      tree.inodes.set(root, { ino: results[0]!.ino as Ino, isDirectory: true });
    }
    this.#playground.trees.push(tree);
  }

  /**
   * Repairs everything. All operations and recalls must then end, clients must have sent or
   * replayed their changes, and all members must agree.
   */
  async #heal(): Promise<void> {
    this.world.trace('all faults are repaired');
    this.world.healing = true;
    this.#network.heal();
    this.#links.calm();
    this.#wires.mend();
    for (const server of this.#servers.values()) server.mend();
    const quiet = (): boolean => {
      for (const { running, client } of this.#clients.values()) {
        if (running > 0 || client.stats().changesPending > 0) return false;
      }
      return this.#agree() && this.leader()?.isRecalling === false;
    };
    await this.#passage.until(
      quiet,
      HEAL_MS_MAX,
      () => `operations do not end, or replicas do not agree: ${this.#state()}`,
    );
  }

  #agree(): boolean {
    const leader = this.leader()?.replica;
    if (leader === undefined) return false;
    const { voters, learners, lastIndex, commitIndex } = leader.status();
    if (commitIndex !== lastIndex) return false;
    return [...voters, ...learners].every((id) => {
      const replica = this.#servers.get(id)?.replica;
      return replica?.health().status === 'ok' && replica.appliedIndex() === lastIndex;
    });
  }

  #state(): string {
    const lines: string[] = [];
    for (const server of this.#servers.values()) {
      const { replica } = server;
      const what =
        replica === undefined ? 'down' : JSON.stringify({ ...replica.status(), ...replica.health() });
      lines.push(`${server.id}: ${what}`);
    }
    for (const client of this.#clients.values()) {
      lines.push(`${client.name}: ${client.running} callers, ${JSON.stringify(client.client.stats())}`);
    }
    return lines.join('\n');
  }

  #countWays(client: MetaClient): void {
    const { changesAhead, locksAhead, relayed, changesReplayed, conflicts } = client.stats();
    this.world.counts.replayed += changesReplayed;
    this.world.counts.conflicts += conflicts;
    this.world.counts.changesAhead += changesAhead;
    this.world.counts.locksAhead += locksAhead;
    this.world.counts.relayed += relayed;
  }

  /** A new client reads the whole tree. That recalls each delegation, and each recall must end. */
  async #audit(): Promise<void> {
    for (const { client } of this.#clients.values()) {
      this.#countWays(client);
    }
    const auditor = this.#makeClient();
    const read = (group: number, input: FileCall) =>
      untilAnswered(auditor, () => auditor.perform(group, input, 'auditor'));
    const look = async (): Promise<void> => {
      for (let group = 0; group < this.world.options.groups; group++) {
        for (const side of ['a', 'b']) {
          await read(group, { kind: 'list', directory: `g${group}${side}` });
        }
        for (const file of this.#playground.files[group]!) {
          await read(group, { kind: 'stat', file });
          await read(group, { kind: 'read', file });
        }
      }
      for (const [group, tree] of this.#playground.trees.entries()) await auditTree(auditor, group, tree);
    };
    await this.#resolve(look(), HEAL_MS_MAX, 'the audit');
    await this.#passage.until(
      () => this.#agree(),
      HEAL_MS_MAX,
      () => `replicas do not agree: ${this.#state()}`,
    );
  }

  /** Two valid leases at one time would let two leaders answer. */
  #watchLeases(): void {
    const holders = [...this.#servers.values()].filter(
      ({ replica, process }) => replica?.leaseValid() === true && process?.paused === false,
    );
    if (holders.length > 1) {
      this.world.fail(new Violation('lease', `held by ${holders.map(({ id }) => id).join(' and ')}`));
    }
    this.world.queue.after(LEASE_CHECK_MS, () => this.#watchLeases());
  }

  #resolve<T>(promise: Promise<T>, limitMs: number, what: string): Promise<T> {
    return this.#passage.resolve(promise, limitMs, () => `${what} does not end: ${this.#state()}`);
  }

  // Breakable

  servers(): readonly SimServer[] {
    return [...this.#servers.values()].filter((server) => !server.retired);
  }

  leader(): SimServer | undefined {
    const term = ({ replica }: SimServer): number => (replica?.isLeader() ? replica.status().term : 0);
    return this.servers()
      .filter((server) => server.replica?.isLeader())
      .sort((a, b) => term(b) - term(a))[0];
  }

  addServer(): SimServer | undefined {
    if (this.#servers.size >= SERVERS_EVER_MAX) return undefined;
    return this.#makeServer(`s${this.#servers.size + 1}`, []);
  }

  clientNames(): readonly string[] {
    return [...this.#clients.keys()];
  }

  hasPendingChanges(client: string): boolean {
    return (this.#clients.get(client)?.client.stats().changesPending ?? 0) > 0;
  }

  clientProcess(name: string): SimProcess | undefined {
    return this.#clients.get(name)?.process;
  }

  crashClient(name: string): void {
    const client = this.#clients.get(name);
    if (client === undefined) return;
    this.#countWays(client.client);
    this.world.trace(`${name} dies`);
    client.kill();
    this.#clients.delete(name);
    this.#network.kill(name);
    this.#makeClient().start(this.world.options.fibers);
  }

  unmountClient(name: string): void {
    const client = this.#clients.get(name);
    this.world.trace(`${name} is unmounted`);
    client?.process.run(() => void client.leave().then(() => this.crashClient(name)));
  }

  cutRaft(from: string, to: string): void {
    this.#links.network.cut(from, to);
  }

  healRaft(from: string, to: string): void {
    this.#links.network.heal(from, to);
  }

  slowRaft(from: string, to: string, delayMs: number): void {
    this.#links.network.slow(from, to, delayMs);
  }

  cutRpc(from: string, to: string, bothWays: boolean): void {
    if (bothWays) this.#network.partition([from], [to]);
    else this.#network.cutOneWay(from, to);
  }

  healRpc(): void {
    this.#network.heal();
  }

  breakStreams(name: string): void {
    this.#network.breakStreams(name);
  }

  anyProcess(random: Random): SimProcess | undefined {
    const all = [...this.#processes.values()];
    return all[random.below(all.length)];
  }

  // Construction

  #makeServer(id: string, founders: readonly string[]): SimServer {
    const components: SimServerComponents = {
      world: this.world,
      network: this.#network,
      links: this.#links,
      checks: this.#checks,
      wires: this.#wires,
      processes: this.#processes,
      wrapReplica: (replica) => this.#mutation?.replica?.(replica, this.world) ?? replica,
    };
    const server = new SimServer(components, { id, clusterId: CLUSTER_ID, founders });
    this.#mutation?.disk?.(server.disk, id);
    this.#servers.set(id, server);
    return server;
  }

  #clientComponents(): SimClientComponents {
    const connector = (name: string): RpcConnector<MetaRequest, MetaReply> => {
      const real = this.#network.connector(name);
      return this.#mutation?.connector?.(real) ?? real;
    };
    return {
      world: this.world,
      checks: this.#checks,
      histories: this.#histories,
      connector,
      parts: this.#mutation?.parts,
      processes: this.#processes,
    };
  }

  #addresses(): string[] {
    return Array.from({ length: this.world.options.servers }, (_, i) => addressOf(`s${i + 1}`));
  }

  #makeClient(): SimClient {
    this.#clientsEver += 1;
    const { machineKeys } = this.world.options;
    const isMachine =
      machineKeys > 0 &&
      this.#clientsEver > 1 &&
      this.world.random(`key ${this.#clientsEver}`).next() < machineKeys;
    const options = {
      name: `${isMachine ? 'm' : 'c'}${this.#clientsEver}`,
      addresses: this.#addresses(),
      clusterId: CLUSTER_ID,
      home: this.#clientsEver,
    };
    const client = new SimClient(this.#clientComponents(), options, this.#playground);
    this.#clients.set(client.name, client);
    return client;
  }
}
