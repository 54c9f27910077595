import { deferred, raceAbort } from '../../../src/base/async.ts';
import { FsError } from '../../../src/base/errno.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { isUmountCommand } from '../../caller-status.ts';
import { updateBy } from '../attributes/updates.ts';
import {
  decodeGetattr,
  decodeSetattr,
  encodeAttr,
  encodeStatfs,
  encodeStatx,
} from '../protocol/attributes.ts';
import { encodeEmpty } from '../protocol/plain.ts';
import { recheckChange } from './changed-rights.ts';
import type { Handler, HandlerContext, Reply, Request } from './handler.ts';
import { attrValidities, changing, NOT_KEPT, passageOf, withSafeSize } from './validities.ts';

const mayBeWalk = ({ ctx, ino, update }: Request, { names }: HandlerContext): boolean =>
  update.foundBefore === ino || ctx.caller.pid === 0 || names.leadsTo(ino);

/** The attributes of a directory are the gate to its names: see KernelNames. */
function answer(
  request: Request,
  context: HandlerContext,
  encode: typeof encodeAttr,
): Reply | Promise<Reply> {
  const { ctx, ino, body } = request;
  const handle = decodeGetattr(body);
  const passage = passageOf(ino, ctx, context);
  const { attributes, fileSystem, sizes } = context;
  // Only read(2) and lseek(2) send a handle. Without a lock, they may see an append a moment later.
  const mayBeOvertaken = handle !== undefined && !attributes.isLockedSince(ino);
  const pagesOf = (attr: Attr): Promise<unknown> | undefined => attributes.beforeGrowth(attr, mayBeOvertaken);
  const known = passage === undefined ? fileSystem.tryGetattr?.(ino, ctx.caller) : undefined;
  const reply = (attr: Attr): Reply => ({
    message: encode(attr, attrValidities(ino, attr, request, context)),
  });
  const isSafe = (attr: Attr): boolean => attributes.withinPages(attr) === attr && sizes.admits(attr);
  if (known !== undefined && pagesOf(known) === undefined && isSafe(known)) return reply(known);
  // A walk needs no newer size than the pages have. fstat(2) does, and a notice may overtake it.
  const isFstat = handle === undefined && attributes.shortPages.has(ino) && !mayBeWalk(request, context);
  const yielded = isFstat ? deferred() : undefined;
  if (!mayBeOvertaken) {
    const { update } = request;
    attributes
      .revalidationOf(ino)
      ?.addRequest(yielded ? updateBy(Promise.race([update.done(), yielded.promise])) : update);
  }
  return (async () => {
    if (passage !== undefined) await raceAbort(passage, ctx.signal, () => new FsError('EINTR'));
    const found = await fileSystem.getattr(ctx, ino, handle);
    return await withSafeSize(found, { ctx, ino, handle }, context, reply, (attr) => {
      if (!isFstat || attributes.withinPages(attr) === attr) return pagesOf(attr);
      yielded?.resolve();
      return attributes.afterPages(ino);
    });
  })();
}

export const getattr: Handler = (request, context) => answer(request, context, encodeAttr);

/** struct fuse_statx_in begins like that of GETATTR. The reply always has all fields. */
export const statx: Handler = (request, context) => answer(request, context, encodeStatx);

export const setattr: Handler = async (asked, context) => {
  const { ctx, ino, body } = asked;
  const { fileSystem, clearsSuidSgid } = context;
  const { handle, request } = decodeSetattr(body);
  if (request.size !== undefined && request.size > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
  await recheckChange(asked, context, (rights) => rights.setattr(ino, request, handle !== undefined));
  context.attributes.changes(ino, asked.update, 0);
  const changesOwner = request.uid !== undefined || request.gid !== undefined;
  // chown(2) clears the setuid and setgid bits, except on a directory. With HANDLE_KILLPRIV_V2 this
  // is our task, and the request does not mention it.
  const clears =
    clearsSuidSgid &&
    changesOwner &&
    request.mode === undefined &&
    !isDirectory(await fileSystem.getattr(ctx, ino, handle));
  const wanted = clears ? { ...request, clearSuidSgid: true } : request;
  const changed = await changing([ino], ctx, context, () => fileSystem.setattr(ctx, ino, wanted, handle));
  if (request.size !== undefined) context.attributes.shortPages.forget(ino);
  context.sizes.lengthened(ino, request.size ?? 0);
  return await withSafeSize(changed, { ctx, ino, handle }, context, (attr) => {
    const validities = attrValidities(ino, attr, asked, context);
    // The kernel applies this size however late, so the reply counts even with a validity.
    if (validities !== NOT_KEPT) context.sizes.told(attr, asked.update);
    // Some kernels keep this reply even if a notice has overtaken it. That would open the gate.
    return { message: encodeAttr(attr, isDirectory(attr) ? NOT_KEPT : validities) };
  });
};

/** umount(8) wants only the type, which the kernel adds. So it needs no server. */
const FOR_UMOUNT = {
  blockSizeBytes: 4096,
  totalBytes: 0,
  availableBytes: 0,
  files: 0,
  filesFree: 0,
  nameBytesMax: 0,
};

export const statfs: Handler = async ({ ctx, ino }, { fileSystem }) => {
  if (!isUmountCommand(ctx.caller.pid)) return { message: encodeStatfs(await fileSystem.statfs(ctx, ino)) };
  await fileSystem.syncfs(ctx);
  return { message: encodeStatfs(FOR_UMOUNT) };
};

/** It comes only without default_permissions. struct fuse_access_in begins with the mask. */
export const access: Handler = ({ ctx, ino, body }, { fileSystem }) =>
  fileSystem.access?.(ctx, ino, body.u32()).then(() => ({ message: encodeEmpty() })) ?? 'ENOSYS';
