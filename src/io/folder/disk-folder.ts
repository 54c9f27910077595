import { isUtf8 } from 'node:buffer';
import {
  type BigIntStats,
  chmodSync,
  type Dirent,
  lstatSync,
  lutimesSync,
  mkdirSync,
  readlinkSync,
  renameSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { open, readdir } from 'node:fs/promises';
import path from 'node:path';
import { getOrInsert } from '../../base/get-or-insert.ts';
import { msOfInstant, utimesSeconds } from '../../base/instant.ts';
import type { Part, Parts } from '../../base/parts.ts';
import { modeAfterChmod, S_IFDIR, S_IFLNK, S_IFMT, S_IFREG } from '../../base/posix.ts';
import type { Clock } from '../../ports/clock.ts';
import {
  type EntryAttributes,
  type Listing,
  LocalChanged,
  type LocalEntry,
  type LocalFolder,
  type ReadOptions,
  type Replaced,
  STATE_DIRECTORY,
  type StagedFile,
  type Unsyncable,
} from '../../ports/local-folder.ts';
import { MTIME_GRANULARITY_MS } from '../limits.ts';
import { type DiskCalls, diskCallsFor } from '../os/disk-calls.ts';
import { localModeWithoutList, passOnRights } from '../os/local-rights.ts';
import { syncDirectory } from '../os/sync-directory.ts';
import { unlessCode } from '../os/system-errors.ts';
import { CANNOT_SYNC, READ, readDurably, readRange, writeDurably } from './file-content.ts';
import { FolderPaths, lstatOf, type Reached, sameInode, whileWritable } from './folder-paths.ts';
import { makePrivateDirectory, type Trash, type TrashedFile } from './trash.ts';

export interface DiskFolderComponents {
  readonly clock: Pick<Clock, 'wallTime'>;
  readonly trash: Trash;
  /** The absolute paths of the mounts of this machine. */
  readonly mountPoints: readonly string[];
}

/**
 * A folder on the disks of this machine. Each check of an entry and the change after it are system
 * calls in direct succession, without a return to the event loop. Another program can come between
 * them, but only for some microseconds.
 */
export class DiskFolder implements LocalFolder {
  readonly #paths: FolderPaths;
  readonly #c: DiskFolderComponents;
  /** The state directories that listings have shown. */
  readonly #states = new Set<string>();
  /** The directories for incomplete files that this object has emptied. */
  readonly #incoming = new Set<string>();
  /** By the mount point of each disk. */
  readonly #calls = new Map<string | undefined, Promise<DiskCalls>>();
  #staged = 0;

  constructor(root: string, components: DiskFolderComponents) {
    this.#paths = new FolderPaths(root, components.mountPoints);
    this.#c = components;
  }

  /** Deletes what has had its time in the trash of each disk that was listed. */
  async purgeTrash(): Promise<void> {
    for (const state of this.#states) await this.#c.trash.purge(state);
  }

  async list(relative: string): Promise<Listing<LocalEntry>> {
    const directory = this.#paths.directory(relative);
    const entries = new Map<string, LocalEntry | Unsyncable>();
    for (const dirent of await direntsOf(directory.absolute)) {
      const name = dirent.name.toString();
      const entry = this.#examine(directory, dirent);
      // A name that is not valid UTF-8 may look like a valid one. Then neither is synced.
      if (entry !== undefined && entries.get(name)?.type !== 'unsyncable') entries.set(name, entry);
    }
    // The names of another directory, or of a bare mount point, would look like deletions.
    if (!sameInode(directory.stats, this.#paths.directory(relative).stats)) throw new LocalChanged(relative);
    if (entries.get(STATE_DIRECTORY)?.type === 'directory') {
      this.#states.add(path.join(directory.absolute, STATE_DIRECTORY));
    }
    return entries;
  }

  /** Undefined if the entry has gone. */
  #examine(parent: Reached, dirent: Dirent<string | Buffer>): LocalEntry | Unsyncable | undefined {
    const refused = (reason: string): Unsyncable => ({
      type: 'unsyncable',
      reason,
      directory: dirent.isDirectory(),
    });
    const { name } = dirent;
    if (typeof name !== 'string' && !isUtf8(name)) return refused('the name is not valid UTF-8');
    const absolute = `${parent.absolute === '/' ? '' : parent.absolute}/${name}`;
    try {
      const stats = lstatSync(absolute, { bigint: true });
      if (stats.isSymbolicLink() && !isUtf8(readlinkSync(absolute, 'buffer'))) {
        return refused('the target of the link is not valid UTF-8');
      }
      return this.#entry(parent, absolute, stats) ?? refused('devices, pipes and sockets cannot be synced');
    } catch (thrown) {
      return codeOf(thrown) === 'ENOENT' ? undefined : refused((thrown as Error).message);
    }
  }

  #entry(parent: Reached, absolute: string, stats: BigIntStats): LocalEntry | undefined {
    const type = TYPES.get(Number(stats.mode) & S_IFMT);
    if (type === undefined) return undefined;
    // Division rounds towards zero, which is upwards before 1970.
    const mtimeMs = Number(stats.mtimeNs / 1_000_000n) - (stats.mtimeNs % 1_000_000n < 0n ? 1 : 0);
    const entry = {
      type,
      size: Number(stats.size),
      mode: shownMode(absolute, stats),
      mtimeMs,
      stamp: stampOf(stats),
      settled: this.isSettled(mtimeMs),
    };
    const disk = type === 'directory' ? this.#paths.diskOf(parent, absolute, stats) : parent.disk;
    const located = disk === undefined ? entry : { ...entry, disk };
    return type === 'symlink' ? { ...located, target: readlinkSync(absolute) } : located;
  }

  isSettled(mtimeMs: number): boolean {
    return Math.abs(msOfInstant(this.#c.clock.wallTime()) - mtimeMs) > MTIME_GRANULARITY_MS;
  }

  async readSmall(relative: string, bytesMax: number): Promise<Uint8Array | undefined> {
    const file = await open(this.#paths.entry(relative).absolute, READ).catch(unlessCode('ENOENT'));
    if (file === undefined) return undefined;
    try {
      const stats = await file.stat();
      if (!stats.isFile()) return undefined;
      if (stats.size > bytesMax) {
        throw Object.assign(new Error(`it has more than ${bytesMax} bytes`), { code: 'EFBIG' });
      }
      return await file.readFile();
    } finally {
      await file.close();
    }
  }

  async *read(relative: string, expected: string, options: ReadOptions = {}): AsyncGenerator<Part, void> {
    const { parent, absolute } = this.#check(relative, expected);
    yield* readDurably(await this.#callsIn(parent), absolute, options, (stats) => {
      if (stampOf(stats) !== expected) throw new LocalChanged(relative);
    });
  }

  async readPart(relative: string, offset: number, length: number): Promise<Uint8Array> {
    const { parent, absolute } = this.#paths.entry(relative);
    return await readRange(await this.#callsIn(parent), absolute, offset, length);
  }

  #callsIn({ disk, absolute }: Reached): Promise<DiskCalls> {
    return getOrInsert(this.#calls, disk?.path, () => diskCallsFor(absolute));
  }

  /** The state directory for the entries of `parent`. That of the folder itself exists. */
  #state(parent: Reached): string {
    const state = this.#paths.stateFor(parent);
    if (parent.disk !== undefined) makePrivateDirectory(state);
    return state;
  }

  #newId(parent: Reached): string {
    const name = parent.disk === undefined ? 'incoming' : `incoming-${this.#paths.id}`;
    const incoming = path.join(this.#state(parent), name);
    if (!this.#incoming.has(incoming)) {
      // Deletes what an earlier run has left.
      rmSync(incoming, { recursive: true, force: true });
      makePrivateDirectory(incoming);
      this.#incoming.add(incoming);
    }
    return path.join(incoming, String(++this.#staged));
  }

  async stage(relative: string, content: Parts, attributes: EntryAttributes): Promise<StagedFile> {
    const { parent } = this.#paths.entry(relative);
    const id = this.#newId(parent);
    await writeDurably(await this.#callsIn(parent), id, content, attributes);
    return { id };
  }

  async discard({ id }: StagedFile): Promise<void> {
    rmSync(id, { force: true });
  }

  async place({ id }: StagedFile, relative: string, old: Replaced | undefined): Promise<LocalEntry> {
    if (old !== undefined) this.#keepRights(id, relative, old.stamp);
    const trashed =
      old === undefined || old.contained === true ? undefined : this.#reserve(relative, old.stamp);
    const { parent, absolute, stats } = this.#check(relative, old?.stamp);
    whileWritable([parent], () => {
      if (trashed !== undefined) this.#c.trash.keep(absolute, trashed, { stay: stats?.isFile() === true });
      renameSync(id, absolute);
    });
    return this.#stat(relative);
  }

  /** A staged file gets the rights of the file that it replaces, and then its own mode. */
  #keepRights(id: string, relative: string, expected: string): void {
    const { absolute, stats } = this.#check(relative, expected);
    const staged = lstatSync(id);
    if (stats?.isFile() !== true || !staged.isFile()) return;
    chmodSync(id, 0o600);
    passOnRights(Buffer.from(absolute), Buffer.from(id));
    chmodSync(id, modeAfterChmod(lstatSync(id).mode, shownMode(absolute, stats), staged.mode));
  }

  /** Undefined if there is no trash. */
  #reserve(relative: string, expected: string): TrashedFile | undefined {
    if (!this.#c.trash.enabled) return undefined;
    const state = this.#state(this.#check(relative, expected).parent);
    return { path: relative, keptAt: this.#c.trash.reserve(state, relative) };
  }

  #check(
    relative: string,
    expected: string | undefined,
  ): { parent: Reached; absolute: string; stats: BigIntStats | undefined } {
    const { parent, absolute } = this.#paths.entry(relative);
    const stats = lstatOf(absolute);
    if ((stats && stampOf(stats)) !== expected) throw new LocalChanged(relative);
    return { parent, absolute, stats };
  }

  #stat(relative: string): LocalEntry {
    const { parent, absolute } = this.#paths.entry(relative);
    const entry = this.#entry(parent, absolute, lstatSync(absolute, { bigint: true }));
    if (entry === undefined) throw new LocalChanged(relative);
    return entry;
  }

  async makeDirectory(relative: string, mode: number): Promise<LocalEntry> {
    const { parent, absolute } = this.#check(relative, undefined);
    whileWritable([parent], () => mkdirSync(absolute, mode));
    chmodSync(absolute, mode);
    return this.#stat(relative);
  }

  async symlink(target: string, relative: string, old: Replaced | undefined): Promise<LocalEntry> {
    const id = this.#newId(this.#paths.entry(relative).parent);
    symlinkSync(target, id);
    try {
      return await this.place({ id }, relative, old);
    } catch (thrown) {
      unlinkSync(id);
      throw thrown;
    }
  }

  async remove(relative: string, expected: string): Promise<void> {
    const { parent, absolute } = this.#paths.entry(relative);
    if (lstatOf(absolute)?.isDirectory() === true) return whileWritable([parent], () => rmdirSync(absolute));
    const trashed = this.#reserve(relative, expected);
    this.#check(relative, expected);
    whileWritable([parent], () => {
      if (trashed === undefined) unlinkSync(absolute);
      else this.#c.trash.keep(absolute, trashed, { stay: false });
    });
  }

  async rename(from: string, to: string): Promise<void> {
    const source = this.#paths.entry(from);
    const target = this.#check(to, undefined);
    whileWritable([source.parent, target.parent], () => renameSync(source.absolute, target.absolute));
  }

  async setAttributes(relative: string, { mode, mtimeMs }: Partial<EntryAttributes>): Promise<void> {
    const { absolute } = this.#paths.entry(relative);
    const stats = lstatSync(absolute, { bigint: true });
    if (stats.isSymbolicLink()) throw new LocalChanged(relative);
    if (mode !== undefined) {
      chmodSync(absolute, modeAfterChmod(Number(stats.mode), shownMode(absolute, stats), mode));
    }
    if (mtimeMs !== undefined) lutimesSync(absolute, utimesSeconds(mtimeMs), utimesSeconds(mtimeMs));
  }

  async persist(relative: string): Promise<void> {
    try {
      await syncDirectory(this.#paths.directory(relative).absolute).catch(
        unlessCode('ENOENT', ...CANNOT_SYNC),
      );
    } catch (thrown) {
      if (!(thrown instanceof LocalChanged)) throw thrown;
    }
  }
}

const TYPES = new Map<number, LocalEntry['type']>([
  [S_IFREG, 'file'],
  [S_IFDIR, 'directory'],
  [S_IFLNK, 'symlink'],
]);

/** Names as bytes cost a buffer each. Only a name that is not valid UTF-8 needs them. */
async function direntsOf(directory: string): Promise<Dirent<string | Buffer>[]> {
  // On a disk that stores no types, Node.js looks each name up, and fails at an invalid one.
  const dirents = await readdir(directory, { withFileTypes: true }).catch(unlessCode('ENOENT'));
  if (dirents?.every(({ name }) => !name.includes('\ufffd')) === true) return dirents;
  return await readdir(directory, { encoding: 'buffer', withFileTypes: true });
}

const codeOf = (thrown: unknown): string | undefined => (thrown as NodeJS.ErrnoException).code;

function shownMode(absolute: string, stats: BigIntStats): number {
  const mode = Number(stats.mode);
  return (mode & S_IFMT) === S_IFLNK ? mode & 0o777 : localModeWithoutList(absolute, mode & 0o777);
}

const stampOf = ({ ino, size, mtimeNs, ctimeNs }: BigIntStats): string =>
  `${ino}-${size}-${mtimeNs}-${ctimeNs}`;
