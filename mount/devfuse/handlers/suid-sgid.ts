import { FsError } from '../../../src/base/errno.ts';
import { isRegular, withoutSuidSgid } from '../../../src/base/posix.ts';
import { withoutCall } from '../../../src/client/state/calls.ts';
import type { FileHandle } from '../../../src/ports/file-system.ts';
import type { HandlerContext, Request } from './handler.ts';

const CAPABILITY = new TextEncoder().encode('security.capability');

/** True if the file is known to have no capabilities. */
export const lacksCapability = ({ ino }: Request, { fileSystem }: HandlerContext): boolean =>
  fileSystem.lacksXattr(ino, CAPABILITY);

/**
 * Removes the file's capabilities, which must not outlive a change of its content. The kernel does
 * that for writes through the page cache. For writes that bypass it, this is our task
 * (HANDLE_KILLPRIV_V2 in include/uapi/linux/fuse.h).
 */
export async function clearCapability({ ctx, ino }: Request, { fileSystem }: HandlerContext): Promise<void> {
  try {
    await fileSystem.getxattr(ctx, ino, CAPABILITY);
    await fileSystem.removexattr(withoutCall(ctx), ino, CAPABILITY);
  } catch (error) {
    if (!(error instanceof FsError && error.code === 'ENODATA')) throw error;
  }
}

/**
 * Clears setuid and setgid bits, for a write or truncation by a process without CAP_FSETID. The
 * kernel asks for that on every write of an ordinary user. So this checks the cached attributes
 * first.
 */
export async function clearSuidSgid(
  { ctx, ino }: Request,
  { fileSystem }: HandlerContext,
  handle: FileHandle,
): Promise<void> {
  const { mode } = await fileSystem.getattr(ctx, ino, handle);
  if (!isRegular({ mode }) || withoutSuidSgid(mode) === mode) return;
  await fileSystem.setattr(withoutCall(ctx), ino, { clearSuidSgid: true }, handle);
}
