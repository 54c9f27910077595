import { toBinary } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, S_IFDIR } from '../../../base/posix.ts';
import { ensureDirectory } from '../../../client/files/make-directory.ts';
import { type OwnFolderOptions, ownFolder } from '../../../client/files/own-folder.ts';
import type { Entry } from '../../../client/files/resolve.ts';
import type { Tree } from '../../../client/files/tree.ts';
import { type TreePath, treePath } from '../../../client/files/tree-path.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../../ports/file-system.ts';
import { DATABASES } from '../limits.ts';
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
  readonly #path: TreePath;
  /** Has the owner of new files. */
  readonly ctx: OpContext;

  constructor(tree: Tree, root: string, owner: Owner) {
    this.#tree = tree;
    this.#root = root;
    this.#path = treePath(root);
    this.ctx = { caller: { ...owner, pid: 0 } };
  }

  /** Undefined if the database never had a key. */
  async find(database: number, reads: TreeReads = this.#tree.meta): Promise<Directory | undefined> {
    const top = await this.#top(reads);
    if (top === undefined) return undefined;
    const entry = entryOf(top, database);
    const attr = await reads.lookup(entry.parent, entry.name);
    if (attr === undefined) return undefined;
    if (isDirectory(attr)) return directoryOf(entry, attr);
    throw new ReplyError(
      `ERR ${this.#root}/${database} is not a directory, so database ${database} has no place`,
    );
  }

  /** Creates the directory of a database, and its parents. */
  async create(database: number): Promise<void> {
    const make = async (entry: Entry): Promise<Attr> =>
      (await ensureDirectory(this.ctx, this.#tree, entry, DIRECTORY_MODE)).attr;
    const top = await this.#top(this.#tree.meta, make);
    if (top === undefined) throw new FsError('ENOENT', `${this.#root} leads nowhere`);
    await make(entryOf(top, database));
  }

  /** The directory of all databases. Throws EPERM if another user has planted it. */
  #top(meta: TreeReads, make?: OwnFolderOptions['make']): Promise<Attr | undefined> {
    const {
      root,
      person,
      meta: { stamp },
    } = this.#tree;
    const options = { uid: person?.user.uid ?? this.ctx.caller.uid, stamp, make };
    return ownFolder(root === undefined ? { meta } : { meta, root }, this.#path, options).catch(
      unless('ENOENT'),
    );
  }

  /** Directories of flushed databases whose files are not deleted yet. */
  async flushed(): Promise<readonly (Entry & { readonly ino: Ino })[]> {
    const attr = await this.#top(this.#tree.meta);
    if (attr === undefined) return [];
    const parent = attr.ino as Ino;
    const { entries } = await this.#tree.meta.readdir(parent, FLUSHED_PREFIX, FLUSHED_MAX, false);
    return entries
      .filter(({ name, type }) => type === S_IFDIR && FLUSHED_NAME.test(toBinary(name)))
      .map(({ name, ino }) => ({ parent, name, ino: ino as Ino }));
  }
}

const NAMES = Array.from({ length: DATABASES }, (_, database) => new TextEncoder().encode(String(database)));

const entryOf = (top: Attr, database: number): Entry => ({ parent: top.ino as Ino, name: NAMES[database]! });

const directoryOf = (entry: Entry, { ino, dataVersion, version, size }: Attr): Directory => ({
  entry,
  ino: ino as Ino,
  dataVersion,
  version,
  size,
});
