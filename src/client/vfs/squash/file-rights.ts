import { assert } from '../../../base/assert.ts';
import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { Identity } from '../../../core/access/person.ts';
import { type Inodes, Rights } from '../../../core/access/rights.ts';
import { ACL_ACCESS_NAME } from '../../../core/namespace/posix-acl.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { FileSystem, OpContext } from '../../../ports/file-system.ts';

/** What a VFS knows without a request. No method counts as an operation, or takes a reference. */
export interface KnownFiles {
  cachedAttr(ino: Ino): Attr | undefined;
  /** Null: there is no such name. */
  cachedLookup(parent: Ino, name: Uint8Array): Attr | null | undefined;
  isOpen(ino: Ino): boolean;
  /** The lookups of the inode that were not forgotten. */
  references(ino: Ino): number;
}

/** The checks for one request of the kernel, which `ctx` makes as `user`. */
export function rightsIn(
  files: FileSystem,
  ctx: OpContext,
  user: Identity,
  known?: KnownFiles,
  reaches?: Inodes['reaches'],
): Rights {
  assert(user.uid === ctx.caller.uid, 'the request runs as the checked user');
  const inodes: Inodes = {
    getattr: async (ino) => known?.cachedAttr(ino) ?? (await files.getattr(ctx, ino)),
    async lookup(parent, name) {
      const cached = known?.cachedLookup(parent, name);
      if (cached !== undefined) return cached ?? undefined;
      const attr = await files.lookup(ctx, parent, name).catch(unless('ENOENT'));
      if (attr !== undefined) files.forget(attr.ino as Ino, 1);
      return attr;
    },
    accessList: (ino) => files.getxattr(ctx, ino, ACL_ACCESS_NAME).catch(unless('ENODATA')),
    reaches,
  };
  return new Rights(inodes, user, ctx.call?.isInherited === true);
}
