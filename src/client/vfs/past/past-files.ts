import { fromBinary, toBinary } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { type Ino, ROOT_INO } from '../../../base/ids.ts';
import { O_ACCMODE, O_DIRECT, O_RDONLY, O_TRUNC, S_IFDIR } from '../../../base/posix.ts';
import { isPlanted } from '../../../core/access/planted.ts';
import type { Withdrawn } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type {
  Caller,
  DirectoryEntry,
  FileHandle,
  FileSystem,
  OpContext,
  OpenResult,
} from '../../../ports/file-system.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { PastService, SnapshotService } from '../../../ports/snapshots.ts';
import { withoutCall } from '../../state/calls.ts';
import { hiddenFrom, hidesXattr, type User } from './admission.ts';
import { type OpenSnapshot, OpenSnapshots } from './open-snapshots.ts';
import { isUnused, listAttr, withoutPrivileges } from './past-attributes.ts';
import { type Opened, PastHandles } from './past-handles.ts';
import { PastNames } from './past-names.ts';
import { PastNumbers } from './past-numbers.ts';
import { PastPlaces, type PastPlacesComponents, type Place } from './past-places.ts';

export interface PastFilesComponents extends PastPlacesComponents {
  readonly present: FileSystem;
  readonly snapshots: SnapshotService;
  /** Makes the file system of a snapshot. */
  readonly serve: (meta: PastService) => FileSystem;
  /** Whether a thread looks `.snapshots` up in order to make a real entry of that name. */
  readonly isMakingName: (thread: number) => Promise<boolean>;
  readonly userOf: (caller: Caller) => User;
  readonly stamp?: () => MetaService['stamp'];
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

/** The number of an entry that was not looked up, as libfuse has it. */
const UNKNOWN_INO = 0xffff_ffff as Ino;

/** The inodes below all `.snapshots` directories. Every method throws FsError. */
export class PastFiles {
  readonly #c: PastFilesComponents;
  readonly #options: PastFilesOptions;
  readonly #open: OpenSnapshots;
  readonly #names: PastNames;
  readonly #numbers: PastNumbers<Place>;
  readonly #places: PastPlaces;
  readonly #handles: PastHandles;

  constructor(components: PastFilesComponents, options: PastFilesOptions) {
    this.#c = components;
    this.#options = options;
    this.#open = new OpenSnapshots(components.snapshots, components.serve);
    this.#numbers = new PastNumbers(options.firstSlot, (place) => {
      this.#places.delete(place);
      if (place.snapshot !== undefined) this.#open.release(place.snapshot);
      if (place.real !== undefined) components.present.forget(place.real.ino, 1);
    });
    this.#places = new PastPlaces(components, this.#numbers);
    this.#names = new PastNames(components.snapshots, components.clock, this.#places);
    const inherited = this.#places.restore(this.#open);
    this.#handles = new PastHandles(this.#numbers, this.#places, components.intents);
    for (const { name, directory, snapshot } of inherited) {
      if (snapshot !== undefined) this.#names.restore(name, directory, snapshot.moment);
    }
  }

  get openSnapshots(): number {
    return this.#open.size;
  }

  /**
   * Looks up the `.snapshots` of a directory. Throws ENOENT if the directory has no past, or if the
   * caller makes a real entry. The kernel makes no name that it has found.
   */
  async enter(ctx: OpContext, parent: Ino): Promise<Attr> {
    const attr = await this.#c.present.getattr(ctx, parent);
    const directory = attr.ino as Ino;
    const { snapshots, kept } = await this.#c.snapshots.pastOf(directory, ctx.signal, true);
    const hasPast = snapshots.length > 0 || (kept !== undefined && !isUnused(attr));
    if (!hasPast || (await this.#c.isMakingName(ctx.caller.pid))) throw new FsError('ENOENT');
    const place = this.#places.of(directory);
    return this.#referred(place, this.#listAttr(place, attr));
  }

  /**
   * Takes the result of a lookup of a real `.snapshots`. Every user may make one in the top of a
   * new cluster, and others would take its files for the past. Throws EACCES to those.
   */
  async admitReal(ctx: OpContext, parent: Ino, real: Attr): Promise<Attr> {
    const { present, stamp, userOf } = this.#c;
    if (parent !== ROOT_INO) return real;
    try {
      const top = await present.getattr(ctx, parent);
      if (!isPlanted(stamp?.(), top, real, userOf(ctx.caller).uid)) return real;
      throw new FsError('EACCES', 'another user has made this entry');
    } catch (error) {
      present.forget(real.ino as Ino, 1);
      throw error;
    }
  }

  /** Undefined unless the inode is a `.snapshots` itself. */
  listAt(number: Ino): Place | undefined {
    const place = this.#numbers.find(number)?.owner;
    return place?.snapshot === undefined ? place : undefined;
  }

  /** A user has made a real directory in the place of a `.snapshots`. */
  replaceList(place: Place, real: Place['real']): void {
    place.real = real;
    this.#places.record(place);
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
    if (found !== undefined) this.#places.forget(found.owner, count);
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

  /** The attributes as the cluster has kept them. Throws ENOENT for a `.snapshots` itself. */
  async original(ctx: OpContext, number: Ino): Promise<Attr> {
    const { owner: place, ino } = this.#find(number);
    if (place.snapshot === undefined) throw new FsError('ENOENT');
    return await place.snapshot.meta.getattr(ino, ctx.signal);
  }

  async readlink(ctx: OpContext, number: Ino): Promise<Uint8Array> {
    const { owner: place, ino } = this.#find(number);
    if (place.snapshot === undefined) throw new FsError('EINVAL');
    return await (await this.#admit(ctx, place, ino)).files.readlink(ctx, ino);
  }

  async listxattr(ctx: OpContext, number: Ino): Promise<readonly Uint8Array[]> {
    const { owner: place, ino } = this.#find(number);
    if (place.snapshot === undefined) return [];
    const hidden = await this.#hiddenFrom(ctx, place, ino);
    return (await place.snapshot.files.listxattr(ctx, ino)).filter((name) => !hidesXattr(hidden, name));
  }

  /** File capabilities are privileges too. */
  async xattr(ctx: OpContext, number: Ino, name: Uint8Array): Promise<Uint8Array> {
    const absent = (): never => {
      throw new FsError('ENODATA');
    };
    const { owner: place, ino } = this.#find(number);
    if (place.snapshot === undefined || hidesXattr(await this.#hiddenFrom(ctx, place, ino), name)) absent();
    const reading = place.snapshot!.files.getxattr(ctx, ino, name);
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
    let handle = this.#handles.openedBy(ctx);
    if (handle === undefined) {
      const { owner: place, ino } = this.#find(number);
      const { files } = await this.#admit(ctx, place, ino);
      handle = this.#handles.add(ctx, number, (await files.open(ctx, ino, flags)).handle, flags);
    }
    return { handle, keepCache: true, directIo: (flags & O_DIRECT) !== 0, lockable: false };
  }

  async opendir(ctx: OpContext, number: Ino): Promise<FileHandle> {
    const inherited = this.#handles.openedBy(ctx);
    if (inherited !== undefined) return inherited;
    const { owner: place, ino } = this.#find(number);
    if (place.snapshot !== undefined) {
      const { files } = await this.#admit(ctx, place, ino);
      return this.#handles.add(ctx, number, await files.opendir(ctx, ino));
    }
    const names = await this.#names.list(await this.#c.present.getattr(ctx, place.directory), ctx);
    return this.#handles.addList(ctx, number, names);
  }

  /** See PastHandles. */
  async opened(ctx: OpContext, handle: FileHandle, cookie?: number): Promise<Opened> {
    const opened = await this.#handles.opened(ctx, handle, cookie);
    this.#names.renew(opened.place.name, opened.place.snapshot!.moment);
    return opened;
  }

  async readdir(
    ctx: OpContext,
    number: Ino,
    handle: FileHandle,
    [cookie, limit, withAttrs]: readonly [number, number, boolean],
  ): Promise<readonly DirectoryEntry[]> {
    const list = this.#handles.listOf(handle);
    if (list !== undefined) {
      const names = list.slice(cookie, cookie + limit);
      return names.map((name, at) => ({
        name: fromBinary(name),
        ino: UNKNOWN_INO,
        type: S_IFDIR,
        cookie: cookie + at + 1,
      }));
    }
    const { owner: place } = this.#find(number);
    const { files, ino, handle: own } = await this.opened(ctx, handle, cookie);
    this.#open.used(place.snapshot!);
    return (await files.readdir(ctx, ino, own, cookie, limit, withAttrs)).map(({ attr, ...entry }) => ({
      ...entry,
      ino: this.#numbers.numberOf(place, entry.ino),
      ...(attr && { attr: this.#referred(place, this.#shown(place, attr)) }),
    }));
  }

  release(handle: FileHandle): Promise<void> {
    return this.#handles.release(handle);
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

  /** For the content of an inode. The kernel shares its pages, but asks at each open. */
  async #admit(ctx: OpContext, place: Place, ino: Ino): Promise<OpenSnapshot> {
    if (!(await this.#hiddenFrom(ctx, place, ino)).content) return place.snapshot!;
    throw new FsError('EACCES', 'its content was replaced or removed since');
  }

  /** The kernel has checked the old rights. */
  async #hiddenFrom(ctx: OpContext, { snapshot, top }: Place, ino: Ino): Promise<Withdrawn> {
    if (snapshot === undefined) throw new FsError('EISDIR');
    this.#open.used(snapshot);
    const { present, snapshots, userOf } = this.#c;
    const root = async (): Promise<Ino> =>
      snapshots.numberOf((await present.getattr(withoutCall(ctx), ROOT_INO)).ino as Ino);
    const inode = { tree: snapshot.meta, ino, root: ino === top ? root : undefined };
    const hidden = await hiddenFrom(inode, userOf(ctx.caller), ctx.signal);
    if (hidden !== undefined) return hidden;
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
    const plain = withoutPrivileges(attr);
    const mode = plain !== attr.mode && this.#options.hidesPrivileges() ? plain : attr.mode;
    return { ...attr, mode, ino: this.#numbers.numberOf(place, attr.ino) };
  }

  #listAttr(place: Place, directory: Attr): Attr {
    return listAttr(this.#numbers.numberOf(place, 0), directory);
  }
}

export const readOnly = (): FsError => new FsError('EROFS', 'a snapshot cannot be changed');
