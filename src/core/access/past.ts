import { isSymlink, S_ISVTX } from '../../base/posix.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Acl } from '../namespace/posix-acl.ts';
import { permits, W_OK, X_OK } from './permission.ts';
import type { Identity } from './person.ts';

/** An inode as a moment of history has it. */
export interface OldInode {
  readonly attr: Attr;
  readonly acl: Acl | undefined;
}

/**
 * Whether a user without privileges may still read content that was replaced or removed since a
 * moment. `withdrawnSince` tells which content that is. The caller checks the right to read too.
 *
 * The mode of a symbolic link means nothing, and it is written by replacing it. So for a link,
 * `directory` is the one that had it. Undefined: it had names in several directories.
 */
export function seesWithdrawn(user: Identity, { attr, acl }: OldInode, directory?: OldInode): boolean {
  if (user.uid === attr.uid) return true;
  if (!isSymlink(attr)) return permits(user, attr, acl, W_OK);
  if (directory === undefined) return false;
  const isProtected = (directory.attr.mode & S_ISVTX) !== 0 && directory.attr.uid !== user.uid;
  return !isProtected && permits(user, directory.attr, directory.acl, W_OK | X_OK);
}
