import { assert } from '../../../base/assert.ts';
import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { Identity } from '../../../core/access/person.ts';
import { type Inodes, Rights } from '../../../core/access/rights.ts';
import { ACL_ACCESS_NAME } from '../../../core/namespace/posix-acl.ts';
import type { FileSystem, OpContext } from '../../../ports/file-system.ts';
import type { KnownDirectories } from './known-directories.ts';

/** The checks for one request of the kernel, which `ctx` makes as `user`. */
export function rightsIn(
  files: FileSystem,
  directories: KnownDirectories,
  ctx: OpContext,
  user: Identity,
): Rights {
  assert(user.uid === ctx.caller.uid, 'the request runs as the checked user');
  const inodes: Inodes = {
    getattr: (ino) => files.getattr(ctx, ino),
    async lookup(parent, name) {
      const attr = await files.lookup(ctx, parent, name).catch(unless('ENOENT'));
      if (attr !== undefined) files.forget(attr.ino as Ino, 1);
      return attr;
    },
    accessList: (ino) => files.getxattr(ctx, ino, ACL_ACCESS_NAME).catch(unless('ENODATA')),
    uncheckedAbove: (ino) => directories.uncheckedAbove(ino),
  };
  return new Rights(inodes, user, ctx.call?.isInherited === true);
}
