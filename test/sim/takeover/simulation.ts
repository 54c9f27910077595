import { FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import type { Kind } from '../../../src/client/state/kinds.ts';
import { TABLES } from '../../../src/client/state/table.ts';
import { wholeFileRequests } from '../../../src/core/namespace/locks/releases.ts';
import { IntentKind } from '../../../src/gen/ringfs/v1/intents.ts';
import type { MountOptions, SceneMount } from '../../support/meta/mount-scene.ts';
import { SurvivingMount } from '../../support/mount/surviving-mount.ts';
import { bytes, ROOT, text } from '../../support/mount/vfs-fixture.ts';
import { pick } from '../harness/pick.ts';
import { playScene } from '../harness/play-scene.ts';
import type { Simulator } from '../harness/simulator.ts';
import { addCounts } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { DEFAULTS as PROGRAM_DEFAULTS, PROGRAMS, ProgramsRun } from '../programs/simulation.ts';
import { Loner, POISON } from './loner.ts';
import { META_FIELDS } from './meta-fields.ts';
import { Survival } from './survival.ts';
import { VFS_FIELDS } from './vfs-fields.ts';

const OUTAGES = ['cuts', 'elections', 'breaks', 'signals', 'blockErrors'] as const;

const DEFAULTS = {
  ...PROGRAM_DEFAULTS,
  ...Object.fromEntries(OUTAGES.map((fault) => [fault, 0])),
  steps: 25,
  /** Probability of a kill after each record, send and reply. */
  kills: 0.02,
  /** Share of the kills after which the delegations or the session end. */
  longPauses: 0,
};

/** With more, short pauses would add up to the end of a delegation. */
const KILLS_IN_A_ROW_MAX = 5;
/** An idle mount without open files has no record of another kind. */
const LASTING = ['SESSION', 'WINDOW', 'STRANDED', 'SWAP', 'LOSSES', 'LOST_TENURES', 'COOKIES', 'OVERDRAFT'];

/**
 * The programs of `ProgramsRun`, and a loner on each mount. The workers of all mounts but the first
 * are killed.
 */
class TakeoverRun extends ProgramsRun {
  readonly #world: World;
  readonly #options: typeof DEFAULTS;
  readonly #survivors: SurvivingMount[] = [];
  readonly #loners = new Map<string, Loner>();
  /** After some kills, the blocks of a mount wait while its successor serves. */
  readonly #slowPuts = new Map<string, Promise<void>>();
  readonly #hasOutages: boolean;
  readonly #survival = new Survival({ ...VFS_FIELDS, ...META_FIELDS });

  constructor(world: World, options: typeof DEFAULTS) {
    super(world, options);
    // With it, close(2) does not wait for the blocks.
    this.scene.cluster.addBlockNode();
    this.#world = world;
    this.#options = options;
    this.#hasOutages = OUTAGES.some((fault) => options[fault] > 0);
  }

  /** No call may fail then. */
  get #onlyPauses(): boolean {
    return !this.#hasOutages && this.#options.longPauses === 0;
  }

  protected override mountOptions(name: string): MountOptions {
    const options = super.mountOptions(name);
    const { hooks } = options.blocks!;
    const { beforePut } = hooks;
    hooks.beforePut = async (data) => {
      await beforePut?.(data);
      await this.#slowPuts.get(name);
      if (text(data) === POISON) throw new FsError('EPERM');
    };
    return this.#hasOutages ? options : { ...options, timeoutMs: 120_000 };
  }

  protected override async laterMount(name: string): Promise<SurvivingMount> {
    const mount = await SurvivingMount.start(this.scene, name, this.mountOptions(name));
    const random = this.#world.random(`kills of ${name}`);
    const share = this.#options.kills * pick(random, [0.2, 1, 3]);
    let inARow = 0;
    mount.onEvent = (point) => {
      if (mount.isServing) inARow = 0;
      if (random.next() >= share || ++inARow > KILLS_IN_A_ROW_MAX) return;
      const isLong = random.next() < this.#options.longPauses;
      const pauseMs = isLong ? pick(random, [15_000, 45_000]) : 1 + random.below(pick(random, [5, 600]));
      this.trace(`${name} is killed after a ${point}, for ${pauseMs} ms`);
      mount.kill(pauseMs, random.below(10));
      if (random.below(2) === 0) this.#slowPuts.set(name, mount.pause(pauseMs + random.below(700)));
    };
    mount.onRest = (dead, successor) => this.#survival.compare(dead.vfs, successor.vfs);
    this.#survivors.push(mount);
    return mount;
  }

  protected override async beside(first: SceneMount): Promise<void> {
    await Promise.all(this.#survivors.map((mount, at) => this.#runLoner(mount, `loner${at + 1}`, first)));
  }

  async #runLoner(mount: SurvivingMount, name: string, other: SceneMount): Promise<void> {
    const random = this.#world.random(name);
    let loner: Loner | undefined;
    try {
      const directory = (await mount.vfs.mkdir(ROOT, ROOT_INO, bytes(name), 0o755)).ino as Ino;
      loner = new Loner(mount, directory, random, (line) => this.trace(`${name} ${line}`), this.#onlyPauses);
      for (let step = 0; step < 4 * this.#options.steps; step++) {
        // A reader makes the leader revoke the delegations of a dead worker.
        if (random.below(15) === 0) {
          other
            .pause(random.below(3_000))
            .then(() => other.files.stat(`/${name}/a`))
            .catch(() => undefined);
        }
        await loner.step();
      }
      await loner.checkOpenFiles();
      this.#loners.set(`/${name}`, loner);
    } catch (error) {
      const isExplained = this.#hasOutages || mount.meta.stats().unknownOutcomes > 0;
      if (!(error instanceof FsError && isExplained)) throw error;
    }
    await loner?.exit();
  }

  protected override async calm(): Promise<void> {
    for (const mount of this.#survivors) {
      mount.onEvent = () => undefined;
      while (!mount.isServing) await mount.pause(100);
      addCounts(this.counts, mount.counts);
    }
  }

  override async run(): Promise<void> {
    await super.run();
    const { findings, report, comparisons } = this.#survival;
    if (findings.size > 0) throw new Violation('forgotten', report);
    addCounts(this.counts, { comparisons });
    const { failures, replayed } = this.counts;
    if (this.#onlyPauses && failures + replayed > 0) {
      throw new Violation('error', `${failures} steps have failed, and ${replayed} changes were replayed`);
    }
    const judge = await this.scene.mount('judge');
    for (const [path, loner] of this.#loners) await loner.end(judge, path);
    addCounts(this.counts, { loners: this.#loners.size });
    await judge.pause(3_000);
    for await (const { ino, name } of judge.files.list('/d')) {
      for (const wanted of wholeFileRequests(ino)) {
        if (await judge.meta.getLock(wanted)) throw new Violation('leak', `${name} is still locked`);
      }
    }
    for (const mount of this.#survivors) await checkIdle(mount);
  }
}

/** A compaction may be under way for a moment. */
async function checkIdle(mount: SurvivingMount): Promise<void> {
  for (let tries = 1; ; tries++) {
    const log = mount.readLog();
    const kinds = Object.keys(IntentKind).slice(1) as Kind[];
    const left = kinds.filter(
      (kind) => !LASTING.includes(kind) && log[TABLES].of(kind).inherited().length > 0,
    );
    if (left.length === 0) return;
    if (tries === 5) throw new Violation('leak', `an idle mount has records: ${left.join(' ')}`);
    await mount.pause(1_000);
  }
}

export const TAKEOVER: Simulator = {
  description: 'programs on mounts whose workers are killed',
  defaults: DEFAULTS,
  profiles: {
    takeover: {},
    'late-takeover': { longPauses: 0.1 },
    'takeover-outages': { ...PROGRAM_DEFAULTS, steps: 25, longPauses: 0.03 },
  },
  faults: [...PROGRAMS.faults, 'longPauses'],
  sizes: PROGRAMS.sizes,
  totals: [
    ['kills', 'kills'],
    ['of them in a takeover', 'killsInTakeovers'],
    ['states compared with a successor', 'comparisons'],
    ['calls with a record that ran again', 'repeatedCalls'],
    ['loners compared', 'loners'],
    ...PROGRAMS.totals,
  ],
  run: (seed, options, more) => {
    const world = new World(seed, more);
    return playScene(world, new TakeoverRun(world, options as typeof DEFAULTS), 7_200_000);
  },
};
