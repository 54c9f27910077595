import { fromBinary, toBinary } from '../../../base/bytes.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { isCreated } from '../../../core/namespace/change-set.ts';
import type { ChangedInode } from '../../../core/namespace/types.ts';
import type { EntryEdit } from '../../../gen/ringfs/v1/namespace.ts';
import { CACHED_DENTRIES_MAX, CACHED_DIRECTORIES_MAX } from '../../limits.ts';
import { SortedNames } from './sorted-names.ts';

export interface CachedEntry {
  readonly ino: number;
  /** S_IFMT bits. */
  readonly type: number;
  /** As in DirEntry. Known for all entries of a complete directory. */
  readonly since?: number | undefined;
}

/** The known entries of one directory at `dataVersion`. */
class Directory {
  dataVersion: number;
  /** Null: no such entry. */
  readonly entries = new Map<string, CachedEntry | null>();
  /** All names up to this one are known. If one of them is not in `entries`, it does not exist. */
  knownUpTo: string | undefined;
  /** All names are known. */
  complete: boolean;
  readonly names = new SortedNames(this.entries);
  /** The attributes of an entry were recalled since the last page. Only a hint. */
  lacksAttrs = false;

  constructor(dataVersion: number, complete = false) {
    this.dataVersion = dataVersion;
    this.complete = complete;
  }

  /** Undefined: the name is forgotten. */
  set(name: string, entry: CachedEntry | null | undefined): void {
    if (entry === undefined) this.entries.delete(name);
    else this.entries.set(name, entry);
    this.names.changed(name);
  }
}

const isListed = ({ complete, knownUpTo }: Directory): boolean => complete || knownUpTo !== undefined;

/** Weight of an empty directory, in dentries. It limits them to CACHED_DIRECTORIES_MAX. */
const DIRECTORY_WEIGHT = Math.ceil(CACHED_DENTRIES_MAX / CACHED_DIRECTORIES_MAX);

const weigh = (d: Directory): number => DIRECTORY_WEIGHT + d.entries.size;

/**
 * LRU cache of directory entries. All cached entries of a directory are of one data version. Names
 * are kept as strings with one character for each byte.
 *
 * The entries of one data version never change. So a recalled listing is set aside, where no read
 * finds it. The leader's edits bring it to a later version, and `restore` puts it back.
 */
export class DirectoryCache {
  readonly #capacity: number;
  readonly #directories: LruMap<number, Directory>;
  readonly #aside: LruMap<number, Directory>;

  constructor(capacity = CACHED_DENTRIES_MAX) {
    this.#capacity = capacity;
    this.#directories = new LruMap(capacity, weigh);
    this.#aside = new LruMap(capacity / 2, weigh);
  }

  get weight(): number {
    return this.#directories.weight;
  }

  /** A directory with more entries is not kept. */
  fits(entries: number): boolean {
    return DIRECTORY_WEIGHT + entries <= this.#capacity;
  }

  /** The data version of the cached entries. */
  version(ino: number): number | undefined {
    return this.#directories.peek(ino)?.dataVersion;
  }

  /** Undefined: not known. Null: known to be absent. */
  entry(ino: number, name: Uint8Array): CachedEntry | null | undefined {
    const directory = this.#directories.get(ino);
    if (directory === undefined) return undefined;
    const key = toBinary(name);
    const entry = directory.entries.get(key);
    if (entry !== undefined) return entry;
    const covered = directory.complete || (directory.knownUpTo !== undefined && key <= directory.knownUpTo);
    return covered ? null : undefined;
  }

  /** `limit` entries after `after`, or all that follow. Undefined if they are not known. */
  list(
    ino: number,
    after: Uint8Array,
    limit: number,
  ): { entries: { name: Uint8Array; entry: CachedEntry }[]; end: boolean } | undefined {
    const directory = this.#directories.get(ino);
    if (directory === undefined) return undefined;
    const { complete, knownUpTo = '' } = directory;
    const from = toBinary(after);
    if (!complete && from >= knownUpTo) return undefined;
    const page = directory.names.after(from, limit + 1);
    const isLast = page.splice(limit).length === 0;
    if (!complete && (page.length < limit || (page.at(-1) ?? '') > knownUpTo)) return undefined;
    const entries = page.map((name) => ({
      name: fromBinary(name),
      entry: directory.entries.get(name)!,
    }));
    return { entries, end: complete && isLast };
  }

  /** Whether the first page of the directory is known, and probably its attributes. */
  isListed(ino: number): boolean {
    const directory = this.#directories.peek(ino);
    return directory !== undefined && isListed(directory) && !directory.lacksAttrs;
  }

  /** The attributes of one of its entries were dropped. */
  lostAttr(ino: number): void {
    const directory = this.#directories.peek(ino) ?? this.#aside.peek(ino);
    if (directory !== undefined) directory.lacksAttrs = true;
  }

  /** The entries of a directory by name, as far as they were listed. */
  listed(ino: number): CachedEntry[] {
    const directory = this.#directories.peek(ino);
    if (directory === undefined || !isListed(directory)) return [];
    return directory.names.after('', Infinity).map((name) => directory.entries.get(name)!);
  }

  /** The cached entries of a directory that lead to one of `inos`. */
  namesOf(ino: number, inos: ReadonlySet<number>): [ino: number, name: Uint8Array][] {
    const found: [number, Uint8Array][] = [];
    for (const [name, entry] of this.#directories.peek(ino)?.entries ?? []) {
      if (entry !== null && inos.has(entry.ino)) found.push([entry.ino, fromBinary(name)]);
    }
    return found;
  }

  /** Stores the result of a lookup at `dataVersion`. Null: there is no such entry. */
  putEntry(ino: number, dataVersion: number, name: Uint8Array, entry: CachedEntry | null): void {
    const directory = this.#at(ino, dataVersion);
    if (directory === undefined) return;
    const key = toBinary(name);
    const known = directory.entries.get(key);
    if (known !== undefined && known?.ino === entry?.ino) return;
    directory.set(key, entry);
    this.#directories.set(ino, directory);
  }

  /**
   * Stores a page: all entries after `after`, up to the last one in `entries`. `end`: the directory
   * has no more.
   */
  putPage(
    ino: number,
    dataVersion: number,
    after: Uint8Array,
    entries: readonly (CachedEntry & { readonly name: Uint8Array })[],
    end: boolean,
  ): void {
    const directory = this.#at(ino, dataVersion);
    if (directory === undefined) return;
    directory.lacksAttrs = false;
    if (directory.complete) return;
    for (const { name, ino, type, since } of entries) {
      directory.set(toBinary(name), { ino, type, since });
    }
    const from = toBinary(after);
    if (from === '' || (directory.knownUpTo !== undefined && from <= directory.knownUpTo)) {
      const last = entries.at(-1);
      if (last !== undefined) {
        const upTo = toBinary(last.name);
        if (directory.knownUpTo === undefined || upTo > directory.knownUpTo) directory.knownUpTo = upTo;
      }
      if (end) directory.complete = true;
    }
    if (directory.complete) this.#aside.delete(ino);
    this.#directories.set(ino, directory);
  }

  /**
   * Brings a directory to the data version that a change has given it. Without `edits`, they are
   * not known, and the directory is dropped. `mayAdd`: a new directory may be cached.
   */
  apply(inode: ChangedInode, edits: readonly EntryEdit[] | undefined, mayAdd: boolean): void {
    const { ino, dataVersion } = inode.attr;
    const cached = this.#directories.peek(ino);
    if (cached !== undefined && cached.dataVersion >= dataVersion) return;
    const directory = isCreated(inode) && mayAdd ? new Directory(0, true) : cached;
    if (directory?.dataVersion !== inode.previousDataVersion || edits === undefined) {
      this.#directories.delete(ino);
      return;
    }
    edit(directory, edits, dataVersion);
    this.#directories.set(ino, directory);
  }

  /** Like `drop`, but keeps a listing for `catchUp`. Single names are not worth it. */
  setAside(ino: number): void {
    const directory = this.#directories.peek(ino);
    if (directory === undefined) return;
    this.#directories.delete(ino);
    if (isListed(directory)) this.#aside.set(ino, directory);
  }

  /** The data version of the listing that was set aside. */
  versionAside(ino: number): number | undefined {
    return this.#aside.peek(ino)?.dataVersion;
  }

  /** The number of its entries. */
  sizeAside(ino: number): number | undefined {
    return this.#aside.peek(ino)?.entries.size;
  }

  /**
   * Brings the listing that was set aside at version `from` to version `to`. Without `edits`, they
   * are not known, and the listing is dropped.
   */
  catchUp(ino: number, from: number, to: number, edits: readonly EntryEdit[] | undefined): void {
    const directory = this.#aside.peek(ino);
    if (directory?.dataVersion !== from) return;
    this.#aside.delete(ino);
    if (edits === undefined) return;
    edit(directory, edits, to);
    this.#aside.set(ino, directory);
  }

  /** Puts a listing back if it is at `dataVersion`, for which the caller has a lease. */
  restore(ino: number, dataVersion: number): void {
    const directory = this.#aside.peek(ino);
    if (directory?.dataVersion !== dataVersion) return;
    const cached = this.#at(ino, dataVersion);
    if (cached === undefined) return;
    this.#aside.delete(ino);
    if (!cached.complete) this.#directories.set(ino, directory);
  }

  drop(ino: number): void {
    this.#directories.delete(ino);
    this.#aside.delete(ino);
  }

  /** Drops all that was set aside too. After a replay or a recovery, its versions mean nothing. */
  retain(inos: ReadonlySet<number>): void {
    this.#aside.clear();
    this.#directories.retain(inos);
  }

  /**
   * The cached directory if it is at `dataVersion`. A new one if it is older or missing. Undefined
   * if it is newer.
   */
  #at(ino: number, dataVersion: number): Directory | undefined {
    const directory = this.#directories.get(ino);
    if (directory !== undefined && directory.dataVersion >= dataVersion) {
      return directory.dataVersion === dataVersion ? directory : undefined;
    }
    return new Directory(dataVersion);
  }
}

function edit(directory: Directory, edits: readonly EntryEdit[], dataVersion: number): void {
  for (const { name, after } of edits) {
    // In a complete directory, a name without an entry is known to be absent.
    directory.set(toBinary(name), directory.complete ? after : (after ?? null));
  }
  directory.dataVersion = dataVersion;
}
