import { assert, defined } from '../../../../base/assert.ts';
import { coveringDirectory } from '../../../../core/namespace/delegations.ts';
import { directoriesOf } from '../../../../core/namespace/names.ts';
import { nodeMadeBy } from '../../../../core/namespace/operations.ts';
import type { Attr, Delegation, InoRange, Op } from '../../../../gen/ringfs/v1/namespace.ts';
import type { SessionGrantsRow } from '../../../../gen/ringfs/v1/rows.ts';
import type { ExplicitDelegations } from './explicit-delegations.ts';
import { IMPLICIT_DELEGATIONS_MAX, ImplicitDelegation, ImplicitGroup } from './implicit-delegations.ts';

/** Number of removed directories whose delegations are returned together, in one batch. */
export const REMOVED_DELEGATIONS_MAX = 64;

/**
 * The inodes for which this client may use write-behind. A directory that it creates under a
 * delegation is delegated implicitly, because every path to it passes an explicit delegation.
 * Another client needs a downgrade to read these inodes, and a recall to change them.
 */
export class HeldDelegations {
  readonly explicit: ExplicitDelegations;
  readonly #implicit = new Map<number, ImplicitDelegation>();
  /** Explicitly delegated directories that this client has removed. */
  readonly #removed = new Set<number>();
  #inos: readonly InoRange[] = [];
  /** Number of implicit delegations since the start. */
  implicitTotal = 0;
  /** The highest reserved number that this mount has used in its session. */
  lastIno = 0;

  constructor(explicit: ExplicitDelegations) {
    this.explicit = explicit;
  }

  /** Number of implicit delegations, including those that have ended and are not forgotten yet. */
  get implicitCount(): number {
    return this.#implicit.size;
  }

  /** The row of this session for the state machine, which reads only `inos` here. */
  get grants(): SessionGrantsRow {
    return { delegated: [], inos: this.#inos as InoRange[] };
  }

  /** The next reserved number for a new inode. Undefined if none is left. */
  get nextIno(): number | undefined {
    return this.#inos.find(({ next, end }) => next < end)?.next;
  }

  reserved(inos: InoRange | undefined): void {
    // Ranges ascend, and the last one stays here when it is used up.
    const end = this.#inos.at(-1)?.end ?? 0;
    if (inos === undefined || inos.next < end || inos.end <= end) return;
    // The grant may be older than the last changes of an earlier worker.
    const unused = { next: Math.min(Math.max(inos.next, this.lastIno + 1), inos.end), end: inos.end };
    this.#inos = [...this.#inos.filter(({ next, end }) => next < end), unused];
  }

  /** These operations were acknowledged. */
  numbered(ops: readonly Op[]): void {
    for (const op of ops) this.lastIno = Math.max(this.lastIno, nodeMadeBy(op)?.ino ?? 0);
  }

  used(grants: SessionGrantsRow): void {
    const before = this.nextIno;
    this.#inos = grants.inos;
    assert(this.nextIno !== before, 'an inode number is used once');
  }

  /**
   * The inode whose delegation would include this one: a delegated file itself, or a directory.
   * The cluster may delete a file without a name at any time, so such a file has no write-behind.
   */
  unitOf(attr: Attr): number {
    return attr.nlink > 0 && this.explicit.files.has(attr.ino) ? attr.ino : coveringDirectory(attr);
  }

  /** The explicit delegation on which a change of the unit relies. The call counts as a use. */
  delegationOf(unit: number): Delegation | undefined {
    return this.explicit.use(unit) ?? this.#rootOf(unit);
  }

  /**
   * All explicit delegations on which subdirectories of this directory may rely. A created
   * directory can get an explicit delegation, while its subdirectories keep their older root.
   */
  rootsOf(directory: number): number[] {
    const root = this.#rootOf(directory);
    return [...(this.explicit.directories.has(directory) ? [directory] : []), ...(root ? [root.ino] : [])];
  }

  isImplicit(directory: number): boolean {
    return this.#rootOf(directory) !== undefined;
  }

  #rootOf(directory: number): Delegation | undefined {
    const root = this.#implicitOf(directory)?.root;
    const current = root && this.explicit.use(root.ino);
    assert(current === root, 'an implicit delegation ends with the grant under which it began');
    return root;
  }

  /** Forgets the implicit delegation if it has ended. */
  #implicitOf(directory: number): ImplicitDelegation | undefined {
    const implicit = this.#implicit.get(directory);
    if (implicit === undefined || !implicit.group.ended) return implicit;
    this.#implicit.delete(directory);
    return undefined;
  }

  /** The groups of the subdirectories of a directory. A new subdirectory gets the first group. */
  #groupsIn(directory: number): ImplicitGroup[] {
    const grant = this.explicit.directories.get(directory);
    if (grant?.group.ended === true) grant.group = new ImplicitGroup();
    return [grant?.group, this.#implicitOf(directory)?.group].filter((group) => group !== undefined);
  }

  includes(attr: Attr): boolean {
    const unit = this.unitOf(attr);
    if (this.delegationOf(unit) === undefined) return false;
    return unit === attr.ino || this.explicit.directories.has(unit) || this.isHidden(attr);
  }

  /** Whether an implicit delegation includes the file. */
  isHidden(file: Attr): boolean {
    return this.#implicitOf(coveringDirectory(file))?.includes(file.ino) === true;
  }

  /** Other clients may know this file, so no implicit delegation of a parent may include it. */
  expose(file: Attr): void {
    for (const { ino } of directoriesOf(file)) this.#implicitOf(ino)?.expose(file.ino);
  }

  /** From now on, the implicit delegations in these two directories end together. */
  join(directory: number, other: number): void {
    const [first, ...rest] = [...this.#groupsIn(directory), ...this.#groupsIn(other)];
    for (const group of rest) first!.join(group);
  }

  /** These inodes, and the directories whose implicit delegations end with them. */
  withJoined(inos: readonly number[]): number[] {
    const ending = inos.flatMap((ino) => this.explicit.directories.get(ino)?.group ?? []);
    const all = ending.length === 0 ? [] : [...this.explicit.directories];
    const joined = all.filter(([, { group }]) => ending.some((each) => each.endsWith(group)));
    return [...inos, ...joined.map(([directory]) => directory)];
  }

  /** This client has created `directory` in `parent`. */
  created(directory: number, parent: number): void {
    const root = this.delegationOf(parent);
    if (root === undefined) return;
    const group = defined(this.#groupsIn(parent)[0], 'the group of a delegated directory');
    this.#implicit.set(directory, new ImplicitDelegation(root, group));
    this.implicitTotal++;
  }

  removed(directory: number): void {
    if (this.explicit.directories.has(directory)) this.#removed.add(directory);
    this.#implicit.delete(directory);
  }

  /**
   * The delegations to return because a table is full. An implicit delegation cannot end alone: its
   * directory could then move away unnoticed, with the implicit delegations below it.
   */
  crowded(): number[] {
    if (this.#removed.size >= REMOVED_DELEGATIONS_MAX) return [...this.#removed];
    if (this.implicitCount < IMPLICIT_DELEGATIONS_MAX) return [];
    const roots = [...this.#implicit.keys()].flatMap((ino) => this.#implicitOf(ino)?.root.ino ?? []);
    return roots.length < IMPLICIT_DELEGATIONS_MAX / 2 ? [] : [...new Set(roots)];
  }

  /** Ends explicit delegations, and all implicit delegations of their groups. */
  end(inos: readonly number[], event: 'return' | 'lose'): void {
    for (const ino of inos) {
      this.explicit.step(ino, event);
      this.#removed.delete(ino);
    }
    if (this.explicit.directories.size === 0) this.#implicit.clear();
  }

  /** The reserved numbers end with the session. */
  sessionLost(): void {
    const { directories, files } = this.explicit;
    assert(directories.size + files.size + this.#removed.size === 0, 'no delegation outlives its session');
    this.#inos = [];
    this.lastIno = 0;
  }
}
