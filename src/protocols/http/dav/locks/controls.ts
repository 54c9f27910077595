import { unless } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { S_ISVTX } from '../../../../base/posix.ts';
import { unchecked } from '../../../../client/files/person/as-person.ts';
import { rightsOver } from '../../../../client/files/person/tree-rights.ts';
import type { Work } from '../../../../client/files/tree.ts';
import { W_OK, X_OK } from '../../../../core/access/permission.ts';
import type { Identity } from '../../../../core/access/person.ts';

/**
 * Whether a user may remove every name in these folders. A lock on a folder stops other people, so
 * it must not reach further than that. Undefined is root.
 */
export async function controls(
  { tree, ctx: { signal } }: Work,
  user: Identity | undefined,
  folders: readonly Ino[],
): Promise<boolean> {
  if (user === undefined) return true;
  const { meta } = unchecked(tree);
  const rights = rightsOver(meta, user, signal);
  for (const ino of folders) {
    const attr = await rights.access(ino, W_OK | X_OK).catch(unless('EACCES', 'ESTALE'));
    if (attr === undefined || ((attr.mode & S_ISVTX) !== 0 && attr.uid !== user.uid)) return false;
  }
  return true;
}
