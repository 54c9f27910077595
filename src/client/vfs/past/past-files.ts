import { fromBinary, toBinary } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import {
  fileType,
  isDirectory,
  O_ACCMODE,
  O_RDONLY,
  O_TRUNC,
  S_IFBLK,
  S_IFCHR,
  S_IFDIR,
  S_ISGID,
  S_ISUID,
} from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type {
  DirectoryEntry,
  FileHandle,
  FileSystem,
  OpContext,
  OpenResult,
} from '../../../ports/file-system.ts';
import type { PastService, SnapshotService } from '../../../ports/snapshots.ts';
import { DirectoryMakers } from './directory-makers.ts';
import { type OpenSnapshot, OpenSnapshots } from './open-snapshots.ts';
import { PastNames } from './past-names.ts';
import { PAST_BASE, PastNumbers } from './past-numbers.ts';
import { PastPlaces, type PastPlacesComponents, type Place } from './past-places.ts';

export interface PastFilesComponents extends PastPlacesComponents {
  readonly present: FileSystem;
  readonly snapshots: SnapshotService;
  /** Makes the file system of a snapshot. */
  readonly serve: (meta: PastService) => FileSystem;
  /** Whether a thread waits in a system call that makes a new name. */
  readonly isMakingName: (thread: number) => Promise<boolean>;
}

export interface PastFilesOptions {
  /** See PastNumbers. */
  readonly firstSlot: number;
  /**
   * Whether the mount honours setuid bits or devices now. Those of the past must not work. It is
   * called only for inodes that have such privileges.
   */
  hidesPrivileges(): boolean;
}

type Opened =
  | { readonly place: Place; readonly files: FileSystem; readonly ino: Ino; readonly handle: FileHandle }
  | { readonly names: readonly string[] };

/** The number of an entry that was not looked up, as libfuse has it. */
const UNKNOWN_INO = 0xffff_ffff as Ino;
/** Open `.snapshots` directories, each with its list. */
const OPEN_LISTS_MAX = 1_024;

/** The inodes below all `.snapshots` directories. Every method throws FsError. */
export class PastFiles {
  readonly makers: DirectoryMakers;
  readonly #c: PastFilesComponents;
  readonly #options: PastFilesOptions;
  readonly #open: OpenSnapshots;
  readonly #names: PastNames;
  readonly #numbers: PastNumbers<Place>;
  readonly #places: PastPlaces;
  readonly #handles = new Map<FileHandle, Opened>();
  #lastHandle = PAST_BASE;
  #openLists = 0;

  constructor(components: PastFilesComponents, options: PastFilesOptions) {
    this.#c = components;
    this.#options = options;
    this.makers = new DirectoryMakers(components.isMakingName);
    this.#open = new OpenSnapshots(components.snapshots, components.serve);
    this.#numbers = new PastNumbers(options.firstSlot, (place) => {
      this.#places.delete(place);
      if (place.snapshot !== undefined) this.#open.release(place.snapshot);
      if (place.real !== undefined) components.present.forget(place.real.ino, 1);
    });
    this.#places = new PastPlaces(components, this.#numbers);
    this.#names = new PastNames(components.snapshots, components.clock, this.#places);
  }

  get openSnapshots(): number {
    return this.#open.size;
  }

  /** Looks up the `.snapshots` of a directory. Throws ENOENT if the directory has no past. */
  async enter(ctx: OpContext, parent: Ino): Promise<Attr> {
    const attr = await this.#c.present.getattr(ctx, parent);
    const directory = attr.ino as Ino;
    const { snapshots, kept } = await this.#c.snapshots.pastOf(directory, ctx.signal);
    if (
      snapshots.length === 0 &&
      (kept === undefined || isUnused(attr) || (await this.makers.makesList(ctx.caller, directory)))
    ) {
      throw new FsError('ENOENT');
    }
    const place = this.#places.of(directory);
    return this.#referred(place, this.#listAttr(place, attr));
  }

  /** Undefined unless the inode is a `.snapshots` itself. */
  listAt(number: Ino): Place | undefined {
    const place = this.#numbers.find(number)?.owner;
    return place?.snapshot === undefined ? place : undefined;
  }

  async lookup(ctx: OpContext, parent: Ino, name: Uint8Array): Promise<Attr> {
    const { owner: place, ino } = this.#find(parent);
    if (place.snapshot === undefined) return await this.#lookupSnapshot(ctx, place.directory, toBinary(name));
    const { files } = await this.#admit(ctx, place, ino);
    return this.#referred(place, this.#shown(place, await files.lookup(ctx, ino, name)));
  }

  forget(number: Ino, count: number): void {
    const found = this.#numbers.find(number);
    found?.owner.snapshot?.files.forget(found.ino, count);
    if (found !== undefined) this.#numbers.refer(found.owner, -count);
  }

  async getattr(ctx: OpContext, number: Ino): Promise<Attr> {
    const { owner: place, ino } = this.#find(number);
    const { snapshot, directory } = place;
    if (place.real !== undefined) {
      return { ...(await this.#c.present.getattr(ctx, place.real.ino)), ino: number };
    }
    if (snapshot === undefined) return this.#listAttr(place, await this.#c.present.getattr(ctx, directory));
    return this.#shown(place, await snapshot.files.getattr(ctx, ino));
  }

  /** Runs a read of an inode for a caller who may use it. `ofList` answers for a `.snapshots`. */
  async read<T>(
    ctx: OpContext,
    number: Ino,
    run: (files: FileSystem, ino: Ino) => Promise<T>,
    ofList: () => T,
  ): Promise<T> {
    const { owner: place, ino } = this.#find(number);
    return place.snapshot === undefined
      ? ofList()
      : await run((await this.#admit(ctx, place, ino)).files, ino);
  }

  /** File capabilities are privileges too. */
  async xattr(ctx: OpContext, number: Ino, name: Uint8Array): Promise<Uint8Array> {
    const absent = (): never => {
      throw new FsError('ENODATA');
    };
    const reading = this.read(ctx, number, (files, ino) => files.getxattr(ctx, ino, name), absent);
    if (toBinary(name) !== 'security.capability') return await reading;
    // ls(1) asks this for each file, and few have it.
    const isAbsent = await reading.then(
      () => false,
      (error: unknown) => error instanceof FsError && error.code === 'ENODATA',
    );
    return !isAbsent && this.#options.hidesPrivileges() ? absent() : await reading;
  }

  async open(ctx: OpContext, number: Ino, flags: number): Promise<OpenResult> {
    if ((flags & (O_ACCMODE | O_TRUNC)) !== O_RDONLY) throw readOnly();
    const { owner: place, ino } = this.#find(number);
    const { files } = await this.#admit(ctx, place, ino);
    const opened = await files.open(ctx, ino, flags);
    return { ...opened, handle: this.#add({ place, files, ino, handle: opened.handle }), keepCache: true };
  }

  async opendir(ctx: OpContext, number: Ino): Promise<FileHandle> {
    const { owner: place, ino } = this.#find(number);
    if (place.snapshot !== undefined) {
      const { files } = await this.#admit(ctx, place, ino);
      return this.#add({ place, files, ino, handle: await files.opendir(ctx, ino) });
    }
    const names = await this.#names.list(await this.#c.present.getattr(ctx, place.directory), ctx);
    if (this.#openLists >= OPEN_LISTS_MAX) {
      throw new FsError('ENFILE', 'too many lists of snapshots are open');
    }
    this.#openLists++;
    return this.#add({ names: ['.', '..', ...names] });
  }

  /** The file system of an open file or directory, and its inode and handle there. */
  opened(handle: FileHandle): Exclude<Opened, { readonly names: unknown }> {
    const opened = this.#handles.get(handle);
    if (opened === undefined || 'names' in opened) throw new FsError('EBADF');
    this.#names.renew(opened.place.name, opened.place.snapshot!.moment);
    return opened;
  }

  async readdir(
    ctx: OpContext,
    number: Ino,
    handle: FileHandle,
    [cookie, limit, withAttrs]: readonly [number, number, boolean],
  ): Promise<readonly DirectoryEntry[]> {
    const list = this.#handles.get(handle);
    if (list !== undefined && 'names' in list) {
      const names = list.names.slice(cookie, cookie + limit);
      return names.map((name, at) => ({
        name: fromBinary(name),
        ino: UNKNOWN_INO,
        type: S_IFDIR,
        cookie: cookie + at + 1,
      }));
    }
    const { owner: place } = this.#find(number);
    const { files, ino, handle: own } = this.opened(handle);
    this.#open.used(place.snapshot!);
    return (await files.readdir(ctx, ino, own, cookie, limit, withAttrs)).map(({ attr, ...entry }) => ({
      ...entry,
      ino: this.#numbers.numberOf(place, entry.ino),
      ...(attr && { attr: this.#referred(place, this.#shown(place, attr)) }),
    }));
  }

  async release(handle: FileHandle, isList: boolean): Promise<void> {
    const opened = this.#handles.get(handle);
    this.#handles.delete(handle);
    if (opened === undefined) throw new FsError('EBADF');
    if ('names' in opened) this.#openLists--;
    else {
      this.#places.countHandle(opened.place, -1);
      await opened.files[isList ? 'releasedir' : 'release'](opened.ino, opened.handle);
    }
  }

  async #lookupSnapshot(ctx: OpContext, directory: Ino, name: string): Promise<Attr> {
    const { snapshots } = this.#c;
    const snapshot = await this.#names.find(name, directory, ctx);
    if (snapshot === undefined) throw new FsError('ENOENT');
    const open = this.#open.acquire(snapshot);
    try {
      const top = (snapshot.predecessor as Ino | undefined) ?? snapshots.numberOf(directory);
      const attr = await open.files.lookupInode(ctx, top);
      const place = this.#places.of(directory, open);
      place.name = name;
      place.top = top;
      const shown = this.#shown(place, attr);
      // A new place holds the snapshot only once it has a number, which can fail with ENFILE.
      if (!this.#places.has(place)) this.#open.acquire(snapshot);
      return this.#referred(place, shown);
    } finally {
      this.#open.release(open);
    }
  }

  /**
   * The kernel has checked the old rights. They must not show what later ones have closed, so an
   * inode whose rights have changed admits only root and its newest owner.
   */
  async #admit({ caller, signal }: OpContext, { snapshot, top }: Place, ino: Ino): Promise<OpenSnapshot> {
    if (snapshot === undefined) throw new FsError('EISDIR');
    this.#open.used(snapshot);
    if (caller.uid === 0) return snapshot;
    const owner = await snapshot.meta.guardedFor(ino, ino === top, signal);
    if (owner === undefined || owner === caller.uid) return snapshot;
    throw new FsError('EACCES', 'its rights were changed after the snapshot');
  }

  #find(number: Ino): { readonly owner: Place; readonly ino: Ino } {
    const found = this.#numbers.find(number);
    if (found === undefined) throw new FsError('ESTALE');
    return found;
  }

  #referred(place: Place, attr: Attr): Attr {
    this.#places.refer(place);
    return attr;
  }

  #shown(place: Place, attr: Attr): Attr {
    const isDevice = fileType(attr) === S_IFCHR || fileType(attr) === S_IFBLK;
    const hidden = isDevice ? 0o777 : isDirectory(attr) ? 0 : S_ISUID | S_ISGID;
    const mode =
      (attr.mode & hidden) !== 0 && this.#options.hidesPrivileges() ? attr.mode & ~hidden : attr.mode;
    return { ...attr, mode, ino: this.#numbers.numberOf(place, attr.ino) };
  }

  /**
   * Whoever may search a directory may list its snapshots. One link tells find(1) that it has no
   * count.
   */
  #listAttr(place: Place, directory: Attr): Attr {
    const plain = { hasXattrs: false, hasAccessAcl: false, hasDefaultAcl: false };
    return {
      ...directory,
      ...plain,
      ino: this.#numbers.numberOf(place, 0),
      mode: S_IFDIR | 0o555 | writeBitsOf(directory),
      nlink: 1,
      size: 0,
    };
  }

  #add(opened: Opened): FileHandle {
    if ('place' in opened) this.#places.countHandle(opened.place, 1);
    this.#handles.set(++this.#lastHandle, opened);
    return this.#lastHandle;
  }
}

/** The directory has never had an entry. Without a `.snapshots`, mkdir(2) can make a real one. */
const isUnused = (attr: Attr): boolean =>
  attr.ino !== attr.parent &&
  attr.size === 0 &&
  attr.ctimeSec === attr.btimeSec &&
  attr.ctimeNsec === attr.btimeNsec;

/**
 * For the users who may make a real `.snapshots`. With an access list, the mode tells only of the
 * owner.
 */
const writeBitsOf = ({ mode, hasAccessAcl }: Attr): number => mode & (hasAccessAcl ? 0o200 : 0o222);

export const readOnly = (): FsError => new FsError('EROFS', 'a snapshot cannot be changed');
