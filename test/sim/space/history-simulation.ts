import { toHex } from '../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { MIB } from '../../../src/base/limits.ts';
import type { Random } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { momentAfter } from '../../../src/core/namespace/history/moments.ts';
import type { BlockNodeInfo, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { DeleteCopies } from '../../../src/server/meta/leader/garbage/garbage-collector.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import * as op from '../../support/namespace/namespace-ops.ts';
import { play } from '../harness/play-scene.ts';
import type { Options, RunResult, Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';

const DEFAULTS = {
  rounds: 4,
  /** Probability of a new leader in a round. */
  elections: 0.3,
};

/** Each file is one block. */
const FILE_BYTES = 4 * MIB;
const CAPACITY_FILES = 20;
/** History frees at most a fifth of a node. */
const FREED_FILES_MAX = CAPACITY_FILES / 5;
/** Longer than the leader remembers a refused put. */
const REST_MS = 70_000;
const RETRY_MS = 5_000;
const RETRIES = 12;
const RUN_MS_MAX = 36_000_000;

/** `scratch` has no history, and a snapshot has each file of `archive`. */
const DIRECTORIES = ['work', 'scratch', 'archive'] as const;
type Directory = (typeof DIRECTORIES)[number];

interface File {
  readonly directory: Directory;
  readonly name: string;
}

/** In each round a writer fills the block node, rests, and then deletes some files. */
class HistoryRun {
  readonly cluster: MetaCluster;
  readonly counts = { refusals: 0, removals: 0, givenUp: 0, elections: 0 };
  readonly #options: typeof DEFAULTS;
  readonly #random: Random;
  readonly #client: MetaClient;
  readonly #node: BlockNodeInfo;
  readonly #report = { refusedPuts: 0 };
  readonly #blocks = new Set<string>();
  readonly #inos = new Map<Directory, Ino>();
  readonly #files: File[] = [];
  /** The last moment of each deleted file that only history has, oldest first. */
  #undoable: number[] = [];
  #oldest = 0;
  #names = 0;

  constructor(world: World, options: typeof DEFAULTS) {
    this.#options = options;
    this.#random = world.random('events');
    const deleteCopies: DeleteCopies = async (_, ids) => {
      for (const id of ids) this.#blocks.delete(toHex(id));
      this.#node.usedBytes = this.#blocks.size * FILE_BYTES;
    };
    const ring = () => ({ blocks: new MemoryBlockService(), garbage: { graceMs: 3_000, deleteCopies } });
    this.cluster = new MetaCluster({ seed: world.seed, members: 2, ring });
    this.#client = this.cluster.client('writer');
    this.#node = this.cluster.addBlockNode(this.#report);
    this.#node.capacityBytes = CAPACITY_FILES * FILE_BYTES;
  }

  async run(): Promise<void> {
    const { snapshots } = this.#client;
    for (const name of DIRECTORIES) this.#inos.set(name, await this.#commit(op.mkdir(ROOT_INO, name)));
    await snapshots.changeRetention({ path: '/', keepSeconds: 86_400, force: true });
    await snapshots.changeRetention({ path: '/scratch', keepSeconds: 0, force: true });
    this.#oldest = await this.#oldestMoment();
    for (let round = 0; round < this.#options.rounds; round++) {
      await this.#fill();
      await this.cluster.timers.sleep(REST_MS);
      await this.#checkDrops();
      await this.#tidy(round);
    }
  }

  /** Ends with the first write that had to wait. */
  async #fill(): Promise<void> {
    while (this.#blocks.size < CAPACITY_FILES) await this.#write();
    for (let tries = 0; tries < RETRIES; tries++) {
      this.#report.refusedPuts = ++this.counts.refusals;
      await this.cluster.timers.sleep(RETRY_MS);
      await this.#checkDrops();
      if (this.#blocks.size < CAPACITY_FILES) return await this.#write();
    }
    if (this.#undoable.length > 0) throw new Violation('starved', 'a write lacks the space that history has');
  }

  async #write(): Promise<void> {
    const directory = DIRECTORIES[this.#random.below(6)] ?? 'work';
    const name = `f${this.#names++}`;
    this.#blocks.add(toHex(op.blockId(name)));
    this.#node.usedBytes = this.#blocks.size * FILE_BYTES;
    const ino = await this.#commit(op.mkfile(this.#inos.get(directory)!, name));
    await this.#commit(op.write(ino, [op.block(0, FILE_BYTES, name)]));
    this.#files.push({ directory, name });
  }

  async #tidy(round: number): Promise<void> {
    const { timers } = this.cluster;
    const { snapshots } = this.#client;
    await snapshots.take(`s${round}`, '/archive', false);
    const first = (await snapshots.find('-0s')).moment;
    for (let left = 1 + this.#random.below(10); left > 0 && this.#files.length > 0; left--) {
      const { directory, name } = this.#files.splice(this.#random.below(this.#files.length), 1)[0]!;
      const { moment } = await snapshots.find('-0s');
      await this.#commit(op.unlink(this.#inos.get(directory)!, name));
      if (directory === 'work') this.#undoable.push(moment);
      this.counts.removals++;
      await timers.sleep(RETRY_MS);
    }
    if (this.#random.next() < this.#options.elections) this.cluster.elect(++this.counts.elections % 2);
    await timers.sleep(this.#random.below(REST_MS));
    if ((await this.#oldestMoment()) > first) {
      throw new Violation('slip', 'a removal is lost, though no write has followed it');
    }
    await this.#checkDrops();
  }

  async #checkDrops(): Promise<void> {
    const oldest = await this.#oldestMoment();
    if (oldest === this.#oldest) return;
    const lost = this.#undoable.filter((moment) => moment < oldest).length;
    if (lost === 0) throw new Violation('futile', `the moments before ${oldest} have freed no block`);
    if (lost > FREED_FILES_MAX) throw new Violation('excess', `${lost} files were given up for one write`);
    this.counts.givenUp += lost;
    this.#undoable = this.#undoable.slice(lost);
    this.#oldest = oldest;
  }

  async #oldestMoment(): Promise<number> {
    await this.#client.snapshots.find('-0s');
    return (await momentAfter(this.cluster.machine.store, 0))!.index;
  }

  async #commit(change: Op): Promise<Ino> {
    const uploadedAt = this.cluster.leader!.replica.appliedIndex();
    return (await this.#client.commit([change], { uploadedAt })).results[0]!.ino as Ino;
  }
}

async function runHistory(world: World, options: Options): Promise<RunResult> {
  const run = new HistoryRun(world, options as typeof DEFAULTS);
  const { timers } = run.cluster;
  await play(world, timers, run, RUN_MS_MAX);
  const counts = { ...run.counts, simulatedMs: timers.nowMs() };
  return { seed: world.seed, violation: world.violation, counts, digest: world.digest() };
}

export const HISTORY_SPACE: Simulator = {
  description: 'history, snapshots and a writer on a full block node',
  defaults: DEFAULTS,
  profiles: { 'history-space': {} },
  faults: ['elections'],
  sizes: [['rounds', [1, 2, 3]]],
  totals: [
    ['refused puts', 'refusals'],
    ['removals', 'removals'],
    ['files given up', 'givenUp'],
    ['elections', 'elections'],
  ],
  run: (seed, options, more) => runHistory(new World(seed, more), options),
};
