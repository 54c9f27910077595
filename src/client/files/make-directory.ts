import { defined } from '../../base/assert.ts';
import { asFsError, FsError } from '../../base/errno.ts';
import { isDirectory, isSymlink } from '../../base/posix.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../ports/file-system.ts';
import type { Xattr } from '../../ports/whole-files.ts';
import { newMode } from './new-mode.ts';
import { type Entry, lookupOnWay, resolve } from './resolve.ts';
import type { Tree } from './tree.ts';
import type { TreePath } from './tree-path.ts';

export async function makeDirectory(
  ctx: OpContext,
  { files }: Tree,
  entry: Entry,
  wanted?: number,
  xattrs: readonly Xattr[] = [],
): Promise<Attr> {
  const { caller, mode } = newMode('directory', ctx.caller, wanted);
  const [attr] = await files.transact({ ...ctx, caller }, [], [{ type: 'mkdir', entry, mode, xattrs }]);
  return defined(attr, 'a new directory');
}

export interface Ensured {
  /** As from `lookupOnWay`. */
  readonly attr: Attr;
  /** False: the name existed, and may be no directory. */
  readonly created: boolean;
}

/** Makes a directory unless the name exists. Throws ENOENT if it appears and goes meanwhile. */
export async function ensureDirectory(
  ctx: OpContext,
  tree: Tree,
  entry: Entry,
  mode?: number,
  xattrs?: readonly Xattr[],
): Promise<Ensured> {
  const find = (): Promise<Attr | undefined> => lookupOnWay(tree.meta, entry.parent, entry.name, ctx.signal);
  let attr = await find();
  try {
    if (attr === undefined) {
      return { attr: await makeDirectory(ctx, tree, entry, mode, xattrs), created: true };
    }
  } catch (thrown) {
    if (asFsError(thrown).code !== 'EEXIST') throw thrown;
    attr = await find();
  }
  if (attr === undefined) throw new FsError('ENOENT');
  return { attr, created: false };
}

/** Creates the missing parent directories of `path`. */
export async function makeParents(
  ctx: OpContext,
  tree: Tree,
  { names }: TreePath,
  mode?: number,
): Promise<void> {
  for (let length = 1; length < names.length; length++) {
    const path = { names: names.slice(0, length), directory: false };
    const { entry, attr } = await resolve(tree, path, { followLast: true, isWay: true }, ctx.signal);
    if (attr === undefined && entry !== undefined) await ensureDirectory(ctx, tree, entry, mode);
  }
}

export interface DirectoryOptions {
  readonly mode?: number | undefined;
  /** Creates missing parents too. */
  readonly parents?: boolean | undefined;
  /**
   * Accepts a directory, or a link to one. Default: as `parents`.
   *
   * @internal
   */
  readonly mayExist?: boolean;
}

/** mkdir(1). Throws EEXIST. */
export async function makeDirectoryAt(
  ctx: OpContext,
  tree: Tree,
  path: TreePath,
  { mode, parents = false, mayExist = parents }: DirectoryOptions,
): Promise<Ensured> {
  if (parents) await makeParents(ctx, tree, path);
  const place = await resolve(tree, path, { followLast: parents }, ctx.signal);
  let { attr } = place;
  if (attr === undefined && place.entry !== undefined) {
    const ensured = await ensureDirectory(ctx, tree, place.entry, mode);
    if (ensured.created) return ensured;
    ({ attr } = ensured);
  }
  if (mayExist && attr !== undefined && isSymlink(attr)) {
    ({ attr } = await resolve(tree, path, { followLast: true }, ctx.signal));
  }
  if (!mayExist || attr === undefined || !isDirectory(attr)) throw new FsError('EEXIST');
  return { attr, created: false };
}
