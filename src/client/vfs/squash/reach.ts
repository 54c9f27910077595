/**
 * Whether a squashed caller could have walked to an inode. All users share the kernel's names, and
 * the kernel lets root pass each directory. So root needs no LOOKUP for a name that another user
 * has just used. The right to search the directories above an inode is checked at its use instead.
 */
import { unless } from '../../../base/errno.ts';
import { type Ino, ROOT_INO } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { isDirectory, isRegular, isSymlink } from '../../../base/posix.ts';
import { permits, X_OK } from '../../../core/access/permission.ts';
import type { Identity } from '../../../core/access/person.ts';
import type { Rights } from '../../../core/access/rights.ts';
import { directoriesOf, hasUnlistedNames } from '../../../core/namespace/names.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { KnownFiles } from './file-rights.ts';

/** The attributes do not tell all directories of the file, so only its LOOKUP can check them. */
const hasUnknownPlace = (attr: Attr): boolean => attr.parent === 0 && hasUnlistedNames(attr);

/** Whether the mount can check its use. The kernel opens FIFOs, sockets and devices itself. */
export const isCheckedAtUse = (attr: Attr): boolean =>
  isDirectory(attr) || ((isRegular(attr) || isSymlink(attr)) && !hasUnknownPlace(attr));

/** False also if that needs the access list. */
export const surelySearches = (user: Identity, directory: Attr): boolean =>
  (!directory.hasAccessAcl || directory.uid === user.uid) && permits(user, directory, undefined, X_OK);

/** `reaches` without waiting. False also if the cache does not tell. */
export function surelyReaches(user: Identity, attr: Attr, known: KnownFiles): boolean {
  const root = known.cachedAttr(ROOT_INO)?.ino;
  let at = attr;
  for (let depth = 0; at.ino !== root; depth++) {
    const parent = at.parent === 0 ? undefined : known.cachedAttr(at.parent as Ino);
    if (parent === undefined || depth === DIRECTORY_WALK_MAX || !surelySearches(user, parent)) return false;
    at = parent;
  }
  return true;
}

/** Whether the user may search each directory from the root to one name of the inode. */
export async function reaches(
  attr: Attr,
  rights: Pick<Rights, 'permits'>,
  getattr: (ino: Ino) => Promise<Attr>,
): Promise<boolean> {
  const root = (await getattr(ROOT_INO)).ino;
  const passes = async (first: number): Promise<boolean> => {
    let ino = first;
    for (let depth = 0; depth < DIRECTORY_WALK_MAX; depth++) {
      const directory = await getattr(ino as Ino).catch(unless('ESTALE'));
      // A deleted inode can outlive its directory. A way outside the key's path ends here too.
      if (directory === undefined) return attr.nlink === 0;
      if (!(await rights.permits(directory, X_OK))) return false;
      if (directory.ino === root) return true;
      ino = directory.parent;
    }
    return false;
  };
  const directories = directoriesOf(attr);
  if (attr.ino === root || directories.length === 0 || hasUnknownPlace(attr)) return true;
  // The leader may hide a directory from the key.
  for (const { ino } of directories) if (await passes(ino).catch(unless('EACCES'))) return true;
  return false;
}
