import { defined } from '../../../src/base/assert.ts';
import type { Random } from '../../../src/base/random.ts';
import { virtualPositions } from '../../../src/content/ring/virtual-positions.ts';
import type { Position } from '../../../src/core/chord/identifiers.ts';
import type { Lineage } from '../../../src/core/namespace/cluster-copies.ts';
import type { BlockReply, BlockRequest } from '../../../src/gen/ringfs/v1/block.ts';
import type { ServerHealth } from '../../../src/gen/ringfs/v1/health.ts';
import type { BlockNodeReportReply } from '../../../src/gen/ringfs/v1/meta.ts';
import { type BlockCopy, type BlockNodeInfo, BlockNodeMode } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { BlockEntry, BlockStore } from '../../../src/ports/block-store.ts';
import type { DiskProbe } from '../../../src/ports/disk-probe.ts';
import type { OwnDisk } from '../../../src/ports/own-disk.ts';
import { type RpcAcceptor, type RpcConnector, RpcError } from '../../../src/ports/rpc.ts';
import { BlockServer } from '../../../src/server/block/block-server.ts';
import { afterHello } from '../../../src/server/block/greeting.ts';
import { GuardedStore } from '../../../src/server/block/guarded-store.ts';
import type { TierAdapters } from '../../../src/server/block/tiers/tiers.ts';
import { WatchedDisk } from '../../../src/server/disks/watched-disk.ts';
import { OwnHealth } from '../../../src/server/health/own-health.ts';
import type { ReportDetails } from '../../../src/server/meta/leader/block-nodes/block-node-registry.ts';
import { isTransient } from '../../../src/server/meta/replica/replica.ts';
import { CHECKING_POOL } from '../../support/blocks/checking-pool.ts';
import type { MemoryNetwork } from '../../support/net/memory-rpc.ts';
import { SimLogger, SimProcess, Violation, type World } from '../harness/world.ts';
import { DiskStore, SimDisk } from './disk.ts';
import type { BlocksOptions } from './options.ts';
import { slowWorkers } from './workers.ts';

const SCRUB_INTERVAL_MS = 15_000;
const RECONCILE_INTERVAL_MS = 12_000;
const REBUILD_DELAY_MS = 6_000;
const REPORT_INTERVAL_MS = 1_000;

export type Reported = Pick<BlockNodeReportReply, 'nodes' | 'tiers' | 'cluster' | 'verdict'>;
export type SimReport = ReportDetails & { readonly health?: ServerHealth };
export type BlockNetwork = MemoryNetwork<BlockRequest, BlockReply>;

/** The changes of planted mistakes to a node. */
export interface NodeTampering {
  store?(store: BlockStore, world: World): BlockStore;
  acceptor?(acceptor: RpcAcceptor<BlockRequest, BlockReply>): RpcAcceptor<BlockRequest, BlockReply>;
  connector?(connector: RpcConnector<BlockRequest, BlockReply>): RpcConnector<BlockRequest, BlockReply>;
  report?(details: ReportDetails): ReportDetails;
  tiers?(adapters: TierAdapters): TierAdapters;
  probe?(probe: DiskProbe): DiskProbe;
  disk?(disk: OwnDisk): OwnDisk;
  isOut?(told: boolean, wasOut: boolean): boolean;
  /** The store is not really opened again. */
  readonly keepsStore?: boolean;
}

export interface SimNodeComponents {
  readonly world: World;
  readonly network: BlockNetwork;
  readonly processes: Map<string, SimProcess>;
  readonly seeds: () => readonly string[];
  readonly lineage: () => Lineage;
  readonly reconcile: (process: SimProcess, copies: readonly BlockCopy[]) => Promise<number>;
  /** Reports the node's state to the metadata leader. */
  readonly report: (from: SimProcess, info: BlockNodeInfo, details: SimReport) => Promise<Reported>;
  readonly tiers: { adapters(node: SimNode, process: SimProcess, random: Random): TierAdapters } | undefined;
  /** Called after the node dropped an excess copy. */
  readonly onDrop: (node: SimNode, entry: BlockEntry, beganMs: number) => void;
  readonly tampering: NodeTampering;
}

export interface SimMachine {
  readonly name: string;
  /** Default: port 1 of `name`. */
  readonly address?: string;
  /** In proportion to the capacity. */
  readonly virtualNodes: number;
  /** Failure domain. */
  readonly domain: string | undefined;
}

/** A machine with a disk. The production block server runs on it, with interruptions. */
export class SimNode {
  readonly name: string;
  readonly address: string;
  readonly positions: readonly Position[];
  readonly disk: SimDisk;
  readonly #c: SimNodeComponents;
  readonly #options: BlocksOptions;
  readonly #machine: SimMachine;
  process: SimProcess | undefined;
  server: BlockServer | undefined;
  /** Lost for good, with its disk. */
  retired = false;
  /** Removed by an operator. Its copies do not count until it is added again. */
  removed = false;
  leaving = false;
  startedMs = 0;
  /** The node knows that it was removed, and does not serve. */
  #out = false;
  #servers = 0;
  /** Only with `diskFaults`. */
  #guarded: GuardedStore | undefined;
  #files: DiskStore | undefined;
  /** A start waits for the disk. */
  #wouldStart = false;
  #startId = 0;

  constructor(components: SimNodeComponents, options: BlocksOptions, machine: SimMachine) {
    this.#c = components;
    this.#options = options;
    this.#machine = machine;
    this.name = machine.name;
    this.address = machine.address ?? `${machine.name}:1`;
    this.disk = new SimDisk(machine.name);
    this.positions = virtualPositions(machine.name, machine.virtualNodes);
    this.disk.full = false;
  }

  get up(): boolean {
    return this.process !== undefined && !this.leaving;
  }

  /** Blocks may be stored on this disk. */
  get isMember(): boolean {
    return !this.retired && !this.removed;
  }

  /** The node can answer now. */
  get serving(): boolean {
    return this.up && !this.#out && this.isMember && this.process?.paused === false && this.#canRead;
  }

  get #canRead(): boolean {
    const { fault } = this.disk;
    return fault.kind !== 'hung' && fault.kind !== 'dead' && this.#files?.mount === fault.mount;
  }

  /** The node has left the ring because of its disk. */
  get isOut(): boolean {
    return this.server?.ownHealth.leftRing === true;
  }

  get refusal(): string | undefined {
    return this.#guarded?.refusal;
  }

  mendDisk(): void {
    if (this.disk.fault.kind !== undefined) this.#c.world.trace(`the disk of ${this.name} works again`);
    this.disk.fault.end();
    if (this.#wouldStart) this.start();
  }

  start(): void {
    if (this.process !== undefined || this.retired) return;
    this.#wouldStart = this.disk.fault.isBroken;
    if (this.#wouldStart) return;
    const { world, processes } = this.#c;
    const process = new SimProcess(world, this.name, { rate: 1, wallMs: 0 });
    this.process = process;
    this.leaving = false;
    this.#out = false;
    this.startedMs = world.nowMs;
    processes.set(this.address, process);
    world.trace(`start ${this.name}`);
    if (this.#options.diskFaults === 0) this.#listen(process);
    else void this.#watchDisk(process).then(() => this.process === process && this.#listen(process));
  }

  /** Puts the store behind a watch, as the server process does. */
  async #watchDisk(process: SimProcess): Promise<void> {
    const { world, tampering } = this.#c;
    const random = world.random(`disk ${this.name} ${this.#servers}`);
    const probe = this.disk.fault.probeOf(process);
    const parts = { timers: process, logger: new SimLogger(process) };
    const disk = new WatchedDisk({ ...parts, probe: tampering.probe?.(probe) ?? probe }, this.name);
    disk.start();
    let store: BlockStore | undefined;
    this.#startId++;
    this.#guarded = await GuardedStore.open({
      ...parts,
      disk: tampering.disk?.(disk) ?? disk,
      open: async () => {
        if (store === undefined || tampering.keepsStore !== true) store = this.#openStore(process, random);
        return store;
      },
      onReopened: () => {
        this.#startId++;
        this.server?.storeReopened();
      },
    });
  }

  #openStore(process: SimProcess, random: Random): BlockStore {
    const { world, tampering } = this.#c;
    this.#files = new DiskStore(process, this.disk, {
      waitMs: () => random.next() * this.#options.diskMs,
      onDrop: (entry, beganMs) => this.#c.onDrop(this, entry, beganMs),
    });
    return tampering.store?.(this.#files, world) ?? this.#files;
  }

  #listen(process: SimProcess): void {
    const { network, tampering } = this.#c;
    this.#serve(process);
    // Streams outlive a server that is stopped and replaced.
    this.disk.restarted();
    const acceptor: RpcAcceptor<BlockRequest, BlockReply> = () =>
      afterHello('sim', (body, progress) => {
        const serve = () => defined(this.server, 'server of a living node').serve(body, progress);
        return body.$case === 'delete' ? this.disk.collect(body.value.blockIds, serve) : serve();
      });
    network.listen(this.address, tampering.acceptor?.(acceptor) ?? acceptor);
    void this.#report(process);
  }

  #serve(process: SimProcess): void {
    const { world, network, seeds, tampering } = this.#c;
    this.#servers++;
    const random = world.random(`node ${this.name} ${this.#servers}`);
    const connector = network.connector(this.address);
    const tiers = this.#c.tiers?.adapters(this, process, random);
    const { workerDeaths } = this.#options;
    const server = new BlockServer(
      {
        store: this.#guarded ?? this.#openStore(process, random),
        connector: tampering.connector?.(connector) ?? connector,
        ...(workerDeaths > 0 && { workers: slowWorkers(process, random) }),
        buffers: CHECKING_POOL,
        reconcile: (copies) => this.#c.reconcile(process, copies),
        tiers: tiers && (tampering.tiers?.(tiers) ?? tiers),
        timers: process,
        random,
        logger: new SimLogger(process),
      },
      {
        nodeId: this.name,
        address: this.address,
        clusterId: 'sim',
        lineage: this.#c.lineage(),
        seeds,
        virtualNodes: this.#machine.virtualNodes,
        domain: this.#machine.domain,
        replicas: this.#options.replicas,
        scrubIntervalMs: SCRUB_INTERVAL_MS,
        reconcileIntervalMs: RECONCILE_INTERVAL_MS,
        excessGraceMs: this.#options.excessGraceMs,
        awaitRegistry: true,
        rebuildDelayMs: REBUILD_DELAY_MS,
        coldBytesMin: 0,
      },
    );
    this.server = server;
    server.start();
  }

  /** Kills the process. */
  kill(): void {
    if (this.process === undefined) return;
    this.#c.world.trace(`${this.name} dies`);
    this.#end();
  }

  /** Stops the process. It leaves the ring first. */
  async stop(): Promise<void> {
    const { process, server } = this;
    if (process === undefined || server === undefined || this.leaving) return;
    this.#c.world.trace(`${this.name} leaves`);
    this.leaving = true;
    await server.stop();
    if (this.process === process) this.#end();
  }

  #end(): void {
    const { process } = this;
    if (process !== undefined) process.alive = false;
    this.process = undefined;
    this.server = undefined;
    this.leaving = false;
    this.#c.network.kill(this.address);
  }

  /** Reports to the leader at intervals and follows the registry, as the server process does. */
  async #report(process: SimProcess): Promise<void> {
    const { world, tampering } = this.#c;
    const { name: id, address } = this;
    const { virtualNodes, domain } = this.#machine;
    // Real amounts would only cause more commits.
    const info: BlockNodeInfo = { id, address, virtualNodes, domain, capacityBytes: 2 ** 30, usedBytes: 0 };
    for (;;) {
      try {
        const { server } = this;
        if (this.process !== process || this.leaving || server === undefined) return;
        const details = await server.registryDetails();
        const states = await this.#c.report(process, info, {
          ...(tampering.report?.(details) ?? details),
          ...this.#health(server),
        });
        if (this.process === process && !this.leaving) await this.#heed(process, states);
      } catch (error) {
        if (!isTransient(error) && !(error instanceof RpcError)) {
          world.fail(new Violation('simulation', `report of ${id}: ${String(error)}`, { cause: error }));
        }
      }
      await process.sleep(REPORT_INTERVAL_MS);
    }
  }

  #health({ ownHealth }: BlockServer): Pick<SimReport, 'health' | 'startId'> {
    if (this.#guarded === undefined) return {};
    const health = { ...new OwnHealth().report(), ...ownHealth, disks: [this.#guarded.health()] };
    return { health, startId: this.#startId };
  }

  async #heed(process: SimProcess, { nodes, ...rest }: Reported): Promise<void> {
    const removed = nodes.find(({ info }) => info?.id === this.name)?.mode === BlockNodeMode.REMOVED;
    if (removed && !this.#out) {
      this.#c.world.trace(`${this.name} learns that it was removed`);
      this.#out = true;
      await this.server?.stop();
    } else if (!removed && this.#out) {
      this.#out = false;
      this.#serve(process);
    }
    this.server?.setRegistry(nodes, rest);
    const told = rest.verdict?.out.includes(this.name) === true;
    this.server?.setOut(this.#c.tampering.isOut?.(told, this.isOut) ?? told);
  }
}
