import { raceAbort } from '../../base/async.ts';
import { concatBytes, EMPTY_BYTES } from '../../base/bytes.ts';
import { asFsError, FsError, unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { pathBelow } from '../../base/path-bytes.ts';
import { isDirectory, isRegular, isSymlink, O_RDONLY, O_RDWR, RENAME_NOREPLACE } from '../../base/posix.ts';
import { R_OK, X_OK } from '../../core/access/permission.ts';
import { textOfIdentity } from '../../core/access/person.ts';
import { hasUnlistedNames } from '../../core/namespace/names.ts';
import { ACL_ACCESS_NAME } from '../../core/namespace/posix-acl.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Caller, OpContext, SetAttrRequest } from '../../ports/file-system.ts';
import { listAll } from '../vfs/listing.ts';
import type { CallOptions } from './call-options.ts';
import { ChangeSignal } from './change-signal.ts';
import { Changes } from './changes.ts';
import { bytesOf, type Content, piecesOf } from './content.ts';
import { optionsOfCopy } from './copy-file.ts';
import { failedAt } from './failed-at.ts';
import { type FileInfo, infoOf, textOf, versionOf } from './file-info.ts';
import { DIRECTORIES_AHEAD, LIST_ENTRIES, REPLACE_TRIES_MAX, WATCHED_ENTRIES_MAX } from './limits.ts';
import { type ListedFile, prefetching, readListed, type WillRead } from './listed-reads.ts';
import { type DirectoryOptions, makeDirectoryAt } from './make-directory.ts';
import { OpenFile } from './open-file.ts';
import { ownFolder } from './own-folder.ts';
import { rightsOfTree } from './person/tree-rights.ts';
import { removeChecked, removeFile } from './remove-file.ts';
import { removeTree } from './remove-tree.ts';
import { type NewContent, writeFileAt } from './replace-file.ts';
import { atPath, attrAt, type Entry, type Place, resolveName, withAttrAt } from './resolve.ts';
import type { SourceMode } from './traits.ts';
import { countRead, type Tree } from './tree.ts';
import { type FilePath, pathText, rootedPath, treePath } from './tree-path.ts';
import { type UsageInfo, type UsageOptions, usagesBelow } from './usage.ts';
import {
  type Lister,
  type Listing,
  type NamedFile,
  type PastListOptions,
  type WalkedFile,
  type WalkOptions,
  walkTree,
} from './walk-tree.ts';
import { Xattrs } from './xattrs.ts';

export type { CallOptions } from './call-options.ts';
export type { Content } from './content.ts';
export type { FilePath } from './tree-path.ts';

export type { NamedFile, WalkedFile } from './walk-tree.ts';

export interface ListOptions extends CallOptions, PastListOptions {
  readonly after?: string | Uint8Array | undefined;
  /**
   * Called if a file has names in so many directories that `changes` may miss this one.
   *
   * @internal
   */
  readonly onUnlistedNames?: (() => void) | undefined;
}

export interface WriteFileOptions extends CallOptions {
  /** Permission bits of a new file. Default: 0644, unless a default access list applies. */
  readonly mode?: number;
  /**
   * The version that the file must have. Null: the file must not exist. Otherwise, the write throws
   * VersionMismatch and changes nothing.
   */
  readonly ifVersion?: string | null | undefined;
  /** @internal */
  readonly sourceMode?: number | SourceMode;
  /** Create missing parent directories. */
  readonly parents?: boolean;
  /** If false, throws EEXIST if the path ends at a symbolic link. Default: write to its target. */
  readonly followLinks?: boolean;
  /** @internal */
  readonly accessList?: Uint8Array | undefined;
  /**
   * Called with the complete file, before it gets its name. It may write more. With it, a small
   * file is stored more slowly.
   */
  readonly prepare?: NewContent['prepare'];
  /** Mode, owner and times that the file has from the start, also if it replaces another one. */
  readonly attributes?: SetAttrRequest | undefined;
}

/** Something below a watched directory may have changed. */
export interface WatchEvent {
  /**
   * False if later changes may go unnoticed, because the directory has more entries than can be
   * watched. Then look again from time to time.
   */
  readonly complete: boolean;
}

/** A file is not in the state that the caller expected. Nothing has changed. */
export class VersionMismatch extends Error {
  override readonly name = 'VersionMismatch';
  /** Undefined if the file does not exist. */
  readonly version: string | undefined;
  /** The path that the failed call was given. */
  readonly path: string;
  constructor(version: string | undefined, path: FilePath) {
    const text = pathText(path);
    super(version === undefined ? `${text} does not exist` : `${text} has the version ${version}`);
    this.version = version;
    this.path = text;
  }
}

/**
 * The files of a cluster by path. Reads are linearizable. A write replaces a file as a whole: a
 * reader sees the old content or the new one.
 *
 * Every method throws FsError, whose `code` is an errno name such as ENOENT. Without a reachable
 * majority of the metadata servers, calls wait, and throw ETIMEDOUT in the end. If `signal` ends a
 * call, the call throws the reason of the signal. A change may still take effect then.
 */
export class Files {
  readonly #tree: Tree;
  readonly #caller: Caller;
  /** Extended attributes, such as `user.comment`. */
  readonly xattrs: Xattrs;
  /** The list of changes, with their paths, that can be resumed. */
  readonly changes: Changes;
  #recalls: ChangeSignal | undefined;

  /**
   * New files belong to `owner`. Permissions are not checked.
   *
   * @internal
   */
  constructor(tree: Tree, owner: { readonly uid: number; readonly gid: number }) {
    this.#caller = { ...owner, pid: 0 };
    this.#tree = { ...tree, user: this.#caller };
    this.xattrs = new Xattrs(this.#tree, this.#caller);
    this.changes = new Changes(tree);
  }

  /**
   * Names the user and the groups whose permissions apply. Empty for root.
   *
   * @internal
   */
  get reader(): string {
    const user = this.#tree.person?.user;
    return user === undefined ? '' : textOfIdentity(user);
  }

  #ctx({ signal }: CallOptions = {}): OpContext {
    return { caller: this.#caller, signal };
  }

  /**
   * The files below a directory, as a tree of their own. Neither `..` nor a symbolic link leads out
   * of it, as with chroot(2). If `followLinks` is false, that tree follows no link at all: a path
   * through a link gives ENOTDIR.
   */
  async below(
    path: FilePath,
    options: CallOptions & { readonly followLinks?: boolean } = {},
  ): Promise<Files> {
    const directory = await this.#directory(path, options.signal);
    const followLinks = options.followLinks ?? this.#tree.followLinks ?? true;
    return new Files({ ...this.#tree, root: directory.ino as Ino, followLinks }, this.#caller);
  }

  /**
   * Whether a directory with a well-known name exists. Throws EPERM if another user than root or
   * `uid` has planted it, or a directory above it.
   *
   * @internal
   */
  async hasOwnFolder(path: FilePath, uid: number = this.#caller.uid): Promise<boolean> {
    const options = { uid, stamp: this.#tree.meta.stamp };
    return (await ownFolder(this.#tree, treePath(path), options).catch(unless('ENOENT'))) !== undefined;
  }

  /** Follows a symbolic link at the end of the path, unless `followLinks` is false. */
  async stat(
    path: FilePath,
    options: CallOptions & { readonly followLinks?: boolean } = {},
  ): Promise<FileInfo> {
    return infoOf(await attrAt(this.#tree, path, options.followLinks ?? true, options.signal));
  }

  async #directory(path: FilePath, signal: AbortSignal | undefined): Promise<Attr> {
    const directory = await attrAt(this.#tree, path, true, signal);
    if (!isDirectory(directory)) throw new FsError('ENOTDIR', 'it is not a directory', at(path));
    return directory;
  }

  /** The place of a name that may not exist yet. */
  async #place(path: FilePath, signal?: AbortSignal): Promise<Place & { entry: Entry }> {
    return await atPath(path, signal, async () => {
      const { entry, attr } = await resolveName(this.#tree, treePath(path), signal);
      if (entry === undefined) throw new FsError('EBUSY', 'the root cannot be changed');
      return { entry, attr };
    });
  }

  /** The entries of a directory, in the byte order of their names. `after`: only later names. */
  async *list(path: FilePath, options: ListOptions = {}): AsyncGenerator<NamedFile, void> {
    for await (const part of this.#listPath(path, options)) yield* part;
  }

  async *#listPath(path: FilePath, options: ListOptions): Listing {
    const { signal } = options;
    const directory = await this.#directory(path, signal);
    try {
      yield* this.#list(directory.ino, rootedPath(path), options, bytesOf(options.after));
    } catch (thrown) {
      failedAt(path, signal)(thrown);
    }
  }

  async *#list(ino: number, path: Uint8Array, wanted: ListOptions, after = EMPTY_BYTES): Listing {
    const { signal, onGap, onUnlistedNames } = wanted;
    const tell = onGap && ((name: Uint8Array): void => onGap(pathBelow(path, name)));
    const options = { limit: LIST_ENTRIES, after, signal, onGap: tell };
    for await (const part of listAll(this.#tree.meta, ino as Ino, options)) {
      countRead(this.#tree, ino);
      if (onUnlistedNames && part.some(({ attr }) => !isDirectory(attr) && hasUnlistedNames(attr))) {
        onUnlistedNames();
      }
      yield part.map(({ name, attr }) => ({ name: textOf(name), rawName: name, ...infoOf(attr) }));
    }
  }

  /**
   * All entries below a directory. A directory comes before its entries. They are in the byte order
   * of their names. Does not follow symbolic links.
   */
  walk(path: FilePath, options: CallOptions & WalkOptions = {}): AsyncGenerator<WalkedFile, void> {
    const list: Lister = (ino, below) => this.#list(ino, below, options);
    return walkTree(rootedPath(path), this.#listPath(path, options), list, options);
  }

  /**
   * The same entries, for a caller that reads their files in this order. Fetches ahead of it.
   *
   * @internal
   */
  prefetching<E extends ListedFile>(
    entries: AsyncIterable<E> | Iterable<E>,
    willRead?: WillRead<E>,
  ): AsyncGenerator<E, void> {
    return prefetching(this.#tree.files, entries, willRead);
  }

  /**
   * See `readListed`.
   *
   * @internal
   */
  readListed(version: string): Promise<Uint8Array> {
    return readListed(this.#tree, version);
  }

  /**
   * Tells when something below a directory may have changed. The first event comes at once. Look at
   * the directory after each event: a later change brings another event, also if it comes before
   * the next one is requested. While nothing changes, no request is sent.
   *
   * Changes through this object cause no event. An event may come without a change, as after a new
   * leader of the cluster. `changes.watch` tells what has changed, and needs no walk.
   */
  async *watch(path: FilePath, { signal }: CallOptions = {}): AsyncGenerator<WatchEvent, void> {
    const { meta } = this.#tree;
    const changes = this.#changeSignal();
    for (;;) {
      // An answer about an inode leases it to this client, which is then told of the next change.
      const { count } = changes;
      const { ino } = await this.stat(path, { signal });
      let entries = 0;
      let complete = meta.watches(ino as Ino);
      for await (const entry of this.walk(path, { signal, onDenied: () => undefined })) {
        entries++;
        complete &&= meta.watches(entry.ino as Ino);
        if (entries > WATCHED_ENTRIES_MAX) break;
      }
      yield { complete: complete && entries <= WATCHED_ENTRIES_MAX };
      while (changes.count <= count) {
        await raceAbort(changes.next, signal, () => new FsError('EINTR', 'the watch was ended'));
      }
    }
  }

  /** Tells the changes by other clients. */
  #changeSignal(): ChangeSignal {
    if (this.#recalls === undefined) {
      const changes = new ChangeSignal();
      this.#tree.meta.onChange(() => changes.tell());
      this.#recalls = changes;
    }
    return this.#recalls;
  }

  /**
   * What a directory takes with all below it, or a file. The cluster keeps these sums, so the
   * answer comes at once. It has every change that a mount has answered, and every closed file.
   */
  async usage(path: FilePath, options: Omit<UsageOptions, 'maxDepth' | 'all'> = {}): Promise<UsageInfo> {
    const { value } = await this.usages(path, { ...options, maxDepth: 0 }).next();
    return value!;
  }

  /** `usage` of the path and of each directory below it. A directory comes after its entries. */
  async *usages(path: FilePath, options: UsageOptions = {}): AsyncGenerator<UsageInfo, void> {
    const { signal, onGap, onDenied } = options;
    const top = { path: rootedPath(path), info: await this.stat(path, { signal }) };
    const walk = (): AsyncIterable<WalkedFile> =>
      this.walk(path, { signal, onGap, onDenied, directoriesAhead: DIRECTORIES_AHEAD });
    try {
      yield* usagesBelow({ meta: this.#tree.meta, walk }, top, options);
    } catch (thrown) {
      failedAt(path, signal)(thrown);
    }
  }

  /** The bytes in [start, end) of one version, as a stream. Default: the whole file. */
  async *read(
    path: FilePath,
    { start = 0, end, signal }: CallOptions & { readonly start?: number; readonly end?: number } = {},
  ): AsyncGenerator<Uint8Array, void> {
    await using file = await this.open(path, { signal });
    try {
      const { size } = await file.hold(end);
      yield* file.stream(start, Math.min(end ?? size, size));
    } catch (thrown) {
      failedAt(path, signal)(thrown);
    }
  }

  /** The whole file in memory. */
  async readFile(path: FilePath, options: CallOptions = {}): Promise<Uint8Array> {
    const pieces: Uint8Array[] = [];
    for await (const piece of this.read(path, options)) pieces.push(piece);
    return concatBytes(pieces);
  }

  /** The whole file as text. Invalid UTF-8 becomes U+FFFD. */
  async readText(path: FilePath, options: CallOptions = {}): Promise<string> {
    return textOf(await this.readFile(path, options));
  }

  /** Whether a path leads to anything. A symbolic link to nothing does not exist. */
  async exists(path: FilePath, options: CallOptions = {}): Promise<boolean> {
    return (await this.stat(path, options).catch(unless('ENOENT', 'ENOTDIR'))) !== undefined;
  }

  /**
   * Whether this client may read a file of a listing, or list it if it is a directory.
   *
   * @internal
   */
  async mayRead({ ino, type }: FileInfo): Promise<boolean> {
    const rights = type === 'symlink' ? undefined : rightsOfTree(this.#tree);
    const check = rights?.access(ino as Ino, type === 'directory' ? R_OK | X_OK : R_OK);
    // The read itself reports a file that is gone.
    return (
      (await check?.then(
        () => true,
        (thrown: unknown) => asFsError(thrown).code !== 'EACCES',
      )) ?? true
    );
  }

  /** Opens an existing file. With `write`, its content can be changed in place. */
  async open(path: FilePath, options: CallOptions & { readonly write?: boolean } = {}): Promise<OpenFile> {
    const flags = options.write === true ? O_RDWR : O_RDONLY;
    return await withAttrAt(this.#tree, path, { followLast: true, signal: options.signal }, (attr) => {
      if (isDirectory(attr)) throw new FsError('EISDIR');
      if (!isRegular(attr)) throw new FsError('EOPNOTSUPP', 'only regular files can be opened');
      return OpenFile.open(this.#tree, this.#ctx(options), attr.ino as Ino, flags);
    });
  }

  /**
   * Creates or replaces a file. The new content is durable, and appears at once when it is
   * complete. Throws VersionMismatch, see `ifVersion`.
   */
  async write(path: FilePath, content: Content, options: WriteFileOptions = {}): Promise<FileInfo> {
    const { signal, mode, sourceMode, ifVersion, parents, followLinks, attributes, accessList } = options;
    const check = ifVersion === undefined ? undefined : checkVersion.bind(undefined, path, ifVersion);
    const xattrs = accessList && [{ name: ACL_ACCESS_NAME, value: accessList }];
    try {
      const source = {
        content: piecesOf(content, signal),
        caller: this.#caller,
        mode,
        sourceMode,
        check,
        prepare: options.prepare,
        describe: () => ({ xattrs, attributes }),
        signal,
      };
      return infoOf(
        (await writeFileAt(this.#tree, treePath(path), { ...source, parents, followLinks })).attr,
      );
    } catch (thrown) {
      return failedAt(path, signal)(thrown);
    }
  }

  /**
   * Copies one version of a file. The copy shares the stored blocks, so its size does not matter.
   * With `preserve`, it also has the mode, the access list and the modification time of the source.
   * A set-ID bit stays only with its owner or group.
   */
  async copy(
    from: FilePath,
    to: FilePath,
    { preserve, ...options }: Omit<WriteFileOptions, 'prepare'> & { readonly preserve?: boolean } = {},
  ): Promise<FileInfo> {
    await using source = await this.open(from, options);
    const work = { tree: this.#tree, ctx: this.#ctx(options) };
    const copying = await optionsOfCopy(work, source, { preserve, attributes: options.attributes });
    return await this.write(to, [], {
      ...options,
      ...copying,
      sourceMode: options.sourceMode ?? copying.sourceMode,
    });
  }

  /**
   * Replaces a file by what `change` makes of its content. `change` gets undefined if there is no
   * file, and is called again if another client has changed the file meanwhile.
   */
  async update(
    path: FilePath,
    change: (old: Uint8Array | undefined) => Content | Promise<Content>,
    options: Omit<WriteFileOptions, 'ifVersion'> = {},
  ): Promise<FileInfo> {
    for (let tries = 0; tries < REPLACE_TRIES_MAX; tries++) {
      const old = await this.#readVersion(path, options).catch(unless('ENOENT'));
      try {
        const content = await change(old?.content);
        return await this.write(path, content, { ...options, ifVersion: old?.version ?? null });
      } catch (thrown) {
        if (!(thrown instanceof VersionMismatch)) throw thrown;
      }
    }
    throw new FsError('EAGAIN', 'other clients keep changing this file', at(path));
  }

  async #readVersion(
    path: FilePath,
    options: CallOptions,
  ): Promise<{ readonly content: Uint8Array; readonly version: string }> {
    await using file = await this.open(path, options);
    const before = await file.attributes();
    const content = concatBytes(await file.read(0, before.size));
    // A change during the read makes the write fail, since the version is the older one.
    return { content, version: versionOf(before) };
  }

  /** With `parents`, also creates missing parent directories, and accepts an existing directory. */
  async mkdir(path: FilePath, options: CallOptions & DirectoryOptions = {}): Promise<void> {
    try {
      await makeDirectoryAt(this.#ctx(options), this.#tree, treePath(path), options);
    } catch (thrown) {
      failedAt(path, options.signal)(thrown);
    }
  }

  /** rename(2): atomic. Replaces what `to` leads to, unless `noReplace` is set. */
  async rename(
    from: FilePath,
    to: FilePath,
    options: CallOptions & { readonly noReplace?: boolean } = {},
  ): Promise<void> {
    const source = await this.#place(from, options.signal);
    if (source.attr === undefined) throw new FsError('ENOENT', undefined, at(from));
    const { entry: old } = source;
    const { entry } = await this.#place(to, options.signal);
    const flags = options.noReplace === true ? RENAME_NOREPLACE : 0;
    await this.#tree.files
      .rename(this.#ctx(options), old.parent, old.name, entry.parent, entry.name, flags)
      .catch(failedAt(to, options.signal));
  }

  /** Removes a file, a link or an empty directory. With `recursive`, a whole tree. */
  async remove(
    path: FilePath,
    options: CallOptions & {
      readonly recursive?: boolean;
      /** Remove only an empty directory, and throw ENOTDIR for anything else. */
      readonly directory?: boolean;
      readonly ifVersion?: string;
      /** Called with the number of removed entries of a tree. */
      readonly onProgress?: (removed: number) => void;
    } = {},
  ): Promise<void> {
    const { signal, ifVersion, recursive = false, directory = false, onProgress } = options;
    const ctx = this.#ctx(options);
    const { entry, attr } = await this.#place(path, signal);
    if (attr === undefined) throw new FsError('ENOENT', undefined, at(path));
    const failed = failedAt(path, signal);
    if (ifVersion !== undefined) {
      const check = checkVersion.bind(undefined, path, ifVersion);
      await removeChecked(ctx, this.#tree, entry, attr, check).catch(failed);
    } else if (!isDirectory(attr) && !directory) {
      await removeFile(ctx, this.#tree, entry).catch(failed);
    } else if (recursive && isDirectory(attr)) {
      const root = { ...entry, ino: attr.ino as Ino };
      await removeTree(ctx, this.#tree, root, Number.POSITIVE_INFINITY, {
        path: pathText(path),
        onProgress,
      }).catch(failed);
    } else {
      await this.#tree.files.rmdir(ctx, entry.parent, entry.name).catch(failed);
    }
  }

  /** Creates a symbolic link at `path`. Its target is stored as it is. */
  async symlink(target: FilePath, path: FilePath, options: CallOptions = {}): Promise<void> {
    const { entry } = await this.#place(path, options.signal);
    const bytes = typeof target === 'string' ? new TextEncoder().encode(target) : target;
    const { ino } = await this.#tree.files
      .symlink(this.#ctx(options), entry.parent, entry.name, bytes)
      .catch(failedAt(path, options.signal));
    this.#tree.files.forget(ino as Ino, 1);
  }

  /** Gives an existing file another name (link(2)). */
  async link(existing: FilePath, path: FilePath, options: CallOptions = {}): Promise<void> {
    const { ino } = await attrAt(this.#tree, existing, false, options.signal);
    const { entry } = await this.#place(path, options.signal);
    await this.#tree.files
      .link(this.#ctx(options), ino as Ino, entry.parent, entry.name)
      .catch(failedAt(path, options.signal));
    this.#tree.files.forget(ino as Ino, 1);
  }

  /**
   * chmod, chown, utimes and truncate. Follows a symbolic link, unless `followLinks` is false. A
   * link has no mode of its own, so EOPNOTSUPP is thrown for that, as by fchmodat(2).
   */
  async setAttributes(
    path: FilePath,
    request: SetAttrRequest,
    options: CallOptions & { readonly followLinks?: boolean } = {},
  ): Promise<FileInfo> {
    const { followLinks: followLast = true, signal } = options;
    return await withAttrAt(this.#tree, path, { followLast, signal }, async (attr) => {
      if (isSymlink(attr) && request.mode !== undefined) throw new FsError('EOPNOTSUPP');
      return infoOf(await this.#tree.files.setattr(this.#ctx(options), attr.ino as Ino, request));
    });
  }
}

const at = (path: FilePath): { readonly path: string } => ({ path: pathText(path) });

function checkVersion(path: FilePath, wanted: string | null, attr: Attr | undefined): void {
  const version = attr === undefined ? undefined : versionOf(attr);
  if ((wanted ?? undefined) !== version) throw new VersionMismatch(version, path);
}
