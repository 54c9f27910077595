import { rightsIn } from '../../../src/client/vfs/squash/file-rights.ts';
import type { Rights } from '../../../src/core/access/rights.ts';
import { callerGroups } from '../../caller-status.ts';
import type { HandlerContext, Request } from './handler.ts';

/** The checks that the mount repeats, because the kernel may have used old rights. */

/**
 * Root passes all checks. A file system with `access` makes them itself. An inherited call has
 * passed them, and its own effect may have taken its rights.
 */
const isExempt = ({ ctx }: Request, { fileSystem }: HandlerContext): boolean =>
  ctx.caller.uid === 0 || fileSystem.access !== undefined || ctx.call?.isInherited === true;

function rightsOf({ ctx }: Request, { fileSystem }: HandlerContext): Rights {
  const { uid, gid, pid } = ctx.caller;
  const isInGroup = (group: number): boolean => group === gid || callerGroups(pid).includes(group);
  return rightsIn(fileSystem, ctx, { uid, gid, isInGroup });
}

/**
 * Writes through the page cache can make the kernel discard each reply with the new mode or owner
 * (FUSE_I_SIZE_UNSTABLE). Undefined: the kernel's check holds.
 */
export function changedRights(request: Request, context: HandlerContext): Rights | undefined {
  if (isExempt(request, context)) return undefined;
  const { attributes, grown } = context;
  const { ino } = request;
  const revalidation = attributes.revalidationOf(ino);
  const isContended = revalidation?.changesRights === true && revalidation.isContended;
  const mayBeOld = isContended || (grown.hasWriter(ino) && attributes.hasRecentRights(ino));
  return mayBeOld ? rightsOf(request, context) : undefined;
}

/**
 * Runs `check` for a change of attributes, if the kernel's check may be wrong. The kernel never
 * asks before it compares the owner (inode_owner_or_capable). Undefined: nothing is to be checked.
 */
export function recheckChange(
  request: Request,
  context: HandlerContext,
  check: (rights: Rights) => Promise<unknown>,
): Promise<unknown> | undefined {
  const { ctx, ino } = request;
  const changed = changedRights(request, context);
  if (changed !== undefined) return check(changed);
  if (isExempt(request, context) || !context.attributes.mayBeFormerOwner(ino, ctx.caller.uid)) {
    return undefined;
  }
  return context.fileSystem
    .getattr(ctx, ino)
    .then(({ uid }) => (uid === ctx.caller.uid ? undefined : check(rightsOf(request, context))));
}
