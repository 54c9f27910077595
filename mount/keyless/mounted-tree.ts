import { accessSync, closeSync, type Dirent, openSync, readdirSync, readlinkSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { assert } from '../../src/base/assert.ts';
import { firstIndexWhere } from '../../src/base/bisect.ts';
import { compareBytes, EMPTY_BYTES, equalBytes } from '../../src/base/bytes.ts';
import { asFsError, FsError } from '../../src/base/errno.ts';
import type { Ino } from '../../src/base/ids.ts';
import { instantOfMs } from '../../src/base/instant.ts';
import { LruMap } from '../../src/base/lru-map.ts';
import { fileType, isRegular, isSymlink, S_IFDIR, S_IFREG } from '../../src/base/posix.ts';
import type { DirEntry } from '../../src/gen/ringfs/v1/meta.ts';
import { Attr } from '../../src/gen/ringfs/v1/namespace.ts';
import { getXattr, listXattrs, pathOfFd, withErrno } from '../../src/io/os/file-calls.ts';
import type { MetaService } from '../../src/ports/meta-service.ts';
import type { PastService } from '../../src/ports/snapshots.ts';
import { askInode } from './ask.ts';
import { closing, openEntry, reopen, tolerating } from './descriptors.ts';

/** Directories that one tree keeps open. Others are opened again from their parents. */
const OPEN_DIRECTORIES_MAX = 64;

const ATTR = { $case: 'attr', value: {} } as const;

/** Where an inode was last found. */
interface Place {
  readonly parent: number;
  readonly name: Uint8Array;
}

export interface TreeTop {
  /** Returns a new descriptor of the directory. */
  readonly open: () => number;
  readonly ino: number;
  /** The path of that directory in the tree. The mount shows nothing else above it. */
  readonly above: readonly Uint8Array[];
}

export const needsKey = (): never => {
  throw new FsError('EOPNOTSUPP', 'this needs a key');
};

type Offered = 'lookup' | 'getattr' | 'readdir' | 'listxattr' | 'getxattr';

/** The rest of the port, for a tree that is read through a mount. No algorithm calls it there. */
class NamesOnly implements Omit<PastService, Offered> {
  readonly cachedChunks = needsKey;
  readonly getChunks = needsKey;
  readonly firstChunks = needsKey;
  readonly nextChunk = needsKey;
  readonly references = needsKey;
  readonly getxattrs = needsKey;
  readonly statfs = needsKey;
  readonly stale = needsKey;
  readonly commit = needsKey;
  readonly durable = needsKey;
  readonly answersAhead = needsKey;
  readonly packInto = needsKey;
  readonly packs = needsKey;
  readonly mayKeepNames = needsKey;
  readonly onLoss = needsKey;
  readonly onRecovery = needsKey;
  readonly getLock = needsKey;
  readonly lockWaits = needsKey;
  readonly onLocks = needsKey;
  readonly seenIndex = needsKey;
  readonly onChange = needsKey;
  readonly watches = needsKey;
  readonly setOpenInodesProbe = needsKey;
  readonly guardOf = needsKey;
  readonly dropCache = needsKey;
  readonly close = needsKey;
  readonly now = () => instantOfMs(Date.now());
}

/**
 * The present, or an entry of `.snapshots`, as the kernel shows it to this process. Inodes have the
 * numbers of the cluster. Every method throws FsError, ESTALE if an inode has left its name.
 */
export class MountedTree extends NamesOnly implements PastService {
  /** The directories above the top have negative numbers, which count their distance to it. */
  readonly root: Ino;
  readonly isPast: boolean;
  readonly #top: TreeTop;
  readonly #places = new Map<number, Place>();
  readonly #directories = new LruMap<number, number>();
  /** The names of the directories that are being listed. */
  readonly #listings = new Map<number, Dirent<Buffer>[]>();
  /** A gap has no attributes, and so no number. */
  #lastGap = Number.MIN_SAFE_INTEGER;

  constructor(top: TreeTop, isPast: boolean) {
    super();
    this.#top = top;
    this.isPast = isPast;
    this.root = (top.above.length === 0 ? top.ino : -top.above.length) as Ino;
  }

  /** Closes its descriptors. It opens them again when it needs them. */
  release(): void {
    this.#closeDownTo(0);
  }

  #closeDownTo(count: number): void {
    while (this.#directories.size > count) closeSync(this.#directories.takeOldest()!);
  }

  has(ino: number): boolean {
    return ino === this.#top.ino || this.#places.has(ino);
  }

  /** Returns a new descriptor with O_PATH. It is never that of another inode with the same name. */
  open(ino: number): number {
    if (ino === this.#top.ino) return this.#top.open();
    const place = this.#places.get(ino);
    if (place === undefined) throw outside();
    const fd = tolerating(['ENOENT'], () => openEntry(this.#directory(place.parent), place.name));
    if (fd === undefined) throw new FsError('ESTALE');
    if (tolerating(['EOPNOTSUPP', 'ENODATA'], () => askInode(pathOfFd(fd), ATTR))?.ino === ino) return fd;
    closeSync(fd);
    throw new FsError('ESTALE');
  }

  /** Runs `work` with a path that leads to the inode. */
  with<T>(ino: number, work: (path: Buffer) => T): T {
    const isOpen = this.#directories.has(ino);
    return withErrno(() =>
      isOpen ? work(pathOfFd(this.#directory(ino))) : closing(this.open(ino), (fd) => work(pathOfFd(fd))),
    );
  }

  /** Returns a new descriptor. */
  openToRead(ino: number): number {
    return closing(this.open(ino), (fd) => reopen(fd, 0));
  }

  /** Whether the user has the bits of access(2) in `wanted`. */
  permits(attr: Attr, wanted: number): boolean {
    const probe = (path: Buffer): boolean => {
      accessSync(path, wanted);
      // access(2) knows only the old rights.
      if (this.isPast && isRegular(attr)) closeSync(openSync(path, 'r'));
      else if (this.isPast) listXattrs(path);
      return true;
    };
    // No link has an empty target, so `#entry` was refused.
    if (isSymlink(attr) && attr.symlinkTarget.length === 0) return false;
    return tolerating(['EACCES'], () => this.with(attr.ino, probe)) === true;
  }

  async getattr(ino: Ino): Promise<Attr> {
    if (ino < 0) return { ...Attr.decode(EMPTY_BYTES), ino, mode: S_IFDIR | 0o111, nlink: 1 };
    return this.with(ino, (path) => askInode(path, ATTR));
  }

  async lookup(parent: Ino, name: Uint8Array): Promise<Attr | undefined> {
    if (parent > 0) return this.#entry(parent, name);
    if (!equalBytes(name, this.#top.above.at(parent)!)) throw outside();
    return await this.getattr((parent === -1 ? this.#top.ino : parent + 1) as Ino);
  }

  async readdir(
    ino: Ino,
    after: Uint8Array,
    limit: number,
    _withAttrs: boolean,
    signal?: AbortSignal,
  ): Promise<{ entries: DirEntry[]; end: boolean; attr: Attr }> {
    // The calls below block, and a signal needs a turn of the event loop.
    await nextTurn();
    signal?.throwIfAborted();
    const attr = await this.getattr(ino);
    const known = after.length === 0 ? undefined : this.#listings.get(ino);
    const all = known ?? this.#list(ino);
    const start = firstIndexWhere(all, ({ name }) => compareBytes(name, after) > 0);
    const entries = all.slice(start, start + limit).flatMap((each) => this.#listed(ino, each) ?? []);
    const end = start + limit >= all.length;
    if (end) this.#listings.delete(ino);
    else this.#listings.set(ino, all);
    // A page without entries would not advance its caller.
    if (end || entries.length > 0) return { entries, end, attr };
    return await this.readdir(ino, all[start + limit - 1]!.name, limit, true, signal);
  }

  async listxattr(ino: Ino): Promise<readonly Uint8Array[]> {
    return this.with(ino, listXattrs);
  }

  async getxattr(ino: Ino, name: Uint8Array): Promise<Uint8Array> {
    return this.with(ino, (path) => getXattr(path, name));
  }

  #list(ino: number): Dirent<Buffer>[] {
    const path = pathOfFd(this.#directory(ino));
    const all = withErrno(() => readdirSync(path, { encoding: 'buffer', withFileTypes: true }));
    return all.sort((a, b) => compareBytes(a.name, b.name));
  }

  #listed(parent: number, entry: Dirent<Buffer>): DirEntry | undefined {
    const { name } = entry;
    try {
      const attr = this.#entry(parent, name);
      return attr && { name, ino: attr.ino, type: fileType(attr), attr };
    } catch (error) {
      const { code } = asFsError(error);
      // Something else is mounted there. Its name is taken, but it is no part of this tree.
      const isCovered = code === 'EXDEV';
      if (!isCovered && (code !== 'ENODATA' || !this.isPast)) throw error;
      const ino = ++this.#lastGap;
      const attr = isCovered ? { ...Attr.decode(EMPTY_BYTES), ino, mode: S_IFREG, nlink: 1 } : undefined;
      return { name, ino, type: S_IFREG, attr };
    }
  }

  #entry(parent: number, name: Uint8Array): Attr | undefined {
    const path = pathOfFd(this.#directory(parent), name);
    const attr = tolerating(['ENOENT'], () => {
      const found = tolerating(this.isPast ? [] : ['EOPNOTSUPP', 'ENODATA'], () =>
        askInode(path, ATTR, false),
      );
      if (found === undefined) throw new FsError('EXDEV', 'another file system is mounted there');
      return found;
    });
    if (attr === undefined) return undefined;
    // A bind mount can show a directory below itself.
    if (!this.#isAbove(attr.ino, parent)) this.#places.set(attr.ino, { parent, name });
    if (!isSymlink(attr)) return attr;
    return {
      ...attr,
      symlinkTarget: tolerating(['EACCES'], () => readlinkSync(path, 'buffer')) ?? EMPTY_BYTES,
    };
  }

  #isAbove(ino: number, directory: number): boolean {
    let at: number | undefined = directory;
    while (at !== undefined && at !== ino) at = this.#places.get(at)?.parent;
    return at === ino;
  }

  /** The descriptor is valid until the next call. */
  #directory(ino: number): number {
    const fd = this.#directories.get(ino) ?? this.open(ino);
    this.#directories.set(ino, fd);
    this.#closeDownTo(OPEN_DIRECTORIES_MAX);
    return fd;
  }
}

export const outside = (): FsError => new FsError('EXDEV', 'it is outside of the mount');

export function mounted(tree: MetaService): MountedTree {
  assert(tree instanceof MountedTree, 'a command without a key reads all trees through its mount');
  return tree;
}
