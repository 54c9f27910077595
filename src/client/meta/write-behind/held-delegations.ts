import { assert } from '../../../base/assert.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import { directoriesOf } from '../../../core/namespace/names.ts';
import type { Attr, Delegation, InoRange } from '../../../gen/ringfs/v1/namespace.ts';
import type { SessionGrantsRow } from '../../../gen/ringfs/v1/rows.ts';
import { COVERS_MAX, Cover, CoverGroup } from './covers.ts';
import { HeldFiles } from './held-files.ts';

/** So many delegations of removed directories are given back together. That takes a batch. */
export const REMOVED_DELEGATIONS_MAX = 64;

interface Held {
  readonly epoch: number;
  /** The value of `#uses` at the last use of the directory, or of one below it. */
  usedAt: number;
  /** The group of the directories that are created under it from now on. */
  group: CoverGroup;
}

/**
 * The directories that this client may change ahead of the cluster. They are the directories that
 * are delegated to it, and those that it has created inside of them. Other clients cannot reach the
 * latter without a recall, because every path to them goes through a delegated directory.
 */
export class HeldDelegations {
  readonly files = new HeldFiles();
  readonly #delegated = new Map<number, Held>();
  #uses = 0;
  readonly #created = new Map<number, Cover>();
  /** Delegated directories that this client has removed. */
  readonly #removed = new Set<number>();
  #inos: readonly InoRange[] = [];

  /** Number of delegated directories. */
  get size(): number {
    return this.#delegated.size;
  }

  /** Number of covers, with those that have ended and are not forgotten yet. */
  get coverCount(): number {
    return this.#created.size;
  }

  get directories(): Iterable<number> {
    return this.#delegated.keys();
  }

  /** The row of this session for the state machine, which reads only `inos` here. */
  get grants(): SessionGrantsRow {
    return { delegated: [], inos: this.#inos as InoRange[] };
  }

  /** The next reserved number for a new inode. Undefined if none is left. */
  get nextIno(): number | undefined {
    return this.#inos.find(({ next, end }) => next < end)?.next;
  }

  granted(delegations: readonly Delegation[], inos: InoRange | undefined): void {
    for (const { ino, epoch } of delegations) {
      this.#delegated.get(ino)?.group.end();
      this.#delegated.set(ino, { epoch, usedAt: ++this.#uses, group: new CoverGroup() });
    }
    // Ranges ascend, and the last one stays here when it is used up.
    const end = this.#inos.at(-1)?.end ?? 0;
    if (inos === undefined || inos.next < end || inos.end <= end) return;
    this.#inos = [...this.#inos.filter(({ next, end }) => next < end), inos];
  }

  used(grants: SessionGrantsRow): void {
    const before = this.nextIno;
    this.#inos = grants.inos;
    assert(this.nextIno !== before, 'an inode number is used once');
  }

  /**
   * The inode whose delegation would cover this one: a held file itself, or else a directory. The
   * cluster may delete a file without a name at any time, so no change of it is answered ahead.
   */
  unitOf(attr: Attr): number {
    return attr.nlink > 0 && this.files.has(attr.ino) ? attr.ino : coveringDirectory(attr);
  }

  /** The delegation that covers a directory, or that of a held file. Undefined if there is none. */
  delegationOf(directory: number): Delegation | undefined {
    const held = this.#delegated.get(directory);
    if (held !== undefined) return this.#use(directory, held);
    return this.#coverOf(directory) ?? this.files.delegationOf(directory);
  }

  /**
   * All delegations on which directories in this one may rely. A created directory can get a
   * delegation of its own, while those below it keep their cover.
   */
  rootsOf(directory: number): number[] {
    const cover = this.#coverOf(directory);
    return [...(this.#delegated.has(directory) ? [directory] : []), ...(cover ? [cover.ino] : [])];
  }

  /** Whether this client has created the directory under a delegation that it still holds. */
  hasCover(directory: number): boolean {
    return this.#coverOf(directory) !== undefined;
  }

  #coverOf(directory: number): Delegation | undefined {
    const root = this.#cover(directory)?.root.ino;
    return root === undefined ? undefined : this.#use(root, this.#delegated.get(root)!);
  }

  #cover(directory: number): Cover | undefined {
    const cover = this.#created.get(directory);
    if (cover === undefined || !cover.group.ended) return cover;
    this.#created.delete(directory);
    return undefined;
  }

  /** The groups of the covers of its subdirectories. A new subdirectory gets the first one. */
  #groupsIn(directory: number): CoverGroup[] {
    const held = this.#delegated.get(directory);
    if (held?.group.ended === true) held.group = new CoverGroup();
    return [held?.group, this.#cover(directory)?.group].filter((group) => group !== undefined);
  }

  #use(ino: number, held: Held): Delegation {
    held.usedAt = ++this.#uses;
    return { ino, epoch: held.epoch };
  }

  /** The `count` directories that were not used for the longest time. */
  leastUsed(count: number): number[] {
    const byUse = [...this.#delegated].sort(([, a], [, b]) => a.usedAt - b.usedAt);
    return byUse.slice(0, count).map(([directory]) => directory);
  }

  covers(attr: Attr): boolean {
    const directory = this.unitOf(attr);
    if (this.delegationOf(directory) === undefined) return false;
    if (directory === attr.ino || this.#delegated.has(directory)) return true;
    return this.isHidden(attr);
  }

  /** Whether a cover includes the file. Each path to it then passes a delegation of its group. */
  isHidden(file: Attr): boolean {
    return this.#cover(coveringDirectory(file))?.includes(file.ino) === true;
  }

  /** Other clients may know this file. No cover includes it, wherever its home is later. */
  expose(file: Attr): void {
    for (const { ino } of directoriesOf(file)) this.#cover(ino)?.expose(file.ino);
  }

  /** From now on, the covers in these two directories end together. */
  join(directory: number, other: number): void {
    const [first, ...rest] = [...this.#groupsIn(directory), ...this.#groupsIn(other)];
    for (const group of rest) first!.join(group);
  }

  /** These delegations, and those whose covers end with them. */
  withJoined(directories: readonly number[]): number[] {
    const ending = directories.flatMap((directory) => this.#delegated.get(directory)?.group ?? []);
    const isJoined = ({ group }: Held): boolean => ending.some((each) => each.endsWith(group));
    const all = ending.length === 0 ? [] : [...this.#delegated];
    return [...directories, ...all.flatMap(([directory, held]) => (isJoined(held) ? [directory] : []))];
  }

  /** This client has created `directory` in `parent`. */
  created(directory: number, parent: number): void {
    const root = this.delegationOf(parent);
    if (root !== undefined) this.#created.set(directory, new Cover(root, this.#groupsIn(parent)[0]!));
  }

  /**
   * The delegations to give back because there are too many removed directories, or too many
   * covers. A single cover cannot end: the directory could then move away unnoticed, with the
   * covers below it.
   */
  crowded(): number[] {
    if (this.#removed.size >= REMOVED_DELEGATIONS_MAX) return [...this.#removed];
    if (this.coverCount < COVERS_MAX) return [];
    const roots = new Set<number>();
    for (const directory of this.#created.keys()) {
      // This forgets a cover that has ended.
      const cover = this.#cover(directory);
      if (cover !== undefined) roots.add(cover.root.ino);
    }
    return this.coverCount < COVERS_MAX / 2 ? [] : [...roots];
  }

  /** This also ends all covers of their groups. */
  giveBack(directories: readonly number[]): void {
    for (const directory of directories) {
      this.#delegated.get(directory)?.group.end();
      this.#delegated.delete(directory);
      this.#removed.delete(directory);
    }
    this.files.end(directories);
    if (this.#delegated.size === 0) this.#created.clear();
  }

  removed(directory: number): void {
    if (this.#delegated.has(directory)) this.#removed.add(directory);
    this.#created.delete(directory);
  }

  /** The session has ended, and with it its delegations and reserved numbers. */
  clear(): void {
    this.#delegated.clear();
    this.#removed.clear();
    this.#created.clear();
    this.files.end(this.files.inos);
    this.#inos = [];
  }
}
