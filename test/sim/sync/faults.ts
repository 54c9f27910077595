import { childOf, isWithin } from '../../../src/sync/entries.ts';
import type { Machine } from './machine.ts';
import type { Scene, StoredEntry, StoredTree } from './scene.ts';
import { DISK, SECRET } from './users.ts';

export const IGNORE_FILE = '.ringfsignore';
export const BASE_PATTERNS = `${SECRET}\n`;
const PATTERNS = ['', '', 'a\n', 'b/\n', '*.txt\n', '/a/b\n', 'a\n!/a\n', `${DISK}/b\n`];
const INNER_DISK = { path: DISK, id: 'first' };

/** What befalls a synced folder besides changes of files and crashes. */
export class Faults {
  readonly #scene: Scene;
  #dump: StoredTree | undefined;

  constructor(scene: Scene) {
    this.#scene = scene;
    scene.machines[0]!.folder.mount(INNER_DISK);
  }

  async strike(): Promise<void> {
    const scene = this.#scene;
    const { luck, options } = scene;
    if (luck.next() < options.restores) await this.#dumpOrRestore();
    if (luck.next() < options.patterns) await this.#changePatterns(scene.pick(scene.machines));
    if (luck.next() < options.disks) await this.#toggleDisk();
    if (luck.next() < options.errors) this.#toggleError(scene.pick(scene.machines));
  }

  /** Content that only the cluster had is lost with it. What a machine has must survive. */
  async #dumpOrRestore(): Promise<void> {
    const scene = this.#scene;
    const now = await scene.dump();
    if (this.#dump === undefined || scene.luck.below(3) === 0) {
      this.#dump = now;
      return scene.world.trace('dump');
    }
    const nodes = [...scene.machines.map(({ folder }) => folder.nodes), scene.unplugged ?? new Map()];
    const kept = new Set(
      [this.#dump, ...nodes].flatMap((tree: StoredTree) => [...tree.values()].map(({ content }) => content)),
    );
    for (const { content } of now.values()) if (!kept.has(content)) scene.users.seen.add(content);
    await scene.restore(this.#dump);
    scene.world.trace('restore');
    scene.counts.restores!++;
  }

  async #changePatterns(machine: Machine): Promise<void> {
    const scene = this.#scene;
    const { folder, name } = machine;
    const kind = scene.luck.below(4);
    const directory = kind < 2 && folder.nodes.get('a')?.type === 'directory' ? scene.pick(['', 'a']) : '';
    scene.counts.patterns!++;
    if (kind === 0) {
      folder.write(childOf(directory, SECRET), SECRET);
      scene.world.trace(`${name}: write ${childOf(directory, SECRET)}`);
    } else if (kind === 1) this.#setPatterns(machine, directory, scene.pick(PATTERNS));
    else await this.#saveSpace(machine);
  }

  #setPatterns({ folder, name }: Machine, directory: string, patterns: string): void {
    this.#scene.users.deleteIn(folder, childOf(directory, IGNORE_FILE));
    folder.write(childOf(directory, IGNORE_FILE), BASE_PATTERNS + patterns);
    this.#scene.world.trace(`${name}: patterns of /${directory}: ${JSON.stringify(patterns)}`);
  }

  /** A user ignores `b`, deletes the local copies of its files, and may want them back at once. */
  async #saveSpace(machine: Machine): Promise<void> {
    const scene = this.#scene;
    scene.world.trace(`${machine.name}: ${scene.users.write(machine.folder, 'b/a.txt')}`);
    await scene.sync(machine, true);
    const rows = [...machine.index];
    this.#setPatterns(machine, '', '/b\n');
    if ((await scene.sync(machine, true)) === undefined) return;
    // The file may have had this text at the last sync. Then a newer one has replaced it.
    const holds = ([path, { content }]: [string, StoredEntry]): boolean =>
      path.startsWith(IGNORE_FILE) && content.endsWith('\n/b\n');
    if (![...machine.folder.nodes].some(holds)) return;
    const there = await scene.dump();
    for (const [path, { type, content }] of machine.folder.nodes) {
      if (type === 'directory' || !isWithin(path, new Set(['b'])) || there.get(path)?.content !== content) {
        continue;
      }
      machine.folder.delete(path);
      scene.world.trace(`${machine.name}: evict ${path}`);
    }
    if (scene.luck.below(2) === 0) return;
    this.#setPatterns(machine, '', '');
    if (scene.mistake !== 'keeps-ignored-rows') return;
    // The rows come back after the old patterns have gone, and before the files are fetched.
    machine.folder.broken.add('b');
    await scene.sync(machine, true);
    machine.folder.broken.delete('b');
    for (const [path, row] of rows) if (isWithin(path, new Set(['b']))) machine.index.set(path, row);
  }

  async #toggleDisk(): Promise<void> {
    const scene = this.#scene;
    const { folder } = scene.machines[0]!;
    if (scene.unplugged === undefined) {
      scene.unplugged = folder.unmount();
      scene.counts.unmounts!++;
    } else {
      // What only the bare mount point has disappears below the disk.
      const stored = new Set([...(await scene.dump()).values()].map(({ content }) => content));
      for (const [path, { content }] of folder.nodes) {
        if (path.startsWith(`${DISK}/`) && !stored.has(content)) scene.users.seen.add(content);
      }
      folder.mount(INNER_DISK, scene.unplugged);
      scene.unplugged = undefined;
    }
    scene.world.trace(scene.unplugged === undefined ? 'mount' : 'unmount');
  }

  #toggleError({ folder, name }: Machine): void {
    const scene = this.#scene;
    if (folder.broken.size > 1 || folder.nodes.size === 0) folder.broken.clear();
    else {
      folder.broken.add(scene.pick([...folder.nodes.keys()]));
      scene.counts.errors!++;
    }
    scene.world.trace(`${name}: failing: ${[...folder.broken].join(', ')}`);
  }

  /** Mends the disks, and deletes the secrets, which would keep their directories. */
  async heal(): Promise<void> {
    if (this.#scene.unplugged !== undefined) await this.#toggleDisk();
    for (const { folder } of this.#scene.machines) {
      folder.broken.clear();
      for (const path of [...folder.nodes.keys()]) if (path.endsWith(SECRET)) folder.delete(path);
    }
    // The mount point stays if the cluster has lost the directory. A file brings that back.
    this.#scene.machines[0]!.folder.write(`${DISK}/last`, 'last');
  }
}
