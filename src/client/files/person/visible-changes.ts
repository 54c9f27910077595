import { EMPTY_BYTES, toBinary } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { isDirectory, S_IFDIR } from '../../../base/posix.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import type { Rights } from '../../../core/access/rights.ts';
import {
  type ChangesPage,
  ChangeType,
  type PathChange,
  type ReadChanges,
} from '../../../gen/ringfs/v1/journal.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { TreeMeta } from '../tree.ts';
import { splitNames } from '../tree-path.ts';

/**
 * A page of changes with only the names in directories that a person can list now. The journal has
 * no permissions. So the changes in a directory that has left its path are dropped too, and its own
 * removal or move has `withEntries`.
 */
export async function visibleChanges(
  meta: TreeMeta,
  rights: Rights,
  request: ReadChanges,
  read: NonNullable<TreeMeta['readChanges']>,
  signal: AbortSignal | undefined,
): Promise<ChangesPage> {
  const page = await read(request, signal);
  if (page.changes.length === 0) return page;
  const directories = new OpenDirectories(meta, rights, request, signal);
  const changes: PathChange[] = [];
  for (const change of page.changes) {
    const isMove = change.type === ChangeType.RENAME || change.type === ChangeType.EXCHANGE;
    const seesPath = await directories.shows(change.path, change.parent, change);
    const seesFrom = isMove ? await directories.shows(change.from, change.fromParent, change) : seesPath;
    const leaves = change.fileType === S_IFDIR && (isMove || change.type === ChangeType.REMOVE);
    const told = leaves ? { ...change, withEntries: true } : change;
    if (seesPath && seesFrom) changes.push(told);
    else if (seesPath || seesFrom) changes.push(halfOf(told, seesPath));
  }
  return { ...page, changes };
}

/** A move of which one end is hidden. */
function halfOf(change: PathChange, seesPath: boolean): PathChange {
  const type = seesPath || change.type === ChangeType.EXCHANGE ? ChangeType.CREATE : ChangeType.REMOVE;
  const seen = seesPath ? change : { ...change, path: change.from, parent: change.fromParent };
  return { ...seen, type, from: EMPTY_BYTES, fromParent: 0 };
}

/** The directories that the changes of one page lie in. */
class OpenDirectories {
  readonly #meta: TreeMeta;
  readonly #rights: Rights;
  readonly #watched: ReadChanges;
  readonly #signal: AbortSignal | undefined;
  /** By path. Undefined: it is closed or gone. */
  readonly #known = new Map<string, Attr | undefined>();

  constructor(meta: TreeMeta, rights: Rights, watched: ReadChanges, signal: AbortSignal | undefined) {
    this.#meta = meta;
    this.#rights = rights;
    this.#watched = watched;
    this.#signal = signal;
  }

  /** `path` begins at the watched path. Its last name was in the directory `parent`. */
  async shows(path: Uint8Array, parent: number, { author }: PathChange): Promise<boolean> {
    const names = [...this.#watched.names, ...splitNames(path)];
    if (names.length === 0) return true;
    const directory = await this.#open(names.slice(0, -1));
    if (directory === undefined) return false;
    // Another directory may have taken the path of the one in which the change was made.
    if (parent !== 0) return parent === directory.ino;
    // A leader of RingFS 0.4.0 names no directory. A younger one is another one at least.
    const { sec, nsec } = author?.time ?? { sec: directory.btimeSec, nsec: directory.btimeNsec };
    return path.length === 0 || (sec - directory.btimeSec || nsec - directory.btimeNsec) >= 0;
  }

  async #open(names: readonly Uint8Array[]): Promise<Attr | undefined> {
    const key = toBinary(bytesOfNames(names));
    if (this.#known.has(key)) return this.#known.get(key);
    const attr = await this.#find(names).catch(unless('ESTALE'));
    const isAbove = names.length < this.#watched.names.length;
    let isOpen = attr !== undefined && isDirectory(attr);
    if (attr !== undefined && isOpen) {
      isOpen = await this.#permits(attr, X_OK);
      if (isAbove && !isOpen) throw new FsError('EACCES');
      isOpen &&= isAbove || (await this.#permits(attr, R_OK));
    }
    this.#known.set(key, isOpen ? attr : undefined);
    return this.#known.get(key);
  }

  async #permits(attr: Attr, wanted: number): Promise<boolean> {
    return (await this.#rights.permits(attr, wanted).catch(unless('ESTALE'))) === true;
  }

  async #find(names: readonly Uint8Array[]): Promise<Attr | undefined> {
    const name = names.at(-1);
    if (name === undefined) return await this.#meta.getattr(this.#watched.ino as Ino, this.#signal);
    const parent = await this.#open(names.slice(0, -1));
    return parent && (await this.#meta.lookup(parent.ino as Ino, name, this.#signal));
  }
}
