import { assert } from '../../base/assert.ts';
import { type ErrnoName, FsError } from '../../base/errno.ts';
import { OPS_PER_COMMIT_MAX } from '../../base/limits.ts';
import { fileType, isDirectory, isRegular } from '../../base/posix.ts';
import type { Attr, Dentry, Edits, Extent, Time } from '../../gen/ringfs/v1/namespace.ts';
import { countReserved } from './counters.ts';
import { coveringDirectory, DelegatedElsewhere, holderOf } from './delegations.ts';
import {
  CLUSTER_KEY,
  chunkKey,
  delegationKey,
  dentryKey,
  inodeKey,
  orphanKey,
  type RowId,
  rowId,
} from './keys.ts';
import { LEVEL, levelOf } from './level.ts';
import { RELATIVE_INO_MAX } from './limits.ts';
import { lastIn, withHome, withoutName } from './names.ts';
import { ATTR, CLUSTER, DENTRY, ORPHAN } from './rows.ts';
import type { ChangedInode, ChangeSet, LockGrant, Rows } from './types.ts';

/**
 * The version of an inode after its next change. Versions count changes. So a client that applies
 * the same operations to its cache gets the same versions.
 */
export const nextVersion = (attr: { readonly version: number }): number => attr.version + 1;

/** Aborts the commit, which then has no effect. */
export function fail(code: ErrnoName, detail?: string): never {
  throw new FsError(code, detail);
}

/**
 * The parent of `directory`, for the check that `moved` does not go below itself. `directory`
 * itself ends the walk, as at the root.
 */
export type Ancestry = (directory: number, moved: Attr) => number;

/**
 * The state of one commit while it is applied: its log index, its time and its change set.
 */
export class CommitContext {
  readonly rows: Rows;
  readonly index: number;
  readonly time: Time;
  /** The session that sent the commit. */
  readonly session: number;
  /** Waiting lock requests that were granted. */
  readonly grants: LockGrant[] = [];
  /** For each operation so far: the inode that it made, or 0. */
  readonly made: number[] = [];
  /** The extents that the running operation declares. No others of the request can be written. */
  sent: readonly Extent[] = [];
  /** Each function that writes an entry, a chunk or an extended attribute adds to them. */
  readonly edits: Edits = { entries: [], content: [], xattrs: [] };
  /** True for a change that its client answers under delegations. */
  isAnswered = false;
  /** Undefined: the check against cycles reads each ancestor as any other directory. */
  ancestry: Ancestry | undefined;
  /** Directories already known not to be delegated to another session. 0 means "no directory". */
  readonly #accessible = [0];
  /** Changed inodes in the order of their first change, with their versions before the commit. */
  readonly #touched = new Map<number, ChangedInode>();
  /** Their attributes before the commit, in the same order. */
  readonly #before: (Attr | undefined)[] = [];
  /** `since` of the entries that this commit has removed, by key. */
  #removedSince: Map<RowId, number> | undefined;

  constructor(rows: Rows, index: number, time: Time, session: number) {
    this.session = session;
    this.rows = rows;
    this.index = index;
    this.time = time;
  }

  get level(): number {
    return levelOf(this.rows.read(CLUSTER_KEY, CLUSTER));
  }

  /** Resolves the inode number in a field of an operation (see RELATIVE_INO_MAX). */
  resolve(ino: number): number {
    const k = RELATIVE_INO_MAX - ino;
    if (k >= OPS_PER_COMMIT_MAX) return ino;
    const made = this.made[k] ?? 0;
    return made === 0 ? fail('EINVAL', 'the op referred to made no inode') : made;
  }

  /**
   * Throws FsError ESTALE. Throws DelegatedElsewhere if a delegation of another session covers it.
   */
  inode(ino: number): Attr {
    return this.findInode(ino) ?? fail('ESTALE', 'no such inode');
  }

  /** Throws DelegatedElsewhere. */
  findInode(ino: number): Attr | undefined {
    let attr = this.#touched.get(ino)?.attr;
    if (attr === undefined && !this.isAnswered) this.rows.require([inodeKey(ino), delegationKey(ino)]);
    attr ??= this.rows.read(inodeKey(ino), ATTR);
    if (attr !== undefined) this.#checkAccess(attr);
    return attr;
  }

  /**
   * The delegation of a file goes before that of its directory. A batch reads it only if another
   * session has the directory. A client caches no file that another one holds, so it changes none.
   */
  #checkAccess(attr: Attr): void {
    const directory = coveringDirectory(attr);
    const isOpen = this.#isAccessible(directory);
    const holder =
      isRegular(attr) && !(isOpen && this.isAnswered) ? holderOf(this.rows, attr.ino) : undefined;
    if (holder === undefined ? isOpen : holder === this.session) return;
    throw new DelegatedElsewhere(holder === undefined ? directory : attr.ino);
  }

  #isAccessible(directory: number): boolean {
    if (this.#accessible.includes(directory)) return true;
    if ((holderOf(this.rows, directory) ?? this.session) !== this.session) return false;
    this.#accessible.push(directory);
    return true;
  }

  directory(ino: number): Attr {
    const attr = this.inode(ino);
    return isDirectory(attr) ? attr : fail('ENOTDIR');
  }

  /** True if this commit made the inode. The store then has none of its rows. */
  isNew(ino: number): boolean {
    return this.#touched.get(ino)?.previousVersion === 0;
  }

  dentry(parent: number, name: Uint8Array): Dentry | undefined {
    return this.#dentryAt(parent, dentryKey(parent, name));
  }

  #dentryAt(parent: number, key: Uint8Array): Dentry | undefined {
    // Without this, each new entry in a new directory would cost a round trip and apply the commit
    // again.
    if (this.isNew(parent)) this.rows.knownAbsent(key);
    return this.rows.read(key, DENTRY);
  }

  putDentry(parent: number, name: Uint8Array, attr: Attr): void {
    const key = dentryKey(parent, name);
    // If one commit removes and restores a name, the name existed at every moment. So `since`
    // stays.
    const before = this.#dentryAt(parent, key);
    const earlier = before?.since ?? this.#removedSince?.get(rowId(key));
    const after = { ino: attr.ino, type: fileType(attr), since: earlier ?? this.#versionBefore(parent) + 1 };
    this.rows.write(key, DENTRY, after);
    this.edits.entries.push({ parent, name, before, after });
  }

  /** The inode's version before this commit. */
  #versionBefore(ino: number): number {
    return this.#touched.get(ino)?.previousVersion ?? this.inode(ino).version;
  }

  deleteDentry(parent: number, name: Uint8Array): void {
    const key = dentryKey(parent, name);
    const removed = this.#dentryAt(parent, key);
    this.#removedSince ??= new Map();
    if (removed !== undefined) this.#removedSince.set(rowId(key), removed.since);
    this.rows.del(key);
    this.edits.entries.push({ parent, name, before: removed, after: undefined });
  }

  /** Writes a new inode. */
  insert(attr: Attr): void {
    assert(!this.#touched.has(attr.ino), 'a new inode was not touched before');
    this.#before.push(undefined);
    this.#touched.set(attr.ino, {
      attr,
      previousVersion: 0,
      previousDataVersion: 0,
      removed: attr.nlink === 0,
    });
    if (isDirectory(attr)) this.#accessible.push(attr.ino);
    // The number is new, or an import has found no row for it.
    this.rows.knownAbsent(inodeKey(attr.ino));
    this.rows.write(inodeKey(attr.ino), ATTR, attr);
    if (!isRegular(attr)) return;
    this.rows.knownAbsent(chunkKey(attr.ino, 0));
    if (!this.isAnswered) this.rows.knownAbsent(delegationKey(attr.ino));
  }

  /**
   * Writes `changes` to an inode and increments its version. `data`: its content or its entries
   * change too.
   */
  update(attr: Attr, changes: Partial<Attr>, data: boolean): Attr {
    return this.#replace(attr, Object.assign({ ...attr }, changes), data);
  }

  /** `next` is a changed copy of `attr`. It gets its versions here. */
  #replace(attr: Attr, next: Attr, data: boolean): Attr {
    next.version = nextVersion(attr);
    if (data) next.dataVersion = next.version;
    const before = this.#touched.get(attr.ino);
    if (before === undefined) this.#before.push(attr);
    this.#touched.set(attr.ino, {
      attr: next,
      previousVersion: before?.previousVersion ?? attr.version,
      previousDataVersion: before?.previousDataVersion ?? attr.dataVersion,
      removed: next.nlink === 0,
    });
    this.rows.write(inodeKey(attr.ino), ATTR, next);
    countReserved(this.rows, this.index, attr, next);
    return next;
  }

  /**
   * Adds `entries` to the number of a directory's entries, and `links` to that of its
   * subdirectories.
   */
  updateDirectory(ino: number, entries: number, links: number): Attr {
    const attr = this.inode(ino);
    const nlink = attr.nlink + links;
    const size = attr.size + entries;
    assert(nlink >= 2 && size >= 0, 'a directory in the tree has two links and no negative size');
    const { sec, nsec } = this.time;
    const next = { ...attr, nlink, size, mtimeSec: sec, mtimeNsec: nsec, ctimeSec: sec, ctimeNsec: nsec };
    return this.#replace(attr, next, true);
  }

  /**
   * Removes one name of an inode, which was in `directory`. An inode without names becomes an
   * orphan. A directory must be empty.
   */
  dropLink(attr: Attr, directory: number): Attr {
    assert(attr.nlink > 0, 'an inode with a name has a link');
    if (isDirectory(attr)) {
      this.putOrphan(attr, false);
      return this.update(attr, { nlink: 0, ...this.ctime() }, false);
    }
    const nlink = attr.nlink - 1;
    if (nlink === 0) this.putOrphan(attr, false);
    const place =
      nlink === 0
        ? { parent: 0, names: lastIn(directory) }
        : attr.parent === 0 && this.severalNames(attr, withoutName(attr, directory));
    const { sec, nsec } = this.time;
    return this.#replace(
      attr,
      Object.assign({ ...attr, nlink, ctimeSec: sec, ctimeNsec: nsec }, place),
      false,
    );
  }

  /** The place of a file that has, or has had, names in several directories. */
  severalNames(file: Attr, names: Attr['names']): Pick<Attr, 'parent' | 'names'> {
    return { parent: 0, names: this.level >= LEVEL.epochs ? withHome(file, names) : names };
  }

  /**
   * Marks an inode without a name as an orphan. It is kept until no session has it open.
   * `linkable`: Link may still give it a name.
   */
  putOrphan(attr: Attr, linkable: boolean): void {
    // The inode is new or had a name until now, so there is no orphan row yet.
    this.rows.knownAbsent(orphanKey(attr.ino));
    this.rows.write(orphanKey(attr.ino), ORPHAN, {
      type: fileType(attr),
      version: this.index,
      linkable,
    });
  }

  /**
   * Ends the orphan state of an inode that was made without a name, because it gets its first one.
   * Returns false if the inode is not linkable.
   */
  adoptOrphan(attr: Attr): boolean {
    if (this.rows.read(orphanKey(attr.ino), ORPHAN)?.linkable !== true) return false;
    this.rows.del(orphanKey(attr.ino));
    return true;
  }

  mtime(time: Time = this.time): Pick<Attr, 'mtimeSec' | 'mtimeNsec'> {
    return { mtimeSec: time.sec, mtimeNsec: time.nsec };
  }

  ctime(time: Time = this.time): Pick<Attr, 'ctimeSec' | 'ctimeNsec'> {
    return { ctimeSec: time.sec, ctimeNsec: time.nsec };
  }

  /** To be called after the last operation. Throws DelegatedElsewhere. */
  changeSet(): ChangeSet {
    const inodes = [...this.#touched.values()];
    for (const { attr } of inodes) this.#checkAccess(attr);
    // Caches and recalls go by inodes, so they would miss an edit whose inode has not changed.
    const { entries, content, xattrs } = this.edits;
    for (const { parent } of entries) assert(this.#touched.has(parent), 'an entry changes with its parent');
    for (const { ino } of content) assert(this.#touched.has(ino), 'content changes with its inode');
    for (const { ino } of xattrs) assert(this.#touched.has(ino), 'an attribute changes with its inode');
    return { inodes, before: this.#before, edits: this.edits };
  }
}
