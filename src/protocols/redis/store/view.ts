import { asFsError } from '../../../base/errno.ts';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import type { Ino } from '../../../base/ids.ts';
import { msOfInstant } from '../../../base/instant.ts';
import { isRegular } from '../../../base/posix.ts';
import type { Tree } from '../../../client/files/tree.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { FileChanged, type WholeContent } from '../../../ports/whole-files.ts';
import type { Eviction } from '../eviction.ts';
import { nameOfKey } from '../key-name.ts';
import { READ_BYTES_MAX, VALUE_BYTES_MAX } from '../limits.ts';
import { type Reply, ReplyError } from '../resp/reply.ts';
import type { Databases, Directory } from './databases.ts';
import { deadlineOf, isPast } from './expiry.ts';
import type { OwnChanges } from './own-changes.ts';
import type { TreeReads } from './past-reads.ts';

export interface Value {
  readonly content: WholeContent;
  /** In the cluster's time, in milliseconds. Undefined: the key does not expire. */
  readonly deadlineMs: number | undefined;
}

/** A key as a view found it, and as its commands have left it. */
export interface KeyState {
  /** See `idOfKey`. */
  readonly id: string;
  readonly database: number;
  readonly directory: Directory | undefined;
  readonly name: Uint8Array;
  /** The file that has the name; undefined if there is none. */
  readonly file: Attr | undefined;
  /** The value of that file; undefined if it has expired. */
  readonly found: Value | undefined;
  /** Undefined if the key does not exist, or has expired. */
  value: Value | undefined;
  changed: boolean;
  /** A command has given it a value, even if a later one has removed that. */
  written: boolean;
}

type Before = Pick<KeyState, 'value' | 'changed' | 'written'>;

export interface ViewComponents {
  readonly tree: Tree;
  readonly databases: Databases;
  readonly own: OwnChanges;
  /** Undefined: no key is ever evicted. */
  readonly eviction?: Pick<Eviction, 'used'> | undefined;
  /** The token may only read. */
  readonly readOnly?: boolean | undefined;
}

/**
 * Keys as a batch of commands sees them. A key is read once. Changes stay in memory until they are
 * committed, so later commands of the batch see those of earlier ones.
 */
export class View {
  readonly #c: ViewComponents;
  readonly #reads: TreeReads;
  readonly #directories = new Map<number, Promise<Directory | undefined>>();
  readonly #loading = new Map<string, Promise<KeyState>>();
  readonly #states: KeyState[] = [];
  /** For each running `attempt`: the keys that it has changed, as they were at its start. */
  readonly #undo: Map<KeyState, Before>[] = [];
  /** The files of the loaded keys, by inode. */
  readonly #files = new Map<number, Attr>();
  readonly #pinned = new Set<number>();
  #heldBytes = 0;
  /** The directory of the last key, where load counts. */
  #place = 0;
  /** All commands of a view run at this moment of the cluster's time. */
  readonly nowMs: number;

  constructor(components: ViewComponents, reads: TreeReads = components.tree.meta) {
    this.#c = components;
    this.#reads = reads;
    this.nowMs = msOfInstant(components.tree.meta.now());
  }

  /** All keys that were touched. */
  get states(): readonly KeyState[] {
    return this.#states;
  }

  get changed(): boolean {
    return this.#states.some((state) => state.changed);
  }

  /** Starts to read keys that will be needed. A failure is thrown when the key is used. */
  prefetch(database: number, key: Uint8Array): void {
    this.state(database, key).catch(() => undefined);
  }

  /** Throws ReplyError, and FsError. */
  async state(database: number, key: Uint8Array): Promise<KeyState> {
    const name = nameOfKey(key);
    const id = idOfName(database, name);
    return await getOrInsert(this.#loading, id, () => this.#load(id, database, name));
  }

  directory(database: number): Promise<Directory | undefined> {
    return getOrInsert(this.#directories, database, () => this.#c.databases.find(database, this.#reads));
  }

  async #load(id: string, database: number, name: Uint8Array): Promise<KeyState> {
    const directory = await this.directory(database);
    const file = directory && (await this.#reads.lookup(directory.ino, name));
    this.#place = directory?.ino ?? 0;
    this.#c.tree.files.load?.operation(this.#c.databases.ctx.caller, this.#place);
    const found = file && valueIn(file);
    if (file !== undefined) this.#files.set(file.ino, file);
    if (file !== undefined) this.#c.eviction?.used(file.ino, this.nowMs);
    const value = found === undefined || isPast(found.deadlineMs, this.nowMs) ? undefined : found;
    const state = {
      id,
      database,
      directory,
      name,
      file,
      found: value,
      value,
      changed: false,
      written: false,
    };
    this.#states.push(state);
    return state;
  }

  /** Throws ReplyError if the commands of this view read too much. */
  async read({ content }: Value): Promise<Uint8Array> {
    if (content.bytes === undefined) this.hold(content.size);
    const file = this.#files.get(content.file?.ino ?? 0);
    if (file !== undefined) this.#c.tree.files.noteRead(file);
    this.#c.tree.files.load?.read(this.#c.databases.ctx.caller, this.#place, content.size);
    return await this.#c.tree.files.readWhole(content, this.#reads).catch(goneIsChanged);
  }

  /** Counts bytes that stay in memory until the commit. Throws ReplyError if they are too many. */
  hold(bytes: number): void {
    if (this.#heldBytes + bytes > READ_BYTES_MAX) {
      throw new ReplyError(
        `ERR the replies and values would have more than ${READ_BYTES_MAX} bytes; ask for fewer keys`,
      );
    }
    this.#heldBytes += bytes;
  }

  /** The view holds only as long as no key of the database comes or goes. */
  pin(database: number): void {
    this.#pinned.add(database);
  }

  isPinned(database: number): boolean {
    return this.#pinned.has(database);
  }

  change(state: KeyState, value: Value | undefined): void {
    if (this.#c.readOnly === true) throw new ReplyError('NOPERM this client may only read');
    if (value !== undefined && value.content.size > VALUE_BYTES_MAX) {
      throw new ReplyError(`ERR string exceeds maximum allowed size (${VALUE_BYTES_MAX} bytes)`);
    }
    const before = { value: state.value, changed: state.changed, written: state.written };
    for (const undo of this.#undo) if (!undo.has(state)) undo.set(state, before);
    state.value = isPast(value?.deadlineMs, this.nowMs) ? undefined : value;
    state.changed = true;
    state.written ||= value !== undefined;
  }

  /**
   * Runs a command, which may run others in turn. A failure undoes its changes. A ReplyError is
   * returned, and every other failure is thrown.
   */
  async attempt(command: () => Promise<Reply>): Promise<Reply> {
    const undo = new Map<KeyState, Before>();
    this.#undo.push(undo);
    try {
      return await command();
    } catch (thrown) {
      for (const [state, before] of undo) Object.assign(state, before);
      if (thrown instanceof ReplyError) return thrown;
      throw thrown;
    } finally {
      this.#undo.pop();
    }
  }

  /**
   * Whether there was a moment at which all keys were as this view saw them. Reads all of them
   * again. An inode never has a version twice, so an unchanged key kept its state in between. One
   * absent key gives the moment: it is read again before the others are. Of several absent keys,
   * only the version of their directory tells.
   */
  async isSnapshot(): Promise<boolean> {
    if (this.#states.length < 2 && this.#pinned.size === 0) return true;
    const absent = this.#states.filter(({ file }) => file === undefined);
    const present = this.#states.filter(({ file }) => file !== undefined);
    if (!(await this.#areSame(absent)) || !(await this.#areSame(present))) return false;
    for (const [database, before] of this.#directories) {
      // The commands for a database that the client may not use have failed already.
      const was = await before.catch(() => null);
      if (was === null) continue;
      const now = await this.#c.databases.find(database);
      const sameNames = was?.dataVersion === now?.dataVersion;
      if (was?.ino !== now?.ino) return false;
      if (!sameNames && (absent.length > 1 || this.isPinned(database))) return false;
    }
    return true;
  }

  async #areSame(states: readonly KeyState[]): Promise<boolean> {
    const same = await Promise.all(
      states.map(async ({ directory, name, file }) => {
        if (directory === undefined) return true;
        const now = await this.#c.tree.meta.lookup(directory.ino, name);
        return now?.ino === file?.ino && now?.version === file?.version;
      }),
    );
    return !same.includes(false);
  }
}

/** Rethrows. A file that was deleted after its lookup gives ESTALE, and its key has changed. */
export function goneIsChanged(thrown: unknown): never {
  throw asFsError(thrown).code === 'ESTALE' ? new FileChanged({ cause: thrown }) : thrown;
}

const idOfName = (database: number, name: Uint8Array): string =>
  `${database}/${Buffer.from(name.buffer, name.byteOffset, name.length).toString('latin1')}`;

/** Names a key among those of all databases. Throws ReplyError if the key is too long. */
export const idOfKey = (database: number, key: Uint8Array): string => idOfName(database, nameOfKey(key));

/** Throws ReplyError if the name leads to something that is no value. */
export function valueIn(file: Attr): Value {
  if (!isRegular(file)) throw new ReplyError('WRONGTYPE the file of this key is not a regular file');
  if (file.size > VALUE_BYTES_MAX) {
    throw new ReplyError(
      `ERR the file of this key has more than ${VALUE_BYTES_MAX} bytes; read it as a file`,
    );
  }
  const content = { size: file.size, file: { ino: file.ino as Ino, version: file.version } };
  return { content, deadlineMs: deadlineOf(file) };
}
