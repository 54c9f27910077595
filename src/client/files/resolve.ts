import { retrying } from '../../base/async.ts';
import { FsError, hasCode } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { isDirectory, isSymlink } from '../../base/posix.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Entry } from '../../ports/file-system.ts';
import { failedAt } from './failed-at.ts';
import { REPLACE_TRIES_MAX, SYMLINKS_FOLLOWED_MAX } from './limits.ts';
import { clientRoot, countRead, type Tree, type TreeMeta } from './tree.ts';
import { type FilePath, isDots, splitNames, type TreePath, treePath } from './tree-path.ts';

export type { Entry };

/** The end of a path. */
export interface Place {
  /** Undefined if the path ends without a name: at the root, or at the `..` of a symbolic link. */
  readonly entry: Entry | undefined;
  /** Undefined if the name does not exist. */
  readonly attr: Attr | undefined;
}

const SLASH = 0x2f;

export interface ResolveOptions {
  /** Follow a symbolic link at the end of the path. */
  readonly followLast: boolean;
  /** The caller only goes on from the end of the path. See `lookupOnWay`. */
  readonly isWay?: boolean;
  /** Gets the names of the same path without symbolic links, also after ENOENT or ENOTDIR. */
  readonly names?: Uint8Array[];
}

/** The metadata of a tree, and the directory at which paths begin. */
export interface TreeNames extends Partial<Pick<Tree, 'root' | 'followLinks' | 'files' | 'user'>> {
  readonly meta: Pick<TreeMeta, 'getattr' | 'lookup' | 'root' | 'besideCommits'>;
}

type Lookups = Pick<TreeMeta, 'lookup' | 'besideCommits'>;

type Lookup = (
  meta: Lookups,
  parent: Ino,
  name: Uint8Array,
  signal?: AbortSignal,
) => Promise<Attr | undefined>;

/** Answers from `besideCommits` if the name is free, or if `suffices` accepts its attributes. */
function lookupBesideCommits(suffices: (known: Attr) => boolean): Lookup {
  return (meta, parent, name, signal) => {
    const known = meta.besideCommits?.lookup(parent, name);
    if (known === null) return Promise.resolve(undefined);
    return known !== undefined && suffices(known)
      ? Promise.resolve(known)
      : meta.lookup(parent, name, signal);
  };
}

/**
 * A lookup that needs no request because this client changes other names. The times, size, links
 * and versions of a directory may lack those changes.
 */
export const lookupOnWay: Lookup = lookupBesideCommits(() => true);

/** The same for the attributes of an inode. */
export function attrOnWay(
  meta: Pick<TreeMeta, 'getattr' | 'besideCommits'>,
  ino: Ino,
  signal?: AbortSignal,
): Promise<Attr> {
  const known = meta.besideCommits?.attr(ino);
  return known === undefined ? meta.getattr(ino, signal) : Promise.resolve(known);
}

/** Like `lookupOnWay`, but all attributes are current. */
export const lookupName: Lookup = lookupBesideCommits((known) => !isDirectory(known));

/**
 * Resolves `path` from the root of the tree (path_resolution(7)). Absolute symbolic links start
 * there, too. `..` in a link goes back the way that led here, and never above the root. So nothing
 * leads out of it, even while other clients move directories. Throws ENOENT, ENOTDIR, ELOOP.
 */
export async function resolve(
  tree: TreeNames,
  path: TreePath,
  { followLast, isWay = false, names = [] }: ResolveOptions,
  signal?: AbortSignal,
): Promise<Place> {
  const { meta, root = clientRoot(meta), followLinks = true } = tree;
  const todo = [...path.names];
  let directory = await (todo.length > 0 || isWay
    ? attrOnWay(meta, root, signal)
    : meta.getattr(root, signal));
  /** The directories between the root and `directory`. */
  let above: Ino[] = [];
  let followed = 0;
  for (let name = todo.shift(); name !== undefined; name = todo.shift()) {
    if (isDots(name, 2)) {
      names.pop();
      directory = await meta.getattr(above.pop() ?? root, signal);
    }
    if (isDots(name, 1) || isDots(name, 2)) continue;
    const entry = { parent: directory.ino as Ino, name };
    const last = todo.length === 0;
    const attr = await (last && !isWay ? lookupName : lookupOnWay)(meta, entry.parent, name, signal);
    const follows = followLinks && (!last || followLast || path.directory);
    if (follows && attr !== undefined && isSymlink(attr)) {
      if (++followed > SYMLINKS_FOLLOWED_MAX) {
        throw new FsError('ELOOP', `the path has more than ${SYMLINKS_FOLLOWED_MAX} symbolic links`);
      }
      const target = attr.symlinkTarget;
      // Only a link of the past that the user may not read has no target.
      if (target.length === 0) throw new FsError('EACCES');
      if (target[0] === SLASH) {
        directory = await meta.getattr(root, signal);
        above = [];
        names.length = 0;
      }
      todo.unshift(...splitNames(target));
      continue;
    }
    names.push(name);
    const leadsOn = attr !== undefined && isDirectory(attr);
    if (last || !leadsOn) countRead(tree, leadsOn ? attr.ino : entry.parent);
    if (last) return ending(path, entry, attr);
    if (!leadsOn) {
      names.push(...todo);
      throw new FsError(attr === undefined ? 'ENOENT' : 'ENOTDIR');
    }
    above.push(entry.parent);
    directory = attr;
  }
  countRead(tree, directory.ino);
  const mayLag = path.names.length > 0 && meta.besideCommits !== undefined && !isWay;
  return { entry: undefined, attr: mayLag ? await meta.getattr(directory.ino as Ino, signal) : directory };
}

function ending(path: TreePath, entry: Entry, attr: Attr | undefined): Place {
  if (path.directory && attr !== undefined && !isDirectory(attr)) throw new FsError('ENOTDIR');
  return { entry, attr };
}

/**
 * Resolves a name that is to be removed, moved or made. A slash at its end requires a directory,
 * and does not follow a symbolic link (rmdir(2), rename(2)).
 */
export async function resolveName(tree: TreeNames, path: TreePath, signal?: AbortSignal): Promise<Place> {
  const { entry, attr } = await resolve(tree, { ...path, directory: false }, { followLast: false }, signal);
  return entry === undefined ? { entry, attr } : ending(path, entry, attr);
}

/**
 * Resolves names from `directory` on, without following symbolic links. So the path cannot leave
 * the directory. Throws ENOENT or ENOTDIR if a name before the last one leads to no directory.
 */
export async function resolveBelow(
  meta: TreeMeta,
  directory: Attr,
  names: readonly Uint8Array[],
  signal?: AbortSignal,
): Promise<Place> {
  let place: Place = { entry: undefined, attr: directory };
  for (const [at, name] of names.entries()) {
    if (place.attr === undefined) throw new FsError('ENOENT');
    if (!isDirectory(place.attr)) throw new FsError('ENOTDIR');
    const entry = { parent: place.attr.ino as Ino, name };
    const lookup = at === names.length - 1 ? lookupName : lookupOnWay;
    place = { entry, attr: await lookup(meta, entry.parent, name, signal) };
  }
  return place;
}

/** Like resolve(), but throws ENOENT if the name does not exist. */
export async function find(
  tree: TreeNames,
  path: TreePath,
  options: ResolveOptions,
  signal?: AbortSignal,
): Promise<{ readonly entry: Entry | undefined; readonly attr: Attr }> {
  const { entry, attr } = await resolve(tree, path, options, signal);
  if (attr === undefined) throw new FsError('ENOENT');
  return { entry, attr };
}

/** The directory to which the names lead, also through a link. Throws ENOENT and ENOTDIR. */
export async function directoryAt(
  tree: TreeNames,
  names: TreePath['names'],
  signal?: AbortSignal,
): Promise<Attr> {
  return (await find(tree, { names, directory: true }, { followLast: true }, signal)).attr;
}

/**
 * Runs `work`, which resolves a caller's path. It runs again after ESTALE: an inode was removed
 * after its lookup, and the path may lead to another one now. Errors name the path.
 */
export function atPath<T>(
  path: FilePath,
  signal: AbortSignal | undefined,
  work: () => Promise<T>,
): Promise<T> {
  return retrying(REPLACE_TRIES_MAX, hasCode('ESTALE'), work).catch(failedAt(path, signal));
}

/** Runs `work` on what a caller's path leads to, as `atPath` does. */
export function withAttrAt<T>(
  tree: TreeNames,
  path: FilePath,
  { followLast, signal }: { readonly followLast: boolean; readonly signal: AbortSignal | undefined },
  work: (attr: Attr) => T | Promise<T>,
): Promise<T> {
  return atPath(path, signal, async () => {
    const { attr } = await find(tree, treePath(path), { followLast }, signal);
    return await work(attr);
  });
}

/** The attributes of what a caller's path leads to. Errors name the path. */
export function attrAt(
  tree: TreeNames,
  path: FilePath,
  followLast: boolean,
  signal?: AbortSignal,
): Promise<Attr> {
  return withAttrAt(tree, path, { followLast, signal }, (attr) => attr);
}
