import { toBinary } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, S_IFDIR } from '../../../base/posix.ts';
import { ensureDirectory } from '../../../client/files/make-directory.ts';
import { newMode } from '../../../client/files/new-mode.ts';
import { type OwnFolderOptions, ownFolder } from '../../../client/files/own-folder.ts';
import type { Entry } from '../../../client/files/resolve.ts';
import type { Tree } from '../../../client/files/tree.ts';
import { type TreePath, treePath } from '../../../client/files/tree-path.ts';
import { isPlanted } from '../../../core/access/planted.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../../ports/file-system.ts';
import { DATABASES } from '../limits.ts';
import { ReplyError } from '../resp/reply.ts';
import type { TreeReads } from './past-reads.ts';

/** Only the owner sees the keys through a mount, until an administrator changes the mode. */
export const DIRECTORY_MODE = 0o700;
/** Only the owner reads values through a mount, until an administrator changes the mode. */
export const PRIVATE_FILE_MODE = 0o600;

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

/** The client of a token. */
export interface Visitor {
  /** History names it. */
  readonly name: string;
  /** Of its new files. Undefined: that of the gateway. */
  readonly owner: Owner | undefined;
}

/** Finds and creates the directories of the databases: `/.redis/0` and so on. */
export class Databases {
  readonly #tree: Tree;
  readonly #root: string;
  readonly #path: TreePath;
  /** Has the owner of new files. */
  readonly ctx: OpContext;
  /** Of a new key. A visitor's gets what her files get through every other interface. */
  readonly fileMode: number;
  /** The user of the gateway. Only that user and root may own the folder in an open directory. */
  readonly #uid: number;

  constructor(tree: Tree, root: string, owner: Owner, visitor?: Visitor) {
    this.#tree = tree;
    this.#root = root;
    this.#path = treePath(root);
    this.#uid = tree.identity?.uid ?? owner.uid;
    const { caller, mode } =
      visitor === undefined
        ? newMode('file', { ...owner, pid: 0 }, PRIVATE_FILE_MODE)
        : newMode('file', { ...(visitor.owner ?? owner), pid: 0, login: visitor.name }, undefined);
    this.ctx = { caller };
    this.fileMode = mode;
  }

  /** Undefined if the database never had a key. */
  async find(database: number, reads: TreeReads = this.#tree.meta): Promise<Directory | undefined> {
    const top = await this.#top(reads);
    if (top === undefined) return undefined;
    const entry = entryOf(top, database);
    const attr = await reads.lookup(entry.parent, entry.name);
    if (attr === undefined) return undefined;
    const { ino, dataVersion, version, size } = attr;
    if (isDirectory(attr)) return { entry, ino: ino as Ino, dataVersion, version, size };
    throw new ReplyError(
      `ERR ${this.#root}/${database} is not a directory, so database ${database} has no place`,
    );
  }

  /** Creates the directory of a database, and its parents. */
  async create(database: number): Promise<void> {
    const { meta, person } = this.#tree;
    const user = this.ctx.caller.login === undefined ? undefined : person?.user;
    const mode = user === undefined ? DIRECTORY_MODE : undefined;
    const make = async (entry: Entry): Promise<Attr> =>
      (await ensureDirectory(this.ctx, this.#tree, entry, mode)).attr;
    const top = await this.#top(meta, (entry, parent) => {
      // The gateway would refuse her folder to all clients.
      const made = { ino: Number.POSITIVE_INFINITY, uid: user?.uid ?? this.#uid };
      if (!isPlanted(meta.stamp, parent, made, this.#uid)) return make(entry);
      throw new FsError('EACCES', `only an administrator may make ${this.#root}`);
    });
    if (top === undefined) throw new FsError('ENOENT', `${this.#root} leads nowhere`);
    await make(entryOf(top, database));
  }

  /** The directory of all databases. Throws EPERM if another user has planted it. */
  #top(meta: TreeReads, make?: OwnFolderOptions['make']): Promise<Attr | undefined> {
    const { root } = this.#tree;
    const options = { uid: this.#uid, stamp: this.#tree.meta.stamp, make };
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
