import { assert } from '../../base/assert.ts';
import { EMPTY_BYTES, toBinary } from '../../base/bytes.ts';
import { asFsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { isDirectory, S_IFDIR } from '../../base/posix.ts';
import { type Entry, type Place, resolve } from '../../files/resolve.ts';
import { treePath } from '../../files/tree-path.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../ports/meta-service.ts';
import { makeNode } from '../../vfs/op.ts';
import { ReplyError } from '../resp/reply.ts';
import type { TreeReads } from './content.ts';

/** Only the owner sees the keys through a mount, until an administrator changes the mode. */
const DIRECTORY_MODE = S_IFDIR | 0o700;

/** The directory of a database at one moment. */
export interface Directory {
  readonly entry: Entry;
  readonly ino: Ino;
  /** Changes with every key that appears or disappears. */
  readonly dataVersion: number;
  readonly version: number;
  readonly size: number;
}

/** Flushed databases that one pass of the sweep deletes. */
const FLUSHED_MAX = 256;

/** Names of flushed databases begin with it. */
export const FLUSHED_PREFIX = new TextEncoder().encode('flushed-');

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** Finds and creates the directories of the databases: `/.redis/0` and so on. */
export class Databases {
  readonly #meta: MetaService;
  readonly #root: string;
  readonly owner: Owner;

  constructor(meta: MetaService, root: string, owner: Owner) {
    this.#meta = meta;
    this.#root = root;
    this.owner = owner;
  }

  /** Undefined if the database never had a key. */
  async find(database: number, reads: TreeReads = this.#meta): Promise<Directory | undefined> {
    const path = treePath(this.#path(database));
    const { entry, attr } = await resolve({ meta: reads }, path, { followLast: false }).catch(absent);
    if (attr === undefined || entry === undefined) return undefined;
    if (isDirectory(attr)) return directoryOf(entry, attr);
    throw new ReplyError(
      `ERR ${this.#path(database)} is not a directory, so database ${database} has no place`,
    );
  }

  /** Creates the directory of a database, and its parents. */
  async create(database: number): Promise<void> {
    const { names } = treePath(this.#path(database));
    for (let length = 1; length <= names.length; length++) {
      const path = { names: names.slice(0, length), directory: false };
      const { entry, attr } = await resolve({ meta: this.#meta }, path, { followLast: true });
      if (attr !== undefined) continue;
      assert(entry !== undefined, 'a path that does not exist ends with a name');
      try {
        await this.#meta.commit([this.newDirectory(entry)]);
      } catch (thrown) {
        // Another gateway has created it.
        if (asFsError(thrown).code !== 'EEXIST') throw thrown;
      }
    }
  }

  /** Directories of flushed databases whose files are not deleted yet. */
  async flushed(): Promise<readonly (Entry & { readonly ino: Ino })[]> {
    const { attr } = await resolve({ meta: this.#meta }, treePath(this.#root), { followLast: true }).catch(
      absent,
    );
    if (attr === undefined || !isDirectory(attr)) return [];
    const parent = attr.ino as Ino;
    const { entries } = await this.#meta.readdir(parent, FLUSHED_PREFIX, FLUSHED_MAX, false);
    return entries
      .filter(({ name, type }) => type === S_IFDIR && toBinary(name).startsWith(toBinary(FLUSHED_PREFIX)))
      .map(({ name, ino }) => ({ parent, name, ino: ino as Ino }));
  }

  newDirectory({ parent, name }: Entry): ReturnType<typeof makeNode> {
    return makeNode({
      parent,
      name,
      mode: DIRECTORY_MODE,
      ...this.owner,
      rdev: 0,
      symlinkTarget: EMPTY_BYTES,
      umask: 0,
    });
  }

  #path(database: number): string {
    return `${this.#root}/${database}`;
  }
}

/** A missing parent directory means the same as a missing database. */
function absent(thrown: unknown): Place {
  if (asFsError(thrown).code !== 'ENOENT') throw thrown;
  return { entry: undefined, attr: undefined };
}

const directoryOf = (entry: Entry, { ino, dataVersion, version, size }: Attr): Directory => ({
  entry,
  ino: ino as Ino,
  dataVersion,
  version,
  size,
});
