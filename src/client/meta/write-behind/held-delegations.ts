import { assert } from '../../../base/assert.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import type { Attr, Delegation, InoRange } from '../../../gen/ringfs/v1/namespace.ts';
import type { SessionGrantsRow } from '../../../gen/ringfs/v1/rows.ts';
import { MOVED_IN_FILES_MAX } from '../../limits.ts';
import { HeldFiles } from './held-files.ts';

/**
 * The delegation that covers a directory which this client has created. The cover ends with that
 * delegation.
 */
interface Cover {
  /** The delegated directory. */
  readonly root: number;
  readonly epoch: number;
  /** Files that were moved into the directory. Other clients may reach them without a path. */
  readonly movedIn: Set<number>;
}

interface Held {
  readonly epoch: number;
  /** The value of `#uses` at the last use of the directory, or of one below it. */
  usedAt: number;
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
  #inos: readonly InoRange[] = [];

  /** Number of delegated directories. */
  get size(): number {
    return this.#delegated.size;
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
    for (const { ino, epoch } of delegations) this.#delegated.set(ino, { epoch, usedAt: ++this.#uses });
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
    const cover = this.#created.get(directory);
    if (cover === undefined) return undefined;
    const root = this.#delegated.get(cover.root);
    if (root?.epoch === cover.epoch) return this.#use(cover.root, root);
    this.#created.delete(directory);
    return undefined;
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
    const movedIn = this.#created.get(directory)?.movedIn;
    if (movedIn === undefined || directory === attr.ino || this.#delegated.has(directory)) return true;
    return movedIn.size < MOVED_IN_FILES_MAX && !movedIn.has(attr.ino);
  }

  /** A rename between two directories has changed this file. */
  moved({ ino, parent }: Attr): void {
    const cover = this.#created.get(parent);
    if (cover !== undefined && cover.movedIn.size < MOVED_IN_FILES_MAX) cover.movedIn.add(ino);
  }

  /** This client has created `directory` in `parent`. */
  created(directory: number, parent: number): void {
    const root = this.delegationOf(parent);
    if (root !== undefined) {
      this.#created.set(directory, { root: root.ino, epoch: root.epoch, movedIn: new Set() });
    }
  }

  /** This also ends the cover of all directories that were created inside of these. */
  giveBack(directories: readonly number[]): void {
    for (const directory of directories) this.#delegated.delete(directory);
    this.files.end(directories);
    if (this.#delegated.size === 0) this.#created.clear();
  }

  removed(directory: number): void {
    this.#created.delete(directory);
  }

  /** The session has ended, and with it its delegations and reserved numbers. */
  clear(): void {
    this.#delegated.clear();
    this.#created.clear();
    this.files.end(this.files.inos);
    this.#inos = [];
  }
}
