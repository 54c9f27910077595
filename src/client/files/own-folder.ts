/**
 * Folders with well-known names, such as `/.redis`, that RingFS uses with the rights of root. In a
 * directory that all may write, any user can make such a name first. The rule against that follows
 * `fs.protected_symlinks` of Linux.
 */

import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { isDirectory, isSymlink } from '../../base/posix.ts';
import { isPlanted } from '../../core/access/planted.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../ports/meta-service.ts';
import { textOf } from './file-info.ts';
import { directoryAt, type Entry, type TreeNames } from './resolve.ts';
import { clientRoot } from './tree.ts';
import type { TreePath } from './tree-path.ts';

export interface OwnFolderOptions {
  /** The user who makes such folders. Root may always own them. */
  readonly uid: number;
  readonly stamp: MetaService['stamp'];
  /** Makes a missing directory of the path. Returns what has the name then. */
  readonly make?: ((entry: Entry, parent: Attr) => Promise<Attr>) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * The directory at `path`, or undefined if it is missing. The target of an accepted link is the
 * choice of its maker. Throws EPERM if another user has planted a step, and ENOTDIR.
 */
export async function ownFolder(
  tree: TreeNames,
  { names }: Pick<TreePath, 'names'>,
  { uid, stamp, make, signal }: OwnFolderOptions,
): Promise<Attr | undefined> {
  const { meta, root = clientRoot(meta) } = tree;
  let parent = await meta.getattr(root, signal);
  for (const [depth, name] of names.entries()) {
    const entry = { parent: parent.ino as Ino, name };
    const attr = (await meta.lookup(entry.parent, name, signal)) ?? (await make?.(entry, parent));
    if (attr === undefined) return undefined;
    if (isPlanted(stamp, parent, attr, uid)) throw plantedError(names.slice(0, depth + 1), attr);
    parent = isSymlink(attr) ? await directoryAt(tree, names.slice(0, depth + 1), signal) : attr;
    if (!isDirectory(parent)) throw new FsError('ENOTDIR');
  }
  return parent;
}

export function plantedError(names: readonly Uint8Array[], { uid }: Pick<Attr, 'uid'>): FsError {
  const pathOf = (some: readonly Uint8Array[]): string => `/${some.map((name) => textOf(name)).join('/')}`;
  return new FsError(
    'EPERM',
    `${pathOf(names)} belongs to the user ${uid}, and every user could have made it; an administrator ` +
      `must move it away, or accept it with: ringfs chmod o-w ${pathOf(names.slice(0, -1))}`,
  );
}
