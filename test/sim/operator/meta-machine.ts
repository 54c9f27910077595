import type { ServerId } from '../../../src/base/ids.ts';
import type { InitialMembers } from '../../../src/core/bootstrap/decide.ts';
import { LEVEL_MAX } from '../../../src/core/namespace/level.ts';
import type { BootstrapReply } from '../../../src/gen/ringfs/v1/admin.ts';
import { MetaServer } from '../../../src/server/meta/meta-server.ts';
import { DataDirectoryError } from '../../../src/server/meta/raft/errors.ts';
import { RaftReplica } from '../../../src/server/meta/raft/raft-replica.ts';
import {
  Bootstrap,
  BootstrapRefusedError,
  bootstrapReply,
} from '../../../src/server/meta/voters/bootstrap.ts';
import { SHORT_PATIENCE_MS } from '../../support/meta/patience.ts';
import { addressOf } from '../cluster/server.ts';
import { SimLogger, type SimProcess } from '../harness/world.ts';
import type { LogChecks } from './log-checks.ts';
import { MetaDisk } from './meta-disk.ts';
import type { Ring } from './ring.ts';
import { CLUSTER_ID, GRACE_MS, type OperatorWorld } from './world.ts';

/** Small, so that a server that was away gets a snapshot. */
const LOG_LIMITS = { bytesMax: 1 << 20, entriesMax: 60, entriesKept: 20 };

export interface RunningServer {
  readonly replica: RaftReplica;
  readonly server: MetaServer;
}

export interface MetaMachineComponents {
  readonly world: OperatorWorld;
  readonly ring: Ring;
  readonly logs: LogChecks;
  readonly machines: readonly MetaMachine[];
}

/**
 * A machine with the role `meta`. The operator changes its disk and its release while it is off.
 */
export class MetaMachine {
  readonly id: ServerId;
  readonly address: string;
  readonly #c: MetaMachineComponents;
  #process: SimProcess | undefined;
  #running: RunningServer | undefined;
  disk: MetaDisk;
  /** The highest level that the installed release knows. */
  levelMax = LEVEL_MAX;
  /** Started with --join instead of --peers. */
  joins = false;
  /** Why the last start has ended. */
  refusal: string | undefined;

  constructor(components: MetaMachineComponents, id: string) {
    this.#c = components;
    this.id = id as ServerId;
    this.address = addressOf(id);
    this.disk = new MetaDisk(components.world);
  }

  get replica(): RaftReplica | undefined {
    return this.#running?.replica;
  }

  get running(): RunningServer | undefined {
    return this.#running;
  }

  /** What `ringfs status` would show for this server. Undefined: `ok`. */
  problem(): string | undefined {
    if (this.#running === undefined) return this.refusal ?? 'down';
    const { replica, server } = this.#running;
    const { status, detail } = replica.health();
    if (status !== 'ok') return detail;
    return replica.leader() === undefined ? 'no leader' : server.doubt();
  }

  start(): void {
    if (this.#process !== undefined) return;
    const { world } = this.#c;
    const process = world.spawn(this.address);
    this.#process = process;
    this.refusal = undefined;
    world.trace(`${this.id} starts with ${this.disk.instanceId}, and knows level ${this.levelMax}`);
    const started = this.#start(process).catch((error: unknown) => {
      if (!process.alive) return;
      if (!(error instanceof BootstrapRefusedError || error instanceof DataDirectoryError)) throw error;
      world.trace(`${this.id} refuses to start: ${error.message}`);
      world.counts.refusedStarts++;
      this.stop();
      this.refusal = error.message;
    });
    world.background(started);
  }

  /** `power`: what was not synced may be lost. */
  stop(power = false): void {
    const process = this.#process;
    if (process === undefined) return;
    const { world } = this.#c;
    world.trace(`${this.id} ${power ? 'loses power' : 'stops'}`);
    this.#process = undefined;
    this.#running = undefined;
    world.kill(process);
    world.links.detach(this.id);
    this.disk.crash(power);
  }

  get #peers(): { readonly id: ServerId; readonly address: string }[] {
    return this.joins ? [] : this.#c.machines.map(({ id, address }) => ({ id, address }));
  }

  async #start(process: SimProcess): Promise<void> {
    const { world, ring, logs } = this.#c;
    const { id, address, disk, levelMax } = this;
    const logger = new SimLogger(process);
    const random = world.random(`${id} ${world.moment()}`);
    const initialMembers = disk.initialMembers ?? (this.joins ? {} : await this.#bootstrap(process));
    const replica = new RaftReplica(
      {
        ...{ timers: process, random, logger },
        transport: world.links.transport(id, process, () => undefined),
        storage: disk.storage(process, logs.observer(id, disk)),
        beforeTakingPart: () => {
          disk.initialMembers = initialMembers;
        },
        onFailed: (reason) => world.expect(!process.alive, 'replica-failed', `${id}: ${reason}`),
      },
      { id, clusterId: CLUSTER_ID, members: this.#peers, replicas: 3, levelMax, logLimits: LOG_LIMITS },
    );
    const server = new MetaServer(
      {
        ...{ replica, timers: process, random, logger },
        blocks: ring.client(process, () => replica.appliedIndex()),
        garbage: { graceMs: GRACE_MS, deleteCopies: ring.deletesOf(process, disk) },
      },
      { patienceMs: SHORT_PATIENCE_MS },
    );
    server.start();
    await replica.start();
    if (!process.alive) return;
    this.#running = { replica, server };
    world.network.listen(address, server.accept);
    world.links.attach({ id, address, process, receiver: replica });
  }

  #bootstrap(process: SimProcess): Promise<InitialMembers> {
    const ask = async (address: string): Promise<BootstrapReply> => {
      await process.sleep(2);
      const peer = this.#c.machines.find((machine) => machine.address === address);
      if (peer === undefined || peer.#process === undefined) throw new Error('connection refused');
      const { instanceId, initialMembers } = peer.disk;
      const self = { id: peer.id, clusterId: CLUSTER_ID, instanceId };
      return bootstrapReply(self, { meta: true, peers: peer.#peers, initialMembers });
    };
    return new Bootstrap(
      { ask, timers: process, logger: new SimLogger(process) },
      { id: this.id, instanceId: this.disk.instanceId, clusterId: CLUSTER_ID, peers: this.#peers },
    ).decided(new AbortController().signal);
  }
}
