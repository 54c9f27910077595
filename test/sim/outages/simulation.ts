import { asFsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { MOUNT_PATIENCE_MS } from '../../../src/base/limits.ts';
import type { Random } from '../../../src/base/random.ts';
import { HOLDER_IDLE_MS } from '../../../src/client/limits.ts';
import { LEASE_TTL_MS } from '../../../src/server/meta/limits.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { openFile } from '../../support/meta/scene-file.ts';
import { bytes, ROOT } from '../../support/mount/vfs-fixture.ts';
import { pick } from '../harness/pick.ts';
import { playScene } from '../harness/play-scene.ts';
import type { Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';

const DEFAULTS = {
  rounds: 3,
  /** Probabilities for each outage: the leader changes, an operator evicts the mount. */
  elections: 0.3,
  evictions: 0.2,
};

/** Around the limits: the lease, the absence and the patience. */
const OUTAGES_MS = [2_000, 15_000, 40_000, 85_000, 100_000, 140_000];
/** A mount is last heard up to one ping before its cut, and its silence is judged in steps. */
const EARLY_MS = 1_000;
/** A new leader's time for hellos, and the poll of a waiter. */
const LATE_MS = 20_000;
const NO_TIMEOUT = { timeoutMs: 3_600_000 };

/**
 * A laptop saves a file, takes a name with mkdir, and writes lines under a lock. It loses its
 * network, for less or more than the product's own limits. A desktop wants the same meanwhile.
 */
class Outage {
  readonly #run: OutagesRun;
  readonly #random: Random;
  readonly #path: string;
  readonly #outageMs: number;
  /** What the laptop's programs were told. */
  readonly #told = { saved: false, named: false, lines: [] as string[], errors: [] as string[] };
  readonly #desktop = { named: false, locked: false, overtook: false };
  #cutMs = 0;
  #isCut = false;
  #isEvicted = false;

  constructor(run: OutagesRun, round: number) {
    this.#run = run;
    this.#random = run.world.random(`round ${round}`);
    this.#path = `/r${round}`;
    this.#outageMs = pick(this.#random, OUTAGES_MS) + this.#random.below(2_000);
  }

  async play(): Promise<void> {
    const { laptop, scene, options, counts } = this.#run;
    const directory = await this.#prepare();
    const [isIdle, hasJob] = [this.#chance(0.25), this.#chance(0.7)];
    const job = hasJob ? await openFile(laptop, `${this.#path}/job`, 7) : undefined;
    await job?.lock();
    await laptop.pause(isIdle ? HOLDER_IDLE_MS + 3_000 : 1_500);
    if (!isIdle) await this.#checkLeavesAtOnce(directory);
    laptop.isolate();
    [this.#cutMs, this.#isCut] = [this.#nowMs, true];
    this.#run.trace(`${this.#path}: cut for ${this.#outageMs} ms, idle: ${isIdle}, job: ${hasJob}`);
    await Promise.all([
      isIdle || this.#attempt(() => this.#saveAndName(directory)),
      job && this.#attempt(() => this.#work(job)),
      this.#attempt(() => this.#checkStopsAcknowledging(directory)),
      this.#during(0.7, () => this.#readAndName(isIdle)),
      this.#during(hasJob ? 0.5 : 0, () => this.#takeLock()),
      this.#during(options.elections, async () => this.#elect()),
      this.#during(options.evictions, () => this.#evict()),
      laptop.pause(this.#outageMs).then(() => {
        this.#isCut = false;
        scene.cluster.network.heal();
      }),
    ]);
    await laptop.pause(3_000);
    await this.#attempt(() => laptop.vfs.syncfs(ROOT));
    await this.#judge();
    counts[this.#outageMs < MOUNT_PATIENCE_MS ? 'short' : 'long']++;
  }

  async #prepare(): Promise<Ino> {
    const { laptop } = this.#run;
    await laptop.files.mkdir(this.#path);
    const directory = await laptop.busyIn(this.#path);
    await laptop.put(directory, 'job', 0);
    await laptop.put(directory, 'report', 0);
    await this.#save('old');
    return directory;
  }

  async #save(content: string): Promise<void> {
    const report = await openFile(this.#run.laptop, `${this.#path}/report`);
    try {
      await report.write(content);
    } finally {
      await report.close();
    }
  }

  async #checkLeavesAtOnce(directory: Ino): Promise<void> {
    const { laptop } = this.#run;
    await laptop.vfs.mkdir(ROOT, directory, bytes('early'), 0o755);
    await laptop.pause(30);
    if (laptop.meta.stats().changesPending > 0) throw new Violation('at-once', 'a single change waits');
  }

  async #checkStopsAcknowledging(directory: Ino): Promise<void> {
    const { laptop } = this.#run;
    await laptop.pause(LEASE_TTL_MS + 20);
    await laptop.vfs.mkdir(ROOT, directory, bytes('late'), 0o755);
    if (this.#isCut) throw new Violation('acknowledged', 'a mount without a leader has made a directory');
  }

  async #saveAndName(directory: Ino): Promise<void> {
    const { laptop, counts } = this.#run;
    await this.#save('new');
    this.#told.saved = true;
    try {
      await laptop.vfs.mkdir(ROOT, directory, bytes('lock.d'), 0o755);
    } catch (error) {
      if (asFsError(error).code === 'EEXIST') return;
      throw error;
    }
    this.#told.named = true;
    if (this.#isCut) counts.pending++;
  }

  async #work(job: Awaited<ReturnType<typeof openFile>>): Promise<void> {
    const append = this.#chance(0.5);
    try {
      for (let offset = 0; this.#isCut; await this.#run.laptop.pause(1 + this.#random.below(4_000))) {
        const line = `line ${this.#told.lines.length};`;
        offset += await job.write(line, { append }, offset);
        this.#told.lines.push(line);
      }
      await job.unlock();
    } finally {
      await job.close();
    }
  }

  async #readAndName(isIdle: boolean): Promise<void> {
    const { desktop } = this.#run;
    const [startMs, wasSaved] = [this.#nowMs, this.#told.saved];
    const seen = await this.#read(`${this.#path}/report`);
    if (wasSaved && seen !== 'new') this.#overtake('contradiction', 'the desktop reads the old report');
    this.#desktop.named = await desktop.files.mkdir(`${this.#path}/lock.d`).then(
      () => true,
      () => false,
    );
    if (this.#desktop.named && this.#told.named) this.#overtake('contradiction', 'both have got one name');
    if (isIdle && this.#nowMs - startMs > 3_000) throw new Violation('delay', 'an idle mount is waited for');
    this.#checkWait(startMs);
  }

  async #takeLock(): Promise<void> {
    const { desktop, counts } = this.#run;
    const startMs = this.#nowMs;
    const job = await openFile(desktop, `${this.#path}/job`);
    const isLocked = (): Promise<boolean> =>
      job.tryLock().then(
        () => true,
        () => false,
      );
    if (this.#chance(0.5)) await job.lock();
    else while (!(await isLocked())) await desktop.pause(3_000);
    if (this.#isCut) {
      this.#overtake('early-lock', 'the desktop has got the lock');
      this.#desktop.locked = true;
      counts.lostLocks++;
      await job.write('THEY');
    }
    await job.close();
    this.#checkWait(startMs);
  }

  /** The desktop goes on without the laptop. */
  #overtake(check: string, what: string): void {
    this.#desktop.overtook = true;
    const silentMs = this.#nowMs - this.#cutMs;
    if (this.#isEvicted || silentMs >= MOUNT_PATIENCE_MS - EARLY_MS) return;
    throw new Violation(check, `${what}, after ${silentMs} ms`);
  }

  #checkWait(startMs: number): void {
    if (this.#nowMs <= Math.max(startMs, this.#cutMs + MOUNT_PATIENCE_MS) + LATE_MS) return;
    throw new Violation('delay', `the desktop has waited ${this.#nowMs - startMs} ms`);
  }

  /** The heartbeats of Raft bring the report of silent sessions to the next leader. */
  #elect(): void {
    const { cluster } = this.#run.scene;
    const next = this.#random.below(cluster.members.length);
    cluster.member(next).replica.silence = cluster.leader!.replica.silence;
    cluster.elect(next);
  }

  async #evict(): Promise<void> {
    const { scene, laptop, counts } = this.#run;
    const evicting = scene.cluster.leader!.server.evict(laptop.meta.stats().session);
    // Others may go on before the operator has the answer.
    this.#isEvicted = true;
    await evicting.then(
      () => counts.evictions++,
      () => undefined,
    );
  }

  async #judge(): Promise<void> {
    const { desktop, counts } = this.#run;
    const { saved, named, lines, errors } = this.#told;
    const names: string[] = [];
    for await (const { name } of desktop.files.list(this.#path)) names.push(name);
    const contents = (stem: string): Promise<string[]> =>
      Promise.all(
        names.filter((name) => name.startsWith(stem)).map((name) => this.#read(`${this.#path}/${name}`)),
      );
    const [jobs, reports] = [await contents('job'), await contents('report')];
    const copies = names.filter((name) => name.includes('conflict')).length;
    counts.copies += copies;
    const state = JSON.stringify({ names, jobs, reports, errors });
    const missing = lines.find((line) => !jobs.some((job) => job.includes(line)));
    const lacksName =
      named && names.filter((name) => name.startsWith('lock')).length < 1 + Number(this.#desktop.named);
    if (missing !== undefined || lacksName || (saved && !reports.includes('new'))) {
      throw new Violation('dropped', `${missing ?? 'a change'} is nowhere: ${state}`);
    }
    if (this.#desktop.locked && (await this.#read(`${this.#path}/job`)) !== 'THEY') {
      throw new Violation('overwritten', `the next holder's data has changed: ${state}`);
    }
    if (copies > 0 && errors.length === 0) throw new Violation('untold', `no program had an error: ${state}`);
    if (this.#desktop.overtook || this.#isEvicted) return;
    if (errors.length > 0 || copies > 0 || jobs[0] !== lines.join('')) {
      throw new Violation('pause', `an outage without a rival was more than a pause: ${state}`);
    }
  }

  async #read(path: string): Promise<string> {
    const file = await openFile(this.#run.desktop, path);
    return await file.read().finally(file.close);
  }

  /** A call of one of the laptop's programs. */
  async #attempt(call: () => Promise<unknown>): Promise<void> {
    try {
      await call();
    } catch (error) {
      if (error instanceof Violation) throw error;
      this.#told.errors.push(asFsError(error).message);
    }
  }

  async #during(probability: number, act: () => Promise<void>): Promise<void> {
    if (!this.#chance(probability)) return;
    await this.#run.laptop.pause(100 + this.#random.below(this.#outageMs - 200));
    await act();
  }

  #chance(probability: number): boolean {
    return this.#random.next() < probability;
  }

  get #nowMs(): number {
    return this.#run.scene.cluster.timers.nowMs();
  }
}

class OutagesRun {
  readonly scene: MountScene;
  readonly world: World;
  readonly options: typeof DEFAULTS;
  readonly counts = { short: 0, long: 0, pending: 0, lostLocks: 0, evictions: 0, copies: 0 };
  laptop!: SceneMount;
  desktop!: SceneMount;

  constructor(world: World, options: typeof DEFAULTS) {
    this.world = world;
    this.options = options;
    const network = world.random('network');
    this.scene = new MountScene({
      server: { patienceMs: MOUNT_PATIENCE_MS },
      seed: world.seed,
      latencyMs: () => 1 + network.below(3),
    });
  }

  async run(): Promise<void> {
    const { scene, world } = this;
    this.laptop = await scene.mount('laptop:1:/mnt', { ...NO_TIMEOUT, worksAhead: world.seed % 3 > 0 });
    this.desktop = await scene.mount('desktop:1:/mnt', { ...NO_TIMEOUT, worksAhead: world.seed % 2 > 0 });
    await this.laptop.pause(2_000);
    for (let round = 0; round < this.options.rounds; round++) await new Outage(this, round).play();
  }

  trace(line: string): void {
    this.world.trace(`at ${this.scene.cluster.timers.nowMs()} ms: ${line}`);
  }
}

export const OUTAGES: Simulator = {
  description: 'a mount with pending changes and locks loses its network, for seconds or minutes',
  defaults: DEFAULTS,
  profiles: { outages: {} },
  faults: ['elections', 'evictions'],
  sizes: [['rounds', [1, 2]]],
  totals: [
    ['short', 'short outages'],
    ['long', 'long outages'],
    ['pending', 'with pending changes'],
    ['lostLocks', 'lost locks'],
    ['evictions', 'evictions'],
    ['copies', 'conflict copies'],
  ],
  run: (seed, options, more) => {
    const world = new World(seed, more);
    return playScene(world, new OutagesRun(world, options as typeof DEFAULTS), 3_600_000);
  },
};
