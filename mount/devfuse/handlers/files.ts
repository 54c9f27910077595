import { FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import { Pins } from '../../../src/base/pins.ts';
import { O_ACCMODE, O_APPEND, O_CREAT, O_EXCL, O_RDONLY } from '../../../src/base/posix.ts';
import type { OpenResult } from '../../../src/ports/file-system.ts';
import { MAX_WRITE_BYTES } from '../limits.ts';
import { FOPEN } from '../protocol/constants.ts';
import {
  decodeFlush,
  decodeFsync,
  decodeHandle,
  decodeOpen,
  decodeRead,
  decodeWrite,
  encodeOpen,
  encodeWrite,
} from '../protocol/files.ts';
import { encodeEmpty } from '../protocol/plain.ts';
import { MalformedRequest } from '../protocol/wire.ts';
import type { Handler, HandlerContext } from './handler.ts';
import { clearCapability, clearSuidSgid, lacksCapability } from './suid-sgid.ts';

/**
 * Flags of the reply to OPEN and CREATE.
 *
 * NOFLUSH saves a request at close. A file that is open only for reading has nothing to flush, but
 * close may have to release a lock.
 *
 * DIRECT_IO keeps an append in one piece. Through the page cache, the kernel ends a WRITE request
 * after a page that it has not read before (fuse_fill_write_pages). One write(2) then arrives as
 * two requests, and an append of another mount could come between them.
 *
 * Before Linux 6.6, a write with DIRECT_IO leaves old pages in the cache. So it is not set there,
 * even for O_DIRECT. The kernel's own path for O_DIRECT drops the pages.
 */
export function openFlags(opened: OpenResult, flags: number, context: HandlerContext): number {
  const direct = context.hasCoherentDirectIo && (opened.directIo || (flags & O_APPEND) !== 0);
  if (direct) context.directHandles.add(opened.handle);
  return (
    (direct ? FOPEN.DIRECT_IO : 0) |
    (opened.keepCache ? FOPEN.KEEP_CACHE : 0) |
    ((flags & O_ACCMODE) === O_RDONLY && !opened.lockable ? FOPEN.NOFLUSH : 0)
  );
}

/** Releases a handle that never reached its opener. */
export function abandon({ fileSystem, directHandles }: HandlerContext, ino: Ino, opened: OpenResult): void {
  directHandles.delete(opened.handle);
  fileSystem.release(ino, opened.handle).catch(() => {
    // The file system has logged the error, and no caller waits for it.
  });
}

export const open: Handler = async (request, context) => {
  const { ctx, ino, body } = request;
  const { flags, killSuidSgid } = decodeOpen(body);
  const opened = await context.fileSystem.open(ctx, ino, flags & ~(O_CREAT | O_EXCL));
  try {
    if (killSuidSgid) await clearSuidSgid(request, context, opened.handle);
  } catch (error) {
    abandon(context, ino, opened);
    throw error;
  }
  // This saves the READ, and the GETATTR for the access time that would follow it.
  const content = opened.directIo ? undefined : context.fileSystem.firstPages?.(opened.handle);
  const result = content === undefined ? opened : { ...opened, keepCache: context.storePages(ino, content) };
  return {
    message: encodeOpen(opened.handle, openFlags(result, flags, context)),
    undelivered: () => abandon(context, ino, opened),
  };
};

export const read: Handler = async ({ ctx, ino, body }, { fileSystem }) => {
  const { handle, offset, size } = decodeRead(body);
  // A correct kernel never reads more than max_write. A hostile read of a hole would fill the
  // memory with zeros.
  if (size > MAX_WRITE_BYTES) throw new MalformedRequest(`a read of ${size} bytes`);
  if (offset >= FILE_SIZE_BYTES_MAX) return { message: encodeEmpty() };
  const pins = new Pins();
  return { message: encodeEmpty(), data: await fileSystem.read(ctx, ino, handle, offset, size, pins), pins };
};

export const write: Handler = (request, context) => {
  const { ctx, ino, body } = request;
  const { fileSystem, directHandles, provisional } = context;
  const { handle, offset, data, openFlags, killSuidSgid, fromPageCache } = decodeWrite(body);
  if (offset + data.length > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
  provisional.written(ino, handle);
  const append = (openFlags & O_APPEND) !== 0;
  const options = { fromPageCache, append, unlessSuidSgid: killSuidSgid, pid: ctx.caller.pid };
  const mayHaveCapability = directHandles.has(handle) && !fromPageCache && !lacksCapability(request, context);
  if (!mayHaveCapability && fileSystem.tryWrite?.(handle, offset, data, options) === true) {
    return { message: encodeWrite(data.length) };
  }
  return (async () => {
    if (killSuidSgid) await clearSuidSgid(request, context, handle);
    if (mayHaveCapability) await clearCapability(request, context);
    return { message: encodeWrite(await fileSystem.write(ctx, ino, handle, offset, data, options)) };
  })();
};

export const flush: Handler = async ({ ctx, ino, body }, { fileSystem, provisional }) => {
  const { handle, lockOwner } = decodeFlush(body);
  await fileSystem.flush(ctx, ino, handle, lockOwner);
  provisional.flushed(ino, handle);
  return { message: encodeEmpty() };
};

export const fsync: Handler = async ({ ctx, ino, body }, { fileSystem, provisional }) => {
  const { handle, dataOnly } = decodeFsync(body);
  await fileSystem.fsync(ctx, ino, handle, dataOnly);
  provisional.flushed(ino, handle);
  return { message: encodeEmpty() };
};

export const release: Handler = async ({ ino, body }, { fileSystem, directHandles, provisional }) => {
  const handle = decodeHandle(body);
  directHandles.delete(handle);
  await fileSystem.release(ino, handle);
  provisional.flushed(ino, handle);
  return { message: encodeEmpty() };
};
