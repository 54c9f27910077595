import { toBinary } from '../../../base/bytes.ts';
import { asFsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, S_IFDIR } from '../../../base/posix.ts';
import { makeParents } from '../../../client/files/make-directory.ts';
import { type Entry, type Place, resolve } from '../../../client/files/resolve.ts';
import type { Tree } from '../../../client/files/tree.ts';
import { treePath } from '../../../client/files/tree-path.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../../ports/file-system.ts';
import { ReplyError } from '../resp/reply.ts';
import type { TreeReads } from './past-reads.ts';

/** Only the owner sees the keys through a mount, until an administrator changes the mode. */
export const DIRECTORY_MODE = 0o700;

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
/** The names that `Listings.flush` gives. The root may also have directories of users. */
const FLUSHED_NAME = /^flushed-[0-9a-f]{32}$/;

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** Finds and creates the directories of the databases: `/.redis/0` and so on. */
export class Databases {
  readonly #tree: Tree;
  readonly #root: string;
  /** Has the owner of new files. */
  readonly ctx: OpContext;

  constructor(tree: Tree, root: string, owner: Owner) {
    this.#tree = tree;
    this.#root = root;
    this.ctx = { caller: { ...owner, pid: 0 } };
  }

  /** Undefined if the database never had a key. */
  async find(database: number, reads: TreeReads = this.#tree.meta): Promise<Directory | undefined> {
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
    await makeParents(this.ctx, this.#tree, treePath(`${this.#path(database)}/key`), DIRECTORY_MODE);
  }

  /** Directories of flushed databases whose files are not deleted yet. */
  async flushed(): Promise<readonly (Entry & { readonly ino: Ino })[]> {
    const { attr } = await resolve(this.#tree, treePath(this.#root), { followLast: true }).catch(absent);
    if (attr === undefined || !isDirectory(attr)) return [];
    const parent = attr.ino as Ino;
    const { entries } = await this.#tree.meta.readdir(parent, FLUSHED_PREFIX, FLUSHED_MAX, false);
    return entries
      .filter(({ name, type }) => type === S_IFDIR && FLUSHED_NAME.test(toBinary(name)))
      .map(({ name, ino }) => ({ parent, name, ino: ino as Ino }));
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
