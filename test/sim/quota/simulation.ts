import { FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { SESSION_TTL_MS } from '../../../src/base/limits.ts';
import type { Random } from '../../../src/base/random.ts';
import { TABLE, tableRange } from '../../../src/core/namespace/keys.ts';
import { LEVEL } from '../../../src/core/namespace/level.ts';
import { DEFAULT_QUOTA } from '../../../src/core/namespace/usage/quotas.ts';
import { type Quota, type QuotaId, QuotaKind } from '../../../src/gen/ringfs/v1/usage.ts';
import { DIMENSIONS } from '../../../src/server/meta/leader/usage/account.ts';
import type { MemoryReplica } from '../../support/meta/memory-replica.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import { drawPolicy } from '../harness/leader-policies.ts';
import { playScene } from '../harness/play-scene.ts';
import type { Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { Recount } from './recount.ts';
import { type Shared, UIDS, User, WRITE_BYTES_MAX } from './user.ts';

const DEFAULTS = {
  /** Share of the runs whose leaders follow a random policy, and not the default one. */
  foolishLeaders: 0.6,
  mounts: 4,
  /** Of each mount, in each of the two phases. */
  steps: 30,
  /** Share of the runs that begin at level 2. */
  upgrades: 0.5,
  /** Share of the runs with a default quota for all users. */
  defaultQuotas: 0.5,
  /** Probabilities after each step: a new leader, a broken connection, a mount that dies. */
  elections: 0.005,
  cuts: 0.005,
  crashes: 0.003,
};
type QuotaOptions = Readonly<typeof DEFAULTS>;

/**
 * Mounts of both releases change one tree at the same time. In the first phase the cluster may be
 * upgraded and counted. In the second it has quotas, which no command may exceed. In the end the
 * mounts must be able to fill a quota, and all sums must equal a recount.
 */
class QuotaRun {
  readonly scene: MountScene;
  readonly counts = {
    changes: 0,
    refusals: 0,
    elections: 0,
    cuts: 0,
    crashes: 0,
    upgrades: 0,
    defaultQuotas: 0,
  };
  readonly #world: World;
  readonly #options: QuotaOptions;
  readonly #random: Random;
  readonly #users: User[] = [];
  readonly #quotas: Quota[] = [];
  #default: Pick<Quota, 'bytes' | 'files'> | undefined;
  #changing: QuotaId | undefined;
  #mounts = 0;

  constructor(world: World, options: QuotaOptions) {
    this.#world = world;
    this.#options = options;
    this.#random = world.random('events');
    const network = world.random('network');
    this.counts.upgrades = Number(this.#random.next() < options.upgrades);
    this.counts.defaultQuotas = Number(world.random('default').next() < options.defaultQuotas);
    this.scene = new MountScene({
      server: { policy: drawPolicy(world, options.foolishLeaders) },
      seed: world.seed,
      level: this.counts.upgrades > 0 ? LEVEL.epochs : LEVEL.history,
      latencyMs: () => 1 + network.below(4),
    });
    this.scene.delayProposals((id) => world.random(id));
    for (const { replica } of this.scene.cluster.members) this.#watch(replica);
  }

  /** The limits are checked after each batch of commands. */
  #watch(replica: MemoryReplica): void {
    replica.onApplied((batch) => {
      if (this.#limits().length > 0 && batch.some(({ outcome }) => outcome.changes)) this.#checkLimits();
    });
  }

  async run(): Promise<void> {
    const admin = await this.scene.mount('admin', { worksAhead: false });
    const tops: Ino[] = [];
    for (const path of ['/limited', '/limited/inner', '/free']) {
      await admin.files.mkdir(path);
      tops.push((await admin.files.stat(path)).ino as Ino);
    }
    const shared: Shared = { tops, directories: [], counts: this.counts };
    for (let i = 0; i < this.#options.mounts; i++) await this.#mount(i, shared);
    await Promise.all([this.#phase(shared), this.#upgrade()]);
    await this.#checkSums(admin);
    await Promise.all([this.#phase(shared), this.#limit(admin, tops)]);
    await this.#fill(admin, tops[0]!);
    await this.#fillDefault(admin, tops[2]!);
    await this.#checkSums(admin);
    for (const { mount } of this.#users) {
      const { changes, files } = mount.vfs.lossCounts;
      if (changes + files > 0) throw new Violation('answered', 'an answered change was lost');
    }
  }

  async #mount(at: number, shared: Shared): Promise<void> {
    const name = `m${this.#mounts++}`;
    const mount = await this.scene.mount(name, { worksAhead: at !== 2 });
    this.#users[at] = new User(name, mount, shared, this.#world.random(name));
  }

  async #upgrade(): Promise<void> {
    await this.scene.cluster.timers.sleep(this.#random.below(600));
    if (this.counts.upgrades > 0) await this.scene.upgrade();
  }

  async #phase(shared: Shared): Promise<void> {
    const { cluster } = this.scene;
    const { steps, elections, cuts, crashes } = this.#options;
    const work = async (at: number): Promise<void> => {
      for (let step = 0; step < steps && this.#world.violation === undefined; step++) {
        const user = this.#users[at]!;
        await user.step();
        this.#world.trace(`at ${cluster.timers.nowMs()} ms: mount ${at}, step ${step}`);
        await cluster.timers.sleep(this.#random.below(20));
        if (this.#happens('elections', elections)) cluster.elect(this.#random.below(cluster.members.length));
        if (this.#happens('cuts', cuts)) user.mount.cut();
        if (!this.#happens('crashes', crashes)) continue;
        user.mount.meta.abandon();
        await this.#mount(at, shared);
      }
    };
    await Promise.all(this.#users.map((_, at) => work(at)));
  }

  #happens(fault: 'elections' | 'cuts' | 'crashes', probability: number): boolean {
    if (this.#random.next() >= probability) return false;
    this.#world.trace(`one of the ${fault}`);
    this.counts[fault]++;
    return true;
  }

  /** Sets quotas a little above the usage, while the mounts work. */
  async #limit({ meta }: SceneMount, [outer, inner]: readonly Ino[]): Promise<void> {
    const targets = [
      { kind: QuotaKind.DIRECTORY, id: outer! },
      { kind: QuotaKind.USER, id: UIDS[0] },
      { kind: QuotaKind.DIRECTORY, id: inner! },
    ];
    const defaultAt = this.counts.defaultQuotas > 0 ? this.#random.below(targets.length) : undefined;
    for (const [i, target] of targets.entries()) {
      if (i === defaultAt) await this.#limitAll(meta);
      for (let isSet = false; !isSet; ) {
        const used = new Recount(this.scene.cluster.machine.store).of(target);
        const bytes = used.bytes + 2000 + this.#random.below(8000);
        // With a default quota, the first user has an own limit of bytes, and the default of files.
        const lacksFiles = i === 0 || (i === 1 && defaultAt !== undefined);
        const files = lacksFiles ? undefined : used.files + 2 + this.#random.below(12);
        const change = { target, bytes: { value: bytes }, files: { value: files }, force: false };
        // The new limit may be higher than the default, and holds before its answer arrives.
        this.#changing = target;
        isSet = await meta.quotas
          .change(change)
          .then(() => this.#quotas.push({ ...target, bytes, files }) > 0, unlessFull);
        this.#changing = undefined;
      }
    }
  }

  async #limitAll(meta: SceneMount['meta']): Promise<void> {
    await this.scene.upgrade();
    while (this.#default === undefined) {
      const recount = new Recount(this.scene.cluster.machine.store);
      const used = UIDS.map((id) => recount.of({ kind: QuotaKind.USER, id }));
      const bytes = Math.max(...used.map((each) => each.bytes)) + 1000 + this.#random.below(5000);
      const files = Math.max(...used.map((each) => each.files)) + 2 + this.#random.below(20);
      const change = {
        target: DEFAULT_QUOTA,
        bytes: { value: bytes },
        files: { value: files },
        force: false,
      };
      if (await meta.quotas.change(change).catch(unlessFull)) this.#default = { bytes, files };
    }
  }

  /** The quotas that were set, and what the default quota adds for each user. */
  #limits(): Quota[] {
    const ofUsers =
      this.#default === undefined
        ? []
        : UIDS.map((id) => {
            const isOfUser = (target: QuotaId | undefined): boolean =>
              target?.kind === QuotaKind.USER && target.id === id;
            const hasOwnBytes = this.#quotas.some(isOfUser) || isOfUser(this.#changing);
            return { kind: QuotaKind.USER, id, ...this.#default, ...(hasOwnBytes && { bytes: undefined }) };
          });
    return [...this.#quotas, ...ofUsers];
  }

  #checkLimits(): void {
    const recount = new Recount(this.scene.cluster.machine.store);
    for (const quota of this.#limits()) {
      const used = recount.of(quota);
      const over = DIMENSIONS.find((each) => used[each] > (quota[each] ?? Number.POSITIVE_INFINITY));
      if (over === undefined) continue;
      this.#world.fail(new Violation('limit', `${used[over]} ${over} in ${JSON.stringify(quota)}`));
    }
  }

  async #fill({ meta }: SceneMount, directory: Ino): Promise<void> {
    if (this.#world.violation !== undefined) return;
    await Promise.all(this.#users.map((user) => user.fill(directory)));
    const [{ quota, usedBytes } = { usedBytes: 0 }] = await meta.quotas.applyingTo({
      kind: QuotaKind.DIRECTORY,
      id: directory,
    });
    if (usedBytes + WRITE_BYTES_MAX <= quota!.bytes!) {
      throw new Violation('fill', `writes are refused at ${usedBytes} of ${quota?.bytes} bytes`);
    }
  }

  /** The first user must get all of its own quota, and the second all of the default quota. */
  async #fillDefault({ meta }: SceneMount, directory: Ino): Promise<void> {
    if (this.#default === undefined) return;
    await this.#untilReaped();
    for (const id of UIDS) {
      if (this.#world.violation !== undefined) return;
      await Promise.all(this.#users.map((user) => user.fill(directory, id)));
      await meta.usage([meta.root], true);
      const own = this.#quotas.find((quota) => quota.kind === QuotaKind.USER && quota.id === id);
      const limit = (own ?? this.#default).bytes!;
      const { bytes, files } = new Recount(this.scene.cluster.machine.store).of({ kind: QuotaKind.USER, id });
      if (files < this.#default.files! && bytes + WRITE_BYTES_MAX <= limit) {
        throw new Violation('fill', `writes of user ${id} are refused at ${bytes} of ${limit} bytes`);
      }
    }
  }

  /** Orphans count for their owners. A dead mount keeps them until it is evicted. */
  async #untilReaped(): Promise<void> {
    const { machine, timers } = this.scene.cluster;
    const endMs = timers.nowMs() + 2 * SESSION_TTL_MS;
    while ([...machine.store.scanSync(tableRange(TABLE.orphan))].length > 0) {
      if (timers.nowMs() > endMs) throw new Violation('fill', 'removed files keep their room');
      await this.scene.cluster.evictSilent(SESSION_TTL_MS / 2);
      await timers.sleep(500);
    }
  }

  async #checkSums({ meta }: SceneMount): Promise<void> {
    const { store } = this.scene.cluster.machine;
    for (const { mount } of this.#users) await mount.vfs.quiesce();
    await meta.usage([meta.root], true);
    const { directories } = new Recount(store);
    const { usages } = await meta.usage(directories as Ino[], false);
    const recount = new Recount(store);
    for (const [i, id] of directories.entries()) {
      const { bytes, files } = recount.of({ kind: QuotaKind.DIRECTORY, id });
      const sum = usages[i];
      if (sum?.bytes === bytes && sum.files + sum.directories === files + 1) continue;
      throw new Violation('usage', `${id} has ${bytes} bytes in ${files} inodes, not ${JSON.stringify(sum)}`);
    }
    const [finding] = (await namespaceFindings(store)).findings;
    if (finding !== undefined) throw new Violation('rows', `${finding.check}: ${finding.detail}`);
  }
}

function unlessFull(error: unknown): false {
  if (error instanceof FsError && error.code === 'EDQUOT') return false;
  throw error;
}

export const QUOTA: Simulator = {
  description: 'usage and quotas, with mounts of two releases',
  defaults: DEFAULTS,
  profiles: { quota: {} },
  faults: ['upgrades', 'defaultQuotas', 'elections', 'cuts', 'crashes'],
  sizes: [
    ['mounts', [1, 2, 3]],
    ['steps', [4, 8, 16]],
  ],
  totals: [
    ['changes', 'changes'],
    ['refusals', 'refusals'],
    ['upgrades', 'upgrades'],
    ['default quotas', 'defaultQuotas'],
    ['elections', 'elections'],
    ['broken connections', 'cuts'],
    ['dead mounts', 'crashes'],
  ],
  run: (seed, options, more) => {
    const world = new World(seed, more);
    return playScene(world, new QuotaRun(world, options as QuotaOptions));
  },
};
