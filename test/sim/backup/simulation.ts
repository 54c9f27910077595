import { isDeepStrictEqual } from 'node:util';
import { BackupError } from '../../../src/backup/backup-error.ts';
import type { CreateComponents } from '../../../src/backup/create.ts';
import type { Backup } from '../../../src/backup/manifests.ts';
import { repair } from '../../../src/backup/repair.ts';
import { instantOfMs, msOfInstant } from '../../../src/base/instant.ts';
import type { Random } from '../../../src/base/random.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import { ObjectStoreError } from '../../../src/ports/object-store.ts';
import { BackupSite } from '../../support/meta/backup-site.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import * as op from '../../support/namespace/namespace-ops.ts';
import { pick } from '../harness/pick.ts';
import { play } from '../harness/play-scene.ts';
import type { Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { FaultyStore } from './faulty-store.ts';
import { Ledger } from './ledger.ts';

const HOUR_MS = 3_600_000;
const MONTH_MS = 720 * HOUR_MS;
const DIRECTORIES = ['/src/a', '/src/b', '/src/c'];

/** All but `rounds` are chances, for each round or each run. */
const DEFAULTS = {
  rounds: 14,
  overlaps: 0.5,
  falseListings: 0.35,
  losses: 0.25,
  lostLocks: 0.25,
  wrongClocks: 0.35,
  kills: 0.15,
  newClusters: 0.06,
  clones: 0.1,
  oldLevels: 0.25,
};

/** In each round the tree changes, the store may lose something, and one or two commands run. */
class BackupRun {
  readonly site: HistorySite;
  readonly counts = { backups: 0, prunes: 0, removed: 0, failures: 0, losses: 0, restores: 0 };
  readonly #world: World;
  readonly #options: typeof DEFAULTS;
  readonly #random: Random;
  readonly #backups: BackupSite;
  readonly #ledger: Ledger;
  #identity = 'first';
  /** A backup may build on a wrong bit that no note names. */
  #rot: 'none' | 'unknown' | 'noted' = 'none';
  #round = 0;
  /** From an image of the first round. */
  #clone: Partial<CreateComponents> = {};

  constructor(world: World, options: typeof DEFAULTS) {
    this.#world = world;
    // A leader of 0.4.0 below level 5 has no milestones, which order backups and tell clones apart.
    const isOld = world.random('level').next() < options.oldLevels;
    this.site = new HistorySite();
    if (isOld) this.site.admin.versions.setMilestone = async () => [];
    this.#options = isOld ? { ...options, clones: 0 } : options;
    this.#random = world.random('backups');
    this.#backups = new BackupSite(this.site, world.seed);
    this.#ledger = new Ledger(this.#backups);
  }

  async run(): Promise<void> {
    await this.site.retain('/', 86_400);
    await this.site.make('/src/', ...DIRECTORIES.map((path) => `${path}/`));
    await this.#playRound(async () => [await this.#create({})]);
    this.#clone = { ...(await this.#backups.clone()), addresses: ['clone:1'] };
    while (++this.#round <= this.#options.rounds) {
      if (this.#happens('losses')) await this.#lose();
      await this.#playRound(() => this.#commands());
    }
    for (const { backup, tree, round } of (await this.#ledger.whole(true)).slice(-2)) {
      const to = `/copy${this.counts.restores++}`;
      await this.#backups.restore(backup, to, undefined, new Set());
      if (!isDeepStrictEqual(await this.site.tree(to), tree)) {
        throw new Violation('restore', `round ${round}`);
      }
    }
    await this.#backups.verify();
    await this.#create({});
    await this.#backups.prune(1, {}, { force: true });
    if ((await this.#backups.verify()).damagedBlocks > 0) throw new Violation('healing', 'damage stays');
  }

  async #playRound(commands: () => Promise<(Backup | undefined)[]>): Promise<void> {
    const { made, acknowledged } = this.#ledger;
    await this.#change();
    const [promised, tree] = [await this.#ledger.whole(false), await this.site.tree('/src')];
    const created = (await commands()).filter((backup) => backup !== undefined);
    for (const backup of [...created, ...(await this.#backups.backups())]) {
      if (!made.has(backup.id)) made.set(backup.id, { backup, round: this.#round, tree });
    }
    for (const { id } of created) {
      acknowledged.add(id);
      if (this.#rot !== 'unknown') promised.push(made.get(id)!);
    }
    await this.#ledger.check(promised);
  }

  async #change(): Promise<void> {
    if (this.#round > 0 && this.#happens('newClusters')) {
      if (this.#random.below(2) === 0) this.#identity = `since ${this.#round}`;
      for (const path of DIRECTORIES) await this.site.remove(`${path}/f`);
      return;
    }
    const path = `${this.#pick(DIRECTORIES)}/f`;
    await this.site.write(path, 'x');
    await this.site.commit(
      op.write(await this.site.ino(path), [this.#backups.extent(0, this.#pick([100, 3_000]))]),
    );
    await this.site.later(1_100);
  }

  /** Deletes or damages a bundle or an index. Recent ones are hit more often. */
  async #lose(): Promise<void> {
    const { objects } = this.#backups.store;
    const names = [...objects.keys()].filter((name) => /^(data|index)\//.test(name));
    if (names.length === 0) return;
    const name = this.#pick(this.#pick([names, names.slice(-2)]));
    const [bytes, rots] = [objects.get(name)!, this.#random.below(2) === 0];
    this.#world.trace(`${name} ${rots ? 'rots' : 'is lost'}`);
    this.counts.losses++;
    if (rots) bytes[this.#random.below(bytes.length)]! ^= 1;
    else objects.delete(name);
    if (name.startsWith('data/') ? rots : this.#rot === 'noted') this.#rot = 'unknown';
    if (this.#random.below(3) > 0) return;
    await repair(this.#backups.components(), false);
    await this.#backups.verify();
    if (this.#rot === 'unknown') this.#rot = 'noted';
  }

  async #commands(): Promise<(Backup | undefined)[]> {
    if (!this.#happens('overlaps')) return [await this.#command(false)];
    const { timers } = this.site.cluster;
    const { objects } = this.#backups.store;
    const soon = (): Promise<void> => timers.sleep(this.#random.below(300));
    const losing = soon().then(() => {
      if (!this.#happens('lostLocks')) return undefined;
      for (const name of objects.keys()) if (name.startsWith('locks/')) objects.delete(name);
      return undefined;
    });
    return await Promise.all([this.#command(true), soon().then(() => this.#command(true)), losing]);
  }

  /** Returns the backup that it has made with success. */
  async #command(stalls: boolean): Promise<Backup | undefined> {
    const faults = {
      omits: this.#happens('falseListings') ? this.#pick([0.3, 1]) : 0,
      drops: this.#happens('losses') ? 0.2 : 0,
      writes: this.#happens('kills') ? this.#random.below(12) : Number.POSITIVE_INFINITY,
      stalls,
    };
    const store = new FaultyStore(this.#backups.store, this.site.cluster.timers, this.#random, faults);
    const process = `${this.#round}`;
    const self = { holder: 'another', process, hasEnded: (other: string) => other !== process };
    const parts = { store, self, timers: this.#clock([HOUR_MS, -HOUR_MS, 12 * MONTH_MS]) };
    const work = this.#pick(['create', 'create', 'create', 'create', 'prune', 'prune', 'prune', 'repair']);
    this.#world.trace(`round ${process}: ${work} begins with ${JSON.stringify(faults)}`);
    try {
      if (work === 'create') {
        return await this.#create({ ...parts, ...(this.#happens('clones') && this.#clone) });
      }
      await (work === 'prune' ? this.#prune(parts) : repair(this.#backups.components(parts), false));
    } catch (error) {
      if (!(error instanceof BackupError || error instanceof ObjectStoreError)) throw error;
      this.#world.trace(`${work} fails: ${error.message}`);
      this.counts.failures++;
    } finally {
      store.close();
    }
    return undefined;
  }

  async #create(parts: Partial<CreateComponents>): Promise<Backup> {
    const sourceTimeMs = msOfInstant(this.#clock([20 * HOUR_MS, -20 * HOUR_MS]).wallTime());
    const cluster = { identity: this.#identity, contentKey: '', epoch: '' };
    const { backup } = await this.#backups.create({ ...parts, cluster, sourceTimeMs }, true);
    this.#world.trace(`made ${backup.id}`);
    this.counts.backups++;
    return backup;
  }

  async #prune(parts: Partial<CreateComponents>): Promise<void> {
    const withinMs = this.#pick([undefined, undefined, MONTH_MS]);
    const { removed } = await this.#backups.prune(this.#pick([1, 1, 3]), parts, { withinMs });
    this.#world.trace(`pruned ${removed.length}`);
    this.counts.prunes++;
    this.counts.removed += removed.length;
    if (withinMs !== undefined && removed.length > 0) {
      throw new Violation('young', 'no backup is a month old');
    }
  }

  #clock(errorsMs: readonly number[]): Timers {
    const { timers } = this.site.cluster;
    const errorMs = this.#happens('wrongClocks') ? this.#pick(errorsMs) : 0;
    return {
      nowMs: () => timers.nowMs(),
      after: timers.after.bind(timers),
      sleep: timers.sleep.bind(timers),
      wallTime: () => instantOfMs(msOfInstant(timers.wallTime()) + errorMs),
    };
  }

  #happens(fault: keyof typeof DEFAULTS): boolean {
    return this.#random.next() < this.#options[fault];
  }

  #pick<T>(items: readonly T[]): T {
    return pick(this.#random, items);
  }
}

export const BACKUP: Simulator = {
  description: 'backups, prunes and restores with false listings, lost objects, lost locks and wrong clocks',
  defaults: DEFAULTS,
  profiles: { backup: {} },
  faults: Object.keys(DEFAULTS).filter((name) => name !== 'rounds'),
  sizes: [['rounds', [2, 4, 8]]],
  totals: [
    ['backups', 'backups'],
    ['prunes', 'prunes'],
    ['deleted backups', 'removed'],
    ['failed runs', 'failures'],
    ['damaged objects', 'losses'],
    ['restores', 'restores'],
  ],
  async run(seed, options, more) {
    const world = new World(seed, more);
    const run = new BackupRun(world, options as typeof DEFAULTS);
    const { timers } = run.site.cluster;
    await play(world, timers, run, HOUR_MS);
    const counts = { ...run.counts, simulatedMs: timers.nowMs() };
    return { seed, violation: world.violation, counts, digest: world.digest() };
  },
};
