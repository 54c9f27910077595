import { MetaObserver, ReportRefused } from '../../../src/client/meta/meta-observer.ts';
import { LEVEL_MAX } from '../../../src/core/namespace/level.ts';
import type { KnownCluster } from '../../../src/gen/ringfs/v1/namespace.ts';
import { ClusterPin } from '../../../src/server/block/cluster-pin.ts';
import { Reconcile } from '../../../src/server/block/reconcile.ts';
import { MemoryBlockStore } from '../../support/blocks/memory-block-store.ts';
import { addressOf } from '../cluster/server.ts';
import { SimLogger, type SimProcess } from '../harness/world.ts';
import { CLUSTER_ID, GRACE_MS, type OperatorWorld } from './world.ts';

export const REPORT_INTERVAL_MS = 1_000;
const CAPACITY_BYTES = 2 ** 40;

/** The folder of a block store, with its pin. */
export class BlockDisk {
  readonly store = new MemoryBlockStore();
  pin: KnownCluster | undefined;

  image(): BlockDisk {
    const image = new BlockDisk();
    image.pin = this.pin;
    for (const [id, data] of this.store.blocks) image.store.blocks.set(id, data);
    for (const [id, index] of this.store.uploadedAt) image.store.uploadedAt.set(id, index);
    return image;
  }
}

/** A machine with the role `block`, as the metadata servers see it: its reports and its copies. */
export class BlockMachine {
  readonly id: string;
  readonly address: string;
  readonly #world: OperatorWorld;
  readonly #contacts: readonly string[];
  #running: { readonly process: SimProcess; readonly pin: ClusterPin } | undefined;
  disk = new BlockDisk();
  /** The disk before the first step of the operator. */
  firstImage = new BlockDisk();
  /** The highest level that the installed release knows. */
  levelMax = LEVEL_MAX;
  /** When the last report was sent that a leader has accepted. */
  acceptedMs = Number.NEGATIVE_INFINITY;

  constructor(world: OperatorWorld, id: string, contacts: readonly string[]) {
    this.#world = world;
    this.id = id;
    this.address = addressOf(id);
    this.#contacts = contacts;
  }

  get knownIndex(): number {
    return this.#running?.pin.claim(0).known?.index ?? 0;
  }

  get runs(): boolean {
    return this.#running !== undefined;
  }

  /** What `ringfs status` would show for this node. Undefined: `ok`. */
  problem(): string | undefined {
    return this.#running === undefined ? 'down' : this.#running.pin.problem;
  }

  start(): void {
    if (this.runs) return;
    const world = this.#world;
    const { id, address, disk } = this;
    world.trace(`${id} starts with ${disk.store.blocks.size} copies, and knows level ${this.levelMax}`);
    const process = world.spawn(address);
    const parts = { timers: process, logger: new SimLogger(process) };
    const save = async (known: KnownCluster): Promise<void> => {
      await process.sleep(1);
      disk.pin = known;
    };
    const pin = new ClusterPin(
      { ...parts, store: { stored: disk.pin, save } },
      { blocks: disk.store.blocks.size },
    );
    const observer = (pinned?: ClusterPin): MetaObserver =>
      new MetaObserver(
        {
          ...parts,
          pin: pinned,
          connector: world.network.connector(address),
          random: world.random(`${id} ${world.moment()}`),
        },
        { addresses: this.#contacts, name: id, clusterId: CLUSTER_ID },
      );
    const reconciler = observer(pin);
    new Reconcile(
      { ...parts, store: disk.store, report: (copies) => reconciler.reconcile(copies), nodes: () => 1 },
      { intervalMs: 2 * GRACE_MS },
    ).start();
    this.#running = { process, pin };
    world.background(this.#report(process, observer(), pin));
  }

  /** Stores the pin, as a server does that is told to stop. */
  async stop(): Promise<void> {
    await this.#running?.pin.save();
    this.crash();
  }

  crash(): void {
    if (this.#running === undefined) return;
    this.#world.trace(`${this.id} stops`);
    this.#world.kill(this.#running.process);
    this.#running = undefined;
  }

  async #report(process: SimProcess, observer: MetaObserver, pin: ClusterPin): Promise<never> {
    const { id, address, disk, levelMax } = this;
    for (;;) {
      const sentMs = this.#world.nowMs;
      const holdsBlocks = disk.store.blocks.size > 0;
      const node = {
        id,
        address,
        capacityBytes: CAPACITY_BYTES,
        usedBytes: holdsBlocks ? 2 ** 20 : 0,
        virtualNodes: 1,
      };
      try {
        const reply = await observer.report(node, { ...pin.claim(disk.store.blocks.size), levelMax });
        if (reply.cluster !== undefined) await pin.accepted(reply.cluster);
        this.acceptedMs = sentMs;
      } catch (error) {
        // After other errors there was no leader.
        if (error instanceof ReportRefused) pin.refused(error.message);
      }
      await process.sleep(REPORT_INTERVAL_MS);
    }
  }
}
