import { type ErrnoName, FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import type { Random } from '../../../src/base/random.ts';
import { QuotaKind } from '../../../src/gen/ringfs/v1/usage.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { type MountOptions, MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { readPath, SMALL, text } from '../../support/mount/vfs-fixture.ts';
import { drawHolder, HOLDER_DEFAULTS } from '../harness/holder-policies.ts';
import { drawPolicy } from '../harness/leader-policies.ts';
import { pick } from '../harness/pick.ts';
import { playScene } from '../harness/play-scene.ts';
import { addCounts, type Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import type { ProcessMount } from './process.ts';
import { Process, type Program } from './process.ts';
import { PROGRAM_KINDS } from './programs.ts';

export const DEFAULTS = {
  /** Share of the runs whose leaders follow a random policy, and not the default one. */
  foolishLeaders: 0.6,
  ...HOLDER_DEFAULTS,
  mounts: 3,
  /** They are spread over the mounts. */
  processes: 4,
  /** Of each process. */
  steps: 40,
  /** A position in PROGRAM_KINDS, from 1 on. 0: the seed chooses. */
  program: 0,
  /** Share of the runs with a quota. It is never reached, but writes need credit. */
  quotas: 0.25,
  /** Probabilities before each step: its mount is cut off, no leader, a broken connection. */
  cuts: 0.08,
  elections: 0.01,
  breaks: 0.01,
  /** Probability that an operator evicts a mount in a long outage. */
  evictions: 0.75,
  /** Probability that a step gets a signal. */
  signals: 0.05,
  /** Probability that a block cannot be stored or read. */
  blockErrors: 0.01,
};
type ProgramsOptions = Readonly<typeof DEFAULTS>;

/** An outage can outlast a lease, a delegation or a session. */
const OUTAGES_MS = [1_500, 8_000, 25_000, 70_000];
const EVICTION_MS = 25_000;
const TIMEOUTS_MS = [1_000, 5_000, 30_000, 120_000];

/** Processes on several mounts run one program through outages that fail their calls. */
export class ProgramsRun {
  readonly scene: MountScene;
  readonly counts = {
    steps: 0,
    failures: 0,
    outages: 0,
    unknownOutcomes: 0,
    replayed: 0,
    conflicts: 0,
    compactions: 0,
  };
  readonly #world: World;
  readonly #options: ProgramsOptions;
  readonly #random: Random;
  readonly #mounts: ProcessMount[] = [];
  #outage: Promise<void> | undefined;
  #cutOff: string | undefined;
  #isEnding = false;

  constructor(world: World, options: ProgramsOptions) {
    this.#world = world;
    this.#options = options;
    this.#random = world.random('events');
    const network = world.random('network');
    this.scene = new MountScene({
      server: { policy: drawPolicy(world, options.foolishLeaders) },
      seed: world.seed,
      latencyMs: () => 1 + network.below(4),
    });
    this.scene.delayProposals((id) => world.random(id));
  }

  protected mountOptions(name: string): MountOptions {
    const random = this.#world.random(name);
    const { timers } = this.scene.cluster;
    const timeoutMs = pick(random, TIMEOUTS_MS);
    const transfer = (errno: ErrnoName) => async (): Promise<void> => {
      await this.#sleep(random.below(10) === 0 ? 200 : 5);
      if (this.#cutOff === name) await Promise.race([this.#outage, timers.sleep(timeoutMs)]);
      if (this.#cutOff === name) throw new FsError('ETIMEDOUT');
      if (!this.#isEnding && random.next() < this.#options.blockErrors) throw new FsError(errno);
    };
    const blocks = new MemoryBlockService(this.scene.blocks.blocks, {
      beforePut: transfer('ENOSPC'),
      beforeGet: transfer('ETIMEDOUT'),
    });
    const client = drawHolder(this.#world.random(`holder ${name}`), this.#options);
    const worksAhead = random.below(5) > 0;
    return { worksAhead, client, timeoutMs, blocks, vfs: SMALL };
  }

  protected laterMount(name: string): Promise<ProcessMount> {
    return this.scene.mount(name, this.mountOptions(name));
  }

  /** Further work, at the time of the processes. */
  protected beside?(first: SceneMount): Promise<void>;

  /** Ends further faults. */
  protected calm?(): Promise<void>;

  async run(): Promise<void> {
    const { mounts, processes, program: kind } = this.#options;
    const hasUnknownOutcome = () => this.#mounts.some(({ meta }) => meta.stats().unknownOutcomes > 0);
    const make = PROGRAM_KINDS[kind === 0 ? this.#world.seed % PROGRAM_KINDS.length : kind - 1]!;
    const program = make({ processes, hasUnknownOutcome });
    const first = await this.scene.mount('m0', this.mountOptions('m0'));
    this.#mounts.push(first);
    for (let at = 1; at < mounts; at++) this.#mounts.push(await this.laterMount(`m${at}`));
    await first.pause(2_000);
    await first.files.mkdir('/d');
    const directory = await first.busyIn('/d');
    await first.put(directory, program.name, 0);
    await first.meta.durable();
    if (this.#random.next() < this.#options.quotas) {
      const target = { kind: QuotaKind.DIRECTORY, id: directory };
      await first.meta.quotas.change({ target, bytes: { value: 2 ** 40 }, files: undefined, force: false });
    }
    const working = Array.from({ length: processes }, (_, id) => this.#work(id, program, directory));
    await Promise.all([...working, this.beside?.(first)]);
    await this.#end(program);
  }

  /** A process works in bursts. So its mount is alone at times, and gets the file delegated. */
  async #work(id: number, program: Program, directory: Ino): Promise<void> {
    const at = id % this.#mounts.length;
    const random = this.#world.random(`process ${id}`);
    const process = new Process(id, this.#mounts[at]!, directory, random, (line) =>
      this.trace(`m${at} p${id} ${line}`),
    );
    for (let step = 0; step < this.#options.steps; step++) {
      await this.#sleep(random.below(step === 0 ? 2 : 12) === 0 ? 20_000 : 10);
      this.#disturb(at);
      this.counts[(await process.run(program, this.#signal())) ? 'steps' : 'failures']++;
    }
    await process.exit();
  }

  #signal(): AbortSignal | undefined {
    if (this.#random.next() >= this.#options.signals) return undefined;
    const controller = new AbortController();
    void this.#sleep(pick(this.#random, [20, 20, 5_000])).then(() => controller.abort());
    return controller.signal;
  }

  #disturb(at: number): void {
    const mount = `m${at}`;
    const { cluster } = this.scene;
    const { network, members } = cluster;
    const random = this.#random;
    if (random.next() < this.#options.breaks) {
      cluster.timers.after(random.below(15), () => {
        this.trace(`the connection of ${mount} breaks`);
        network.breakStreams(mount);
      });
    }
    if (random.next() < this.#options.cuts) {
      const isDeaf = random.below(2) === 0;
      const cut = (): void => {
        this.#cutOff = mount;
        this.#mounts[at]!.isolate({ isHeard: isDeaf });
      };
      this.#outage ??= this.#lasting(`${mount} is ${isDeaf ? 'deaf' : 'cut off'}`, cut, () => network.heal());
    } else if (random.next() < this.#options.elections) {
      const elect = () => cluster.elect(random.below(members.length));
      this.#outage ??= this.#lasting('no leader', () => cluster.depose(), elect);
    }
  }

  /** The fault begins during the next calls of the process. */
  async #lasting(name: string, begin: () => void, end: () => void): Promise<void> {
    await this.#sleep(15);
    this.trace(name);
    this.counts.outages++;
    begin();
    const { cluster } = this.scene;
    const evicts = this.#random.next() < this.#options.evictions;
    const operator = cluster.timers.after(
      EVICTION_MS,
      () => evicts && void cluster.evictSilent(EVICTION_MS / 2),
    );
    await this.#sleep(pick(this.#random, OUTAGES_MS));
    operator.cancel();
    this.trace('the outage ends');
    end();
    this.#cutOff = undefined;
    this.#outage = undefined;
  }

  async #end(program: Program): Promise<void> {
    this.#isEnding = true;
    await this.#outage;
    await this.calm?.();
    for (const mount of this.#mounts) {
      const { vfs, meta } = mount;
      for (
        let seconds = 0;
        vfs.stats().dirtyBytes + meta.stats().commitsPending + meta.stats().changesPending > 0;
        seconds++
      ) {
        if (seconds > 120) throw new Violation('progress', 'a mount does not store its data');
        await mount.pause(1_000);
      }
      const { unknownOutcomes, changesReplayed: replayed, conflicts } = meta.stats();
      addCounts(this.counts, {
        unknownOutcomes,
        replayed,
        conflicts,
        compactions: vfs.stats().windowsCompacted,
      });
    }
    const { vfs, files } = await this.scene.mount('reader');
    const read = async (name: string) => text(await readPath(vfs, `d/${name}`));
    const others: string[] = [];
    for await (const { name } of files.list('/d')) if (name !== program.name) others.push(await read(name));
    program.end({ content: await read(program.name), others });
  }

  #sleep(msMax: number): Promise<void> {
    return this.scene.cluster.timers.sleep(this.#random.below(msMax));
  }

  protected trace(line: string): void {
    for (const { level, message } of this.scene.cluster.logger.lines.splice(0)) {
      if (level === 'warn' || level === 'error') this.#world.trace(`log: ${message}`);
    }
    this.#world.trace(`at ${this.scene.cluster.timers.nowMs()} ms: ${line}`);
  }
}

export const PROGRAMS: Simulator = {
  description: 'programs of several mounts in the same files, through long outages',
  defaults: DEFAULTS,
  profiles: { programs: {} },
  faults: ['quotas', 'cuts', 'evictions', 'elections', 'breaks', 'signals', 'blockErrors'],
  sizes: [
    ['processes', [1, 2, 3]],
    ['steps', [5, 10, 20]],
  ],
  totals: [
    ['steps', 'steps'],
    ['failed steps', 'failures'],
    ['outages', 'outages'],
    ['unknown outcomes', 'unknownOutcomes'],
    ['replayed changes', 'replayed'],
    ['conflicts', 'conflicts'],
    ['compactions', 'compactions'],
  ],
  run: (seed, options, more) => {
    const world = new World(seed, more);
    return playScene(world, new ProgramsRun(world, options as ProgramsOptions), 3_600_000);
  },
};
