import { FsError } from '../../../src/base/errno.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import {
  decodeGetattr,
  decodeSetattr,
  encodeAttr,
  encodeStatfs,
  encodeStatx,
} from '../protocol/attributes.ts';
import type { Handler } from './handler.ts';
import { isUmountCommand } from './sync.ts';

export const getattr: Handler = async ({ ctx, ino, body }, { fileSystem, validities }) => ({
  message: encodeAttr(await fileSystem.getattr(ctx, ino, decodeGetattr(body)), validities),
});

/** struct fuse_statx_in begins like that of GETATTR. The reply always has all fields. */
export const statx: Handler = async ({ ctx, ino, body }, { fileSystem, validities }) => ({
  message: encodeStatx(await fileSystem.getattr(ctx, ino, decodeGetattr(body)), validities),
});

export const setattr: Handler = async ({ ctx, ino, body }, context) => {
  const { fileSystem, validities, clearsSuidSgid } = context;
  const { handle, request } = decodeSetattr(body);
  if (request.size !== undefined && request.size > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
  const changesOwner = request.uid !== undefined || request.gid !== undefined;
  // chown(2) clears the setuid and setgid bits, except on a directory. With HANDLE_KILLPRIV_V2 this
  // is our task, and the request does not mention it.
  const clears =
    clearsSuidSgid &&
    changesOwner &&
    request.mode === undefined &&
    !isDirectory(await fileSystem.getattr(ctx, ino, handle));
  const attr = await fileSystem.setattr(
    ctx,
    ino,
    clears ? { ...request, clearSuidSgid: true } : request,
    handle,
  );
  return { message: encodeAttr(attr, validities) };
};

export const statfs: Handler = async ({ ctx }, { fileSystem }) => {
  if (isUmountCommand(ctx.caller.pid)) await fileSystem.syncfs(ctx);
  return { message: encodeStatfs(await fileSystem.statfs(ctx)) };
};
