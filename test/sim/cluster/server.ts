import { equalBytes } from '../../../src/base/bytes.ts';
import { asFsError, ERRNO } from '../../../src/base/errno.ts';
import type { ServerId } from '../../../src/base/ids.ts';
import type { Random } from '../../../src/base/random.ts';
import { ReadPoints } from '../../../src/client/meta/read-points.ts';
import type { MetaReply, MetaRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import { Command } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { RpcStreamHandler } from '../../../src/ports/rpc.ts';
import type { HealthMonitor } from '../../../src/server/health/health-monitor.ts';
import { defaultPolicy } from '../../../src/server/meta/leader/coherence/policy/default-policy.ts';
import { MetaServer } from '../../../src/server/meta/meta-server.ts';
import { DataDirectoryError } from '../../../src/server/meta/raft/errors.ts';
import { RaftReplica } from '../../../src/server/meta/raft/raft-replica.ts';
import type { Replica } from '../../../src/server/meta/replica/replica.ts';
import type { ReplyBody } from '../../../src/server/meta/requests/context.ts';
import { watchedReplica } from '../../../src/server/meta/watched-replica.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { evictSilent } from '../../support/meta/evict-silent.ts';
import { SHORT_PATIENCE_MS } from '../../support/meta/patience.ts';
import { planted } from '../../support/meta/planted-parts.ts';
import type { MemoryNetwork } from '../../support/net/memory-rpc.ts';
import { drawPolicy, withEagerGrants } from '../harness/leader-policies.ts';
import { SimLogger, SimProcess, Violation } from '../harness/world.ts';
import type { ClusterChecks } from './checks.ts';
import { SimDisk } from './disk.ts';
import type { GrayWires } from './gray-wires.ts';
import type { RaftLinks } from './links.ts';
import { isRefusal } from './machine-key.ts';
import { startMonitor } from './monitor.ts';
import { principalOf } from './tenant.ts';
import type { SimWorld } from './world.ts';

export interface SimServerComponents {
  readonly world: SimWorld;
  readonly network: MemoryNetwork<MetaRequest, MetaReply>;
  readonly links: RaftLinks;
  readonly checks: ClusterChecks;
  readonly wires: GrayWires;
  readonly processes: Map<string, SimProcess>;
  /** Inserts planted mistakes between the replica and the metadata server. */
  readonly wrapReplica: (replica: RaftReplica, process: SimProcess) => Replica;
}

export interface SimServerOptions {
  readonly id: string;
  readonly clusterId: string;
  /** Empty: the server waits to be added. */
  readonly founders: readonly string[];
}

type ClientHandler = RpcStreamHandler<MetaRequest, MetaReply>;

const RESTART_MS_MAX = 2_500;

export const addressOf = (id: string): string => `${id}:1`;

/** A machine with its disk. The server process on it dies and is started again. */
export class SimServer {
  readonly id: ServerId;
  readonly address: string;
  readonly disk: SimDisk;
  readonly #c: SimServerComponents;
  readonly #options: SimServerOptions;
  readonly #random: Random;
  readonly #clockRate: number;
  #wallMs = 0;
  #lives = 0;
  #process: SimProcess | undefined;
  #replica: RaftReplica | undefined;
  #server: MetaServer | undefined;
  /** Number of failpoints that the process still passes before it dies. */
  #failpointsLeft: number | undefined;
  /** An injected fault may have stopped the replica. Otherwise a failure is a violation. */
  #mayFail = false;
  #damage: { readonly key: Uint8Array; readonly good: Uint8Array; readonly bad: Uint8Array } | undefined;
  /** So many of the next batches are answered with an error. */
  batchesToRefuse = 0;
  monitor: HealthMonitor | undefined;
  /** Down for good. */
  retired = false;

  constructor(components: SimServerComponents, options: SimServerOptions) {
    const { world } = components;
    this.#c = components;
    this.#options = options;
    this.id = options.id as ServerId;
    this.address = addressOf(options.id);
    this.#random = world.random(`server ${options.id}`);
    this.#clockRate = 1 + (this.#random.next() * 2 - 1) * world.options.drift;
    this.disk = new SimDisk(world.random(`disk ${options.id}`), world.options.diskMs);
    this.disk.slowReads = world.options.slowReads;
    const totalBytes = world.options.diskGib * 2 ** 30;
    if (totalBytes > 0) this.disk.memory.disk = { totalBytes, otherBytes: 0 };
  }

  get process(): SimProcess | undefined {
    return this.#process;
  }

  /** The replica; undefined unless its process lives and has recovered. */
  get replica(): RaftReplica | undefined {
    return this.#replica;
  }

  get isRecalling(): boolean {
    return (this.#server?.stats().delegationRecallsPending ?? 0) > 0;
  }

  evictSilent(leastMs: number): void {
    void evictSilent(this.#server, leastMs);
  }

  start(): void {
    if (this.#process !== undefined || this.retired) return;
    const { world, network, links, checks, processes } = this.#c;
    this.#lives += 1;
    const process = new SimProcess(world, this.address, { rate: this.#clockRate, wallMs: this.#wallMs });
    this.#process = process;
    processes.set(this.address, process);
    world.trace(`${this.id} starts`);
    const logger = new SimLogger(process);
    const replica = this.#makeReplica(process, logger);
    const points = new ReadPoints(
      {
        connector: network.connector(this.address),
        timers: process,
        random: world.random(`points ${this.id} ${this.#lives}`),
        logger,
      },
      { name: `reads at ${this.id}`, clusterId: this.#options.clusterId },
    );
    const server = new MetaServer(
      {
        blocks: new MemoryBlockService(),
        askLeader: points.ask,
        connector: network.connector(this.address),
        replica: this.#c.wrapReplica(replica, process),
        timers: process,
        random: world.random(`meta ${this.id} ${this.#lives}`),
        logger,
      },
      {
        recalledFilesMax: world.options.cachedNames > 0 ? 1 : undefined,
        parts: planted.parts(),
        patienceMs: SHORT_PATIENCE_MS,
        idleRootMs: world.options.loanIdleMs || undefined,
        policy: drawPolicy(world, world.options.foolishLeaders, (view) =>
          withEagerGrants(
            defaultPolicy(view, world.options.filesPerReclaim || undefined),
            world.random(`eager grants ${world.nowMs}`),
            world.options.eagerGrants,
          ),
        ),
        resting:
          world.options.restAfterMs > 0 ? { awakeMax: 0, afterMs: world.options.restAfterMs } : undefined,
      },
    );
    replica.onApplied((batch) => {
      if (process.alive) checks.onOutcomes(this.id, batch, this.disk, replica.status().term);
    });
    network.listen(this.address, (peer) =>
      this.#withRefusals(server.accept(Object.assign(peer, { principal: principalOf(peer.remote) }))),
    );
    server.start();
    this.#server = server;
    if (world.options.monitored > 0) {
      const machine = { ...this.#options, disk: this.disk };
      this.monitor = startMonitor(this.#c.wires, machine, process, () => watchedReplica({ replica, server }));
    }
    replica.start().then(
      () => {
        if (!process.alive) return;
        this.#checkDamage();
        this.#replica = replica;
        links.attach({ id: this.id, address: this.address, process, receiver: replica });
      },
      (error: unknown) => {
        if (process.alive) this.#refused(error);
      },
    );
  }

  #withRefusals(stream: ClientHandler): ClientHandler {
    const expectAllowed = <Reply extends ReplyBody | undefined>(reply: Reply): Reply => {
      if (reply !== undefined && isRefusal(reply)) {
        this.#c.world.fail(new Violation('refused', `${this.id}: ${JSON.stringify(reply)}`));
      }
      return reply;
    };
    return {
      onClose: () => stream.onClose(),
      onRequest: (body, progress) => {
        const mayRefuse = this.batchesToRefuse > 0 && body.$case === 'commit';
        if (!mayRefuse || Command.decode(body.value.command).body?.$case !== 'batch') {
          const reply = stream.onRequest(body, progress);
          return body.$case === 'commit' && this.#c.world.options.machineKeys > 0
            ? reply.then(expectAllowed)
            : reply;
        }
        this.batchesToRefuse -= 1;
        this.#c.world.trace(`${this.id} refuses a batch`);
        return Promise.resolve({ $case: 'error', value: { errno: ERRNO.EINVAL, message: 'planted' } });
      },
    };
  }

  #makeReplica(process: SimProcess, logger: SimLogger): RaftReplica {
    const { world, links, checks } = this.#c;
    const { founders, clusterId } = this.#options;
    const { logMax, logKept } = world.options;
    let replica: RaftReplica | undefined;
    const observer = checks.observer(this.id, this.disk, () => replica?.status().term ?? 0);
    replica = new RaftReplica(
      {
        timers: process,
        random: world.random(`raft ${this.id} ${this.#lives}`),
        logger,
        transport: links.transport(this.id, process, (m) => checks.onSend(this.id, m, this.disk)),
        storage: this.disk.storage(process, observer),
        failpoint: (name) => this.#passFailpoint(process, name),
        onFailed: (reason) => this.#onFailed(process, reason),
      },
      {
        id: this.id,
        clusterId,
        members: founders.map((id) => ({ id: id as ServerId, address: addressOf(id) })),
        replicas: 3,
        stateChecks: { intervalMs: 700, waitMs: 300, auditIntervalMs: 1_500, auditPauseMs: 5 },
        logLimits: { bytesMax: 1 << 20, entriesMax: logMax, entriesKept: logKept },
      },
    );
    return replica;
  }

  #refused(error: unknown): void {
    const { world } = this.#c;
    world.trace(`${this.id} refuses to start: ${(error as Error).message}`);
    world.counts.refusedStarts += 1;
    const damage = this.#damage;
    if (error instanceof DataDirectoryError) {
      if (damage === undefined) {
        world.fail(new Violation('start', `${this.id} refused an undamaged directory: ${error.message}`));
      }
      if (!error.message.includes('damaged')) {
        world.fail(new Violation('start', `${this.id} does not report what is wrong: ${error.message}`));
      }
    } else if (
      !this.#mayFail &&
      !this.disk.readOnly &&
      !(this.disk.full && asFsError(error).code === 'ENOSPC')
    ) {
      // A start may have to write, for example to complete an interrupted step. On a full disk it
      // is tried again.
      world.fail(new Violation('start', `${this.id} did not start: ${String(error)}`, { cause: error }));
    }
    if (damage !== undefined) {
      this.disk.memory.logRows.writeSync([{ type: 'put', key: damage.key, value: damage.good }]);
      this.#damage = undefined;
    }
    this.crash(false);
    this.restartLater();
  }

  /**
   * A successful start must not have read the damaged record. The record may have been dropped, or
   * restored from the durable log.
   */
  #checkDamage(): void {
    if (this.#damage === undefined) return;
    const { key, bad } = this.#damage;
    this.#damage = undefined;
    const now = this.disk.memory.logRows.getSync(key);
    if (now === undefined || !equalBytes(now, bad)) return;
    this.#c.world.fail(new Violation('damage', `${this.id} started from a damaged log`));
  }

  /** Damages a record that a start reads. The damage is undone after that start. */
  damage(): void {
    if (this.#process !== undefined || this.#damage !== undefined) return;
    const rows = this.disk.memory.logRows;
    const all = rows.dumpSync();
    const hit = all[this.#random.below(all.length)];
    if (hit === undefined) return;
    const [key, value] = hit;
    const bad = value.slice();
    const at = this.#random.below(bad.length);
    bad[at] = bad[at]! ^ (1 << this.#random.below(8));
    rows.writeSync([{ type: 'put', key, value: bad }]);
    this.#damage = { key, good: value, bad };
    this.#c.world.trace(`${this.id} has a damaged record`);
  }

  #onFailed(process: SimProcess, reason: string): void {
    if (!process.alive) return;
    const { world } = this.#c;
    world.trace(`${this.id} failed: ${reason}`);
    if (!this.#mayFail && !this.disk.readOnly) {
      world.fail(new Violation('replica-failed', `${this.id}: ${reason}`));
    }
    // The server process does the same.
    process.after(1, () => {
      this.crash(false);
      this.restartLater();
    });
  }

  armFailpoint(passes: number): void {
    this.#failpointsLeft = passes;
  }

  #passFailpoint(process: SimProcess, name: string): void {
    if (!process.alive || this.#failpointsLeft === undefined) return;
    this.#failpointsLeft -= 1;
    if (this.#failpointsLeft > 0) return;
    this.#c.world.trace(`${this.id} dies ${name}`);
    this.#c.world.counts.failpoints += 1;
    this.crash(this.#random.below(2) === 0);
    this.restartLater();
    throw new Error(`died ${name}`);
  }

  failNextRead(): void {
    this.disk.nextReadFails = true;
    this.#mayFail = true;
  }

  jump(ms: number): void {
    this.#wallMs += ms;
    this.#process?.jump(ms);
  }

  /** The process dies. `power`: the machine loses its power too. */
  crash(power: boolean): void {
    const process = this.#process;
    if (process === undefined) return;
    const { world, network, links, processes } = this.#c;
    world.trace(`${this.id} ${power ? 'loses power' : 'dies'}`);
    world.counts.crashes += 1;
    process.alive = false;
    processes.delete(this.address);
    this.#process = undefined;
    this.#replica = undefined;
    this.#failpointsLeft = undefined;
    this.#mayFail = false;
    this.disk.nextReadFails = false;
    links.detach(this.id);
    this.disk.crash(power);
    network.kill(this.address);
    this.#c.wires.network.kill(this.address);
  }

  restartLater(): void {
    const { world } = this.#c;
    const { damage } = world.options;
    world.queue.after(20 + this.#random.below(RESTART_MS_MAX), () => {
      if (this.#process !== undefined) return;
      if (world.healing === false && this.#random.next() < damage) this.damage();
      this.start();
    });
  }

  /** Repairs all faults of this server. */
  mend(): void {
    this.disk.full = false;
    this.disk.stalledUntilMs = 0;
    this.disk.slowerMs = 0;
    this.disk.readOnly = false;
    this.batchesToRefuse = 0;
    this.disk.nextReadFails = false;
    this.#failpointsLeft = undefined;
    if (this.#process === undefined && !this.retired) this.start();
  }

  /** Takes the machine away for good. */
  retire(): void {
    this.retired = true;
    this.crash(false);
  }
}
