import { KnownDirectories } from '../../../src/client/vfs/squash/known-directories.ts';
import { Rights } from '../../../src/client/vfs/squash/rights.ts';
import { callerGroups } from '../../caller-groups.ts';
import type { HandlerContext, Request } from './handler.ts';

/**
 * The rights of the caller, if the kernel may have checked old ones. Writes through the page cache
 * can make it discard each reply with the new mode or owner (FUSE_I_SIZE_UNSTABLE).
 */
export function changedRights(
  { ctx, ino }: Request,
  { attributes, fileSystem }: HandlerContext,
): Rights | undefined {
  const { uid, gid, pid } = ctx.caller;
  // A file system with `access` checks all rights itself.
  if (uid === 0 || fileSystem.access !== undefined) return undefined;
  const revalidation = attributes.revalidationOf(ino);
  if (revalidation?.changesRights !== true || !revalidation.isContended) return undefined;
  const isInGroup = (group: number): boolean => group === gid || callerGroups(pid).includes(group);
  return new Rights(fileSystem, new KnownDirectories(), ctx, { uid, gid, isInGroup });
}
