import { asFsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { Random } from '../../../src/base/random.ts';
import { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { diskBudget, roomBytes } from '../../../src/core/space/budget.ts';
import { MetaReply, MetaRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import { MetaServer } from '../../../src/server/meta/meta-server.ts';
import { logLimitsOf } from '../../../src/server/meta/raft/compactor.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { planted } from '../../support/meta/planted-parts.ts';
import { bytes, mkdir, mkfile, setXattr, unlink } from '../../support/namespace/namespace-ops.ts';
import { MemoryNetwork } from '../../support/net/memory-rpc.ts';
import { MemoryMetaStorage } from '../../support/raft/memory-meta-storage.ts';
import { ReplicaCluster } from '../../support/raft/replica-cluster.ts';
import type { RunResult, Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';

const DEFAULTS = {
  /** Mounts that work ahead. One more client does not. */
  mounts: 2,
  /** Probabilities in each 100 ms: another server leads, and the streams of a client break. */
  transfers: 0.03,
  streamBreaks: 0.03,
  /** Share of the runs in which another program fills one disk at the start. */
  otherData: 0.25,
};
type SpaceOptions = Readonly<typeof DEFAULTS>;

const MIB = 1024 * 1024;
const DISK_BYTES = 256 * MIB;
const VALUE = new Uint8Array(60 * 1024);
const XATTR = bytes('user.a');
/** Commits that are admitted together may go beyond the room by so much. */
const OVERDRAFT_BYTES_MAX = MIB / 4;
/** The leader refuses early, because it counts entries that were not measured yet. */
const EARLY_BYTES_MAX = 8 * MIB;
const STEPS_MAX = 20_000;

interface Writer {
  readonly meta: MetaClient;
  readonly directory: Ino;
  /** Files that were answered, and whether their attribute was. */
  readonly made: Map<string, boolean>;
  refusedName: string | undefined;
}

/**
 * Clients fill the unequal disks of three real replicas until they get ENOSPC. No disk may go
 * beyond its room. What was answered must be there, and what was refused must not. New clients must
 * read and delete, and then write again.
 */
class SpaceRun {
  readonly cluster: ReplicaCluster;
  readonly counts = { files: 0, changesAhead: 0, transfers: 0, filledDisks: 0 };
  readonly #world: World;
  readonly #options: SpaceOptions;
  readonly #random: Random;
  readonly #storages = new Map<string, MemoryMetaStorage>();
  readonly #network: MemoryNetwork<MetaRequest, MetaReply>;
  /** The disks that other data has not filled. */
  #counted: MemoryMetaStorage[] = [];
  #filling = true;

  constructor(world: World, options: SpaceOptions) {
    this.#world = world;
    this.#options = options;
    this.#random = world.random('events');
    this.cluster = new ReplicaCluster({
      storage: async (id) => this.#makeDisk(id),
      logLimits: logLimitsOf(diskBudget(DISK_BYTES)),
    });
    this.#network = new MemoryNetwork<MetaRequest, MetaReply>(
      { timers: this.cluster.timers },
      {
        latencyMs: () => this.#random.below(10),
        copyRequest: (m: MetaRequest) => MetaRequest.decode(MetaRequest.encode(m).finish()),
        copyReply: (m: MetaReply) => MetaReply.decode(MetaReply.encode(m).finish()),
      },
    );
  }

  /** Each disk has room for mounts to work ahead at first. */
  #makeDisk(id: string): MemoryMetaStorage {
    const storage = new MemoryMetaStorage();
    const disk = { totalBytes: DISK_BYTES, otherBytes: 0 };
    storage.disk = disk;
    const room = (5 * this.#options.mounts + 8 + this.#random.below(16)) * MIB;
    disk.otherBytes = roomBytes(storage.useNow()) - room;
    this.#storages.set(id, storage);
    this.#counted.push(storage);
    return storage;
  }

  async start(): Promise<void> {
    const { timers, logger, replicas } = this.cluster;
    await this.cluster.startAll();
    for (const [id, replica] of replicas) {
      const random = this.#world.random(id);
      const server = new MetaServer(
        { blocks: new MemoryBlockService(), replica, timers, random, logger },
        { parts: planted.parts() },
      );
      server.start();
      this.#network.listen(`${id}:1`, server.accept);
    }
  }

  async run(): Promise<void> {
    const writers: Writer[] = [];
    for (let i = 0; i <= this.#options.mounts; i++) writers.push(await this.#writer(`c${i}`, i > 0));
    if (this.#random.next() < this.#options.otherData) this.#fillWithOtherData();
    await this.cluster.timers.sleep(500);
    const watching = this.#watch(writers.length);
    await Promise.all(writers.map((writer) => this.#fill(writer)));
    this.#filling = false;
    await watching;
    for (const { meta } of writers) {
      await meta.durable().catch(() => undefined);
      if (meta.stats().changesLost > 0) throw new Violation('lost', 'an answered change was lost');
      this.counts.changesAhead += meta.stats().changesAhead;
    }
    await this.cluster.timers.sleep(500);
    this.#checkRoom();
    if (this.#roomBytes() > EARLY_BYTES_MAX) throw new Violation('early', 'ENOSPC while there is room');
    await this.#cleanUp(writers);
  }

  #client(name: string, worksAhead: boolean): MetaClient {
    const { timers, logger, ids } = this.cluster;
    return new MetaClient(
      { connector: this.#network.connector(name), timers, random: this.#world.random(name), logger },
      { addresses: ids.map((id) => `${id}:1`), clientName: name, worksAhead },
    );
  }

  async #writer(name: string, worksAhead: boolean): Promise<Writer> {
    const meta = this.#client(name, worksAhead);
    const { results } = await meta.commit([mkdir(ROOT_INO, name)]);
    return { meta, directory: results[0]!.ino as Ino, made: new Map(), refusedName: undefined };
  }

  /** The disk keeps what its reserve file would release. So its replica goes on. */
  #fillWithOtherData(): void {
    const [storage] = this.#counted.splice(this.#random.below(this.#counted.length), 1);
    storage!.disk!.otherBytes += storage!.useNow().freeBytes - diskBudget(DISK_BYTES).workingBytes;
    this.counts.filledDisks++;
  }

  async #fill(writer: Writer): Promise<void> {
    const { meta, directory, made } = writer;
    while (this.#world.violation === undefined) {
      const name = `f${made.size}`;
      try {
        await meta.lookup(directory, bytes(name));
        const { results } = await meta.commit([mkfile(directory, name)]);
        made.set(name, false);
        await meta.commit([setXattr(results[0]!.ino, 'user.a', VALUE)]);
        made.set(name, true);
        this.counts.files++;
      } catch (error) {
        if (asFsError(error).code !== 'ENOSPC') throw error;
        if (!made.has(name)) writer.refusedName = name;
        this.#world.trace(`${name} is refused at ${this.cluster.timers.nowMs()} ms`);
        return;
      }
    }
  }

  /** Checks the disks and causes faults, while the clients write. */
  async #watch(clients: number): Promise<void> {
    const { cluster } = this;
    while (this.#filling) {
      await cluster.timers.sleep(100);
      this.#checkRoom();
      if (this.#random.next() < this.#options.streamBreaks) {
        this.#network.breakStreams(`c${this.#random.below(clients)}`);
      }
      if (this.#random.next() >= this.#options.transfers) continue;
      const id = cluster.followers()[this.#random.below(2)]!.id;
      this.counts.transfers++;
      // A transfer is refused while another one is under way.
      await cluster
        .leader()
        ?.changeMembers({ $case: 'transferTo', value: id })
        .catch(() => undefined);
    }
  }

  #roomBytes(): number {
    return Math.min(...this.#counted.map((storage) => roomBytes(storage.useNow())));
  }

  #checkRoom(): void {
    const room = this.#roomBytes();
    if (room < -OVERDRAFT_BYTES_MAX) {
      this.#world.fail(new Violation('room', `a disk has ${room} bytes of room`));
    }
  }

  async #cleanUp(writers: readonly Writer[]): Promise<void> {
    const meta = this.#client('late', true);
    for (const { directory, made, refusedName } of writers) {
      if (refusedName !== undefined && (await meta.lookup(directory, bytes(refusedName))) !== undefined) {
        throw new Violation('refused', `${refusedName} was refused, and exists`);
      }
      await Promise.all(
        [...made].map(([name, hasValue]) => this.#checkAndRemove(meta, directory, name, hasValue)),
      );
    }
    for (let seconds = 0; this.#roomBytes() < EARLY_BYTES_MAX; seconds++) {
      if (seconds > 30) throw new Violation('space', 'the space of deleted files does not come back');
      await this.cluster.timers.sleep(1_000);
    }
    await this.cluster.timers.sleep(1_000);
    await meta.commit([mkfile(ROOT_INO, 'again')]);
  }

  async #checkAndRemove(meta: MetaClient, directory: Ino, name: string, hasValue: boolean): Promise<void> {
    const attr = await meta.lookup(directory, bytes(name));
    if (attr === undefined) throw new Violation('lost', `${name} was answered, and is missing`);
    if (attr.hasXattrs !== hasValue) {
      throw new Violation(hasValue ? 'lost' : 'refused', `the value of ${name}`);
    }
    if (name === 'f0' && hasValue) await meta.getxattr(attr.ino as Ino, XATTR);
    await meta.commit([unlink(directory, name)]);
  }
}

async function runSpace(world: World, options: SpaceOptions): Promise<RunResult> {
  const run = new SpaceRun(world, options);
  const { cluster } = run;
  await run.start();
  let done = false;
  void run
    .run()
    .catch((cause: unknown) => {
      world.fail(cause instanceof Violation ? cause : new Violation('error', String(cause), { cause }));
    })
    .finally(() => {
      done = true;
    });
  await cluster.until(() => done || world.violation !== undefined, 'the end of the run', STEPS_MAX);
  const counts = { ...run.counts, simulatedMs: cluster.timers.nowMs() };
  return { seed: world.seed, violation: world.violation, counts, digest: world.digest() };
}

export const SPACE: Simulator = {
  description: 'clients that fill the disks of the metadata',
  defaults: DEFAULTS,
  profiles: { space: {} },
  faults: ['transfers', 'streamBreaks', 'otherData'],
  sizes: [['mounts', [0, 1]]],
  totals: [
    ['files', 'files'],
    ['changes answered ahead', 'changesAhead'],
    ['transfers', 'transfers'],
    ['disks that other data filled', 'filledDisks'],
  ],
  run: (seed, options, more) => runSpace(new World(seed, more), options as SpaceOptions),
};
