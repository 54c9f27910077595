import type { Random } from '../../../src/base/random.ts';
import { Files } from '../../../src/client/files/files.ts';
import type { SyncResult } from '../../../src/sync/sync.ts';
import { sharedMemoryMeta } from '../../support/meta/memory-meta-service.ts';
import { Cluster } from '../../support/mount/vfs-fixture.ts';
import type { MemoryFolder } from '../../support/sync/memory-folder.ts';
import type { Counts } from '../harness/simulator.ts';
import { Violation, type World } from '../harness/world.ts';
import { Machine, ROOT_PATH, type Servers } from './machine.ts';
import { carelessChanges, type Mistake } from './mistakes.ts';
import type { SyncSimOptions } from './options.ts';
import { OUTSIDE, SECRET, Users } from './users.ts';

/** Most runs make fewer calls than this. */
const CALLS_MAX = 80;
/** Changes by users during one run. Each causes more calls, and so more changes. */
const MEANWHILE_MAX = 5;
const KEEP_SECONDS = 86_400;

export interface StoredEntry {
  readonly type: string;
  readonly mode: number;
  readonly content: string;
}

/** The synced directory of the cluster, by path. A directory comes before its entries. */
export type StoredTree = ReadonlyMap<string, StoredEntry>;

/** A cluster, its machines and their users. */
export class Scene {
  readonly counts: Counts = {
    syncs: 0,
    crashes: 0,
    conflicts: 0,
    changes: 0,
    steps: 0,
    written: 0,
    restores: 0,
    patterns: 0,
    unmounts: 0,
    errors: 0,
    expiries: 0,
    bookmarks: 0,
  };
  readonly world: World;
  readonly options: SyncSimOptions;
  readonly mistake: Mistake | undefined;
  readonly users: Users;
  readonly luck: Random;
  readonly machines: readonly Machine[];
  /** The content of the first machine's inner disk while that is not mounted. */
  unplugged: ReturnType<MemoryFolder['unmount']> | undefined;
  readonly #servers: Servers;
  /** Of its own, so that the other events of a seed are the same without history. */
  readonly #journalLuck: Random;
  readonly #bookmarkLuck: Random;
  #all!: Files;
  #shared!: Files;

  constructor(world: World, options: SyncSimOptions, mistake: Mistake | undefined) {
    this.world = world;
    this.options = options;
    this.mistake = mistake;
    this.users = new Users(world.random('users'));
    this.luck = world.random('events');
    this.#journalLuck = world.random('journal');
    this.#bookmarkLuck = world.random('bookmarks');
    const watched = this.#journalLuck.next() < options.journal;
    this.#servers = { cluster: this.#newCluster(), epoch: 0, watched, processes: new Map() };
    this.machines = Array.from(
      { length: options.machines },
      (_, i) => new Machine(`m${i + 1}`, this.#servers, world.random(`crash ${i}`)),
    );
  }

  #newCluster(): Cluster {
    const step = async (client: unknown): Promise<void> => await this.#servers.processes.get(client)?.step();
    return new Cluster(sharedMemoryMeta({ hooks: { beforeCommit: step, afterCommit: step } }));
  }

  /** Fills the cluster, which is empty. */
  async load(tree: StoredTree): Promise<void> {
    const { meta, vfs } = this.#servers.cluster.mount();
    this.#all = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
    if (this.#servers.watched) this.#beginHistory();
    for (const directory of [ROOT_PATH, OUTSIDE]) await this.#all.mkdir(directory);
    this.#shared = await this.#all.below(ROOT_PATH, { followLinks: false });
    for (const [path, { type, mode, content }] of tree) {
      if (type === 'directory') await this.#shared.mkdir(path, { mode });
      else if (type === 'symlink') await this.#shared.symlink(content, path);
      else await this.#shared.write(path, content, { mode });
    }
  }

  #beginHistory(): void {
    const { cluster, epoch } = this.#servers;
    cluster.meta.machine.apply({
      body: { $case: 'beginEpoch', value: { id: `epoch ${epoch}`, nextIno: 0 } },
    });
    cluster.meta.keepHistory(KEEP_SECONDS);
    carelessChanges(this.#all, this.mistake);
    this.#servers.files = this.#all;
  }

  /** What the leader and the watches of the syncs do beside the runs. */
  async passTime(): Promise<void> {
    const luck = this.#journalLuck;
    const { cluster, watched } = this.#servers;
    if (!watched) return;
    if (luck.below(2) === 0) cluster.meta.tick();
    if (luck.below(2) === 0) await this.machines[luck.below(this.machines.length)]!.listen();
    if (luck.next() >= this.options.expiries) return;
    cluster.meta.keepHistory(luck.below(3) === 0 ? 0 : KEEP_SECONDS);
    await cluster.meta.dropMoments();
    this.world.trace('cursors expire');
    this.counts.expiries!++;
  }

  /** The new cluster uses the versions of the old one again, for other contents. */
  async restore(dump: StoredTree): Promise<void> {
    this.#servers.cluster = this.#newCluster();
    this.#servers.epoch++;
    await this.load(dump);
  }

  async dump(): Promise<StoredTree> {
    const tree = new Map<string, StoredEntry>();
    for await (const { pathText, type, mode, target } of this.#shared.walk('/')) {
      const content = target ?? (type === 'file' ? await this.#shared.readText(pathText) : '');
      tree.set(pathText.slice(1), { type, mode, content });
    }
    return tree;
  }

  /** Deletes the links of this name in the cluster. One that loops reaches no machine. */
  async deleteLinks(name: string): Promise<number> {
    let count = 0;
    for (const [path, { type, content }] of await this.dump()) {
      if (type !== 'symlink' || !path.includes(name)) continue;
      this.users.seen.add(content);
      await this.#shared.remove(path);
      count++;
    }
    return count;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.luck.below(items.length)]!;
  }

  async change(machine: Machine): Promise<void> {
    const diskAway = machine === this.machines[0] && this.unplugged !== undefined;
    const { users, luck, options } = this;
    let done: string;
    if (options.links > 0 && luck.next() < options.links) done = await users.linkOutside(this.#shared);
    else if (luck.below(4) > 0) done = users.changeFolder(machine.folder, diskAway);
    else done = await users.changeCluster(this.#shared);
    this.world.trace(`${machine.name}: ${done}`);
    this.counts.changes!++;
  }

  /** A quiet sync has no crash and no change meanwhile. Undefined after a crash or refusal. */
  async sync(machine: Machine, quiet: boolean): Promise<SyncResult | undefined> {
    const { luck, options, world, counts, mistake } = this;
    const crashes = !quiet && luck.next() < options.crashes;
    const crashAt = crashes ? 1 + luck.below(CALLS_MAX) : Number.POSITIVE_INFINITY;
    let left = quiet ? 0 : MEANWHILE_MAX;
    const meanwhile = async (): Promise<void> => {
      if (left === 0 || luck.next() >= options.meanwhile) return;
      left--;
      await this.change(this.pick(this.machines));
      await this.passTime();
    };
    const once = this.#servers.watched && this.#bookmarkLuck.next() < options.bookmarks;
    const result = await machine.sync({ crashAt, meanwhile, mistake, once });
    counts.bookmarks = this.machines.reduce((sum, { resumed }) => sum + resumed, 0);
    counts.syncs!++;
    await this.#checkBounds();
    if (typeof result === 'string') {
      world.trace(`${machine.name}: ${result}`);
      if (result === 'crashed') counts.crashes!++;
      return undefined;
    }
    counts.steps! += result.steps.length;
    counts.conflicts! += result.conflicts.length;
    for (const { action, path } of result.steps) world.trace(`${machine.name}: ${action} ${path}`);
    for (const { path, reason } of result.problems) world.trace(`${machine.name}: ${path}: ${reason}`);
    if (quiet) checkRemovals(machine, result);
    return result;
  }

  /** Nothing is written through a link, and nothing that is ignored reaches the cluster. */
  async #checkBounds(): Promise<void> {
    for await (const { pathText } of this.#all.walk('/')) {
      if (pathText.startsWith(`${OUTSIDE}/`)) throw new Violation('outside', `${pathText} was written`);
      if (pathText.endsWith(SECRET)) throw new Violation('ignored', `${pathText} was sent`);
    }
  }
}

/** A file that cannot be read does not look deleted. */
function checkRemovals({ folder, name }: Machine, { steps }: SyncResult): void {
  for (const step of steps) {
    if (step.action !== 'remove-remote' || folder.nodes.get(step.path)?.type !== step.remote.type) continue;
    // A conflict copy of this run may have taken the name.
    const later = steps.slice(steps.indexOf(step) + 1);
    if (later.some(({ action, path }) => action === 'upload' && path === step.path)) continue;
    throw new Violation('deleted', `${name} has ${step.path}, and has deleted it in the cluster`);
  }
}
