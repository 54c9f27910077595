import { totalLength } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import { Pins } from '../../../src/base/pins.ts';
import {
  O_ACCMODE,
  O_APPEND,
  O_CREAT,
  O_EXCL,
  O_RDONLY,
  O_TRUNC,
  O_WRONLY,
} from '../../../src/base/posix.ts';
import type { FileHandle, OpenResult } from '../../../src/ports/file-system.ts';
import type { WriteRoute } from '../appended-pages.ts';
import { MAX_WRITE_BYTES } from '../limits.ts';
import { FOPEN, PAGE_BYTES } from '../protocol/constants.ts';
import {
  decodeFlush,
  decodeFsync,
  decodeHandle,
  decodeOpen,
  decodeRead,
  decodeWrite,
  encodeOpen,
  encodeWrite,
  type WriteMessage,
} from '../protocol/files.ts';
import { encodeEmpty } from '../protocol/plain.ts';
import { MalformedRequest } from '../protocol/wire.ts';
import { changedRights } from './changed-rights.ts';
import type { Handler, HandlerContext, Reply, Request } from './handler.ts';
import { refusesOpen } from './rename-targets.ts';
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
 * Before Linux 6.6, a write with DIRECT_IO leaves old pages in the cache, and the descriptor cannot
 * be mapped. There it is set only for appends without the right to read, and `write` drops the
 * pages. The kernel's own path for O_DIRECT drops them too.
 */
export function openFlags(opened: OpenResult, flags: number, context: HandlerContext): number {
  const appends = (flags & O_APPEND) !== 0;
  const direct = context.hasCoherentDirectIo
    ? appends || opened.directIo
    : appends && (flags & O_ACCMODE) === O_WRONLY;
  if (direct) context.directHandles.set(opened.handle);
  // An earlier run of the request may have chosen otherwise.
  else context.directHandles.delete(opened.handle);
  return (
    (direct ? FOPEN.DIRECT_IO : 0) |
    (opened.keepCache ? FOPEN.KEEP_CACHE : 0) |
    ((flags & O_ACCMODE) === O_RDONLY && !opened.lockable ? FOPEN.NOFLUSH : 0)
  );
}

/** The open may be answered when the result has resolved. See GrownFiles. */
export function addWriter(
  ino: Ino,
  { handle }: OpenResult,
  flags: number,
  { grown }: HandlerContext,
): Promise<void> | undefined {
  return (flags & O_ACCMODE) === O_RDONLY ? undefined : grown.addWriter(ino, handle);
}

/** Releases a handle that never reached its opener. */
export function abandon(
  { fileSystem, directHandles, grown }: HandlerContext,
  ino: Ino,
  opened: OpenResult,
): void {
  directHandles.delete(opened.handle);
  grown.released(ino, opened.handle);
  fileSystem.release(ino, opened.handle).catch(() => {
    // The file system has logged the error, and no caller waits for it.
  });
}

export const open: Handler = async (request, context) => {
  const { ctx, ino, body } = request;
  const { flags, killSuidSgid } = decodeOpen(body);
  // No notice reaches the pages of an alias, so its descriptors bypass them. See RenameRaces.
  const isAlias = request.nodeId !== ino;
  if (isAlias && refusesOpen(request, context)) {
    await context.names.withdraw(ino);
    return 'ESTALE';
  }
  const rights = changedRights(request, context);
  if (rights !== undefined) await rights.open(ino, flags);
  const revalidation = context.attributes.revalidationOf(ino);
  // Writes may have overtaken each reply with the size. A direct read does not end at the old one.
  const lacksSize = revalidation?.state === 'changing' && revalidation.isContended;
  if ((flags & O_TRUNC) !== 0) context.attributes.changes(ino, request.update);
  const plain = await context.fileSystem.open(ctx, ino, flags & ~(O_CREAT | O_EXCL));
  const keepCache = plain.keepCache && !isAlias;
  const opened = lacksSize || isAlias ? { ...plain, directIo: true, keepCache } : plain;
  const stored = addWriter(ino, opened, flags, context);
  if (stored !== undefined) await stored;
  try {
    if (killSuidSgid) await clearSuidSgid(request, context, opened.handle);
  } catch (error) {
    abandon(context, ino, opened);
    throw error;
  }
  // This saves the READ, and the GETATTR for the access time that would follow it.
  const takesPages = !opened.directIo && context.attributes.revalidationOf(ino) === undefined;
  const content = takesPages ? context.fileSystem.firstPages?.(opened.handle) : undefined;
  if (content !== undefined) {
    context.pages.reading(ino, FILE_SIZE_BYTES_MAX);
    context.attributes.filled(ino);
    context.attributes.shortPages.filling(ino).endsAt(totalLength(content));
  }
  const result = content === undefined ? opened : { ...opened, keepCache: context.storePages(ino, content) };
  return {
    message: encodeOpen(opened.handle, openFlags(result, flags, context)),
    undelivered: () => abandon(context, ino, opened),
  };
};

/** Data is read again if the file has grown meanwhile. Its locked page soon stops further sizes. */
const READ_ATTEMPTS_MAX = 8;

export const read: Handler = async ({ ctx, ino, body }, context) => {
  const { attributes, fileSystem, directHandles, pages, sizes } = context;
  const { handle, offset, size } = decodeRead(body);
  // A correct kernel never reads more than max_write. A hostile read of a hole would fill the
  // memory with zeros.
  if (size > MAX_WRITE_BYTES) throw new MalformedRequest(`a read of ${size} bytes`);
  if (offset >= FILE_SIZE_BYTES_MAX) return { message: encodeEmpty() };
  if (!directHandles.has(handle)) pages.reading(ino, offset + size);
  // A direct descriptor fills pages too, if it is mapped.
  const filled = offset % PAGE_BYTES === 0 ? attributes.shortPages.filling(ino) : undefined;
  const pins = new Pins();
  attributes.filled(ino);
  const pending = sizes.reading(ino, offset + size, directHandles.has(handle));
  let data: readonly Uint8Array[];
  let attempts = 0;
  try {
    // The kernel would show zeros between the end of the data and its own size.
    do {
      pending.toldSize = 0;
      data = await fileSystem.read(ctx, ino, handle, offset, size, pins);
    } while (
      offset + totalLength(data) < Math.min(pending.end, pending.toldSize) &&
      ++attempts < READ_ATTEMPTS_MAX
    );
  } finally {
    sizes.answered(ino, pending);
  }
  const bytes = totalLength(data);
  if (bytes < size) attributes.endsAt(ino, offset + bytes);
  if (bytes < size && bytes > 0) filled?.endsAt(offset + bytes);
  attributes.leased(ino, () => fileSystem.tryGetattr?.(ino));
  return { message: encodeEmpty(), data, pins };
};

function routeOf(handle: FileHandle, { directHandles, hasCoherentDirectIo }: HandlerContext): WriteRoute {
  if (!directHandles.has(handle)) return 'cached';
  return hasCoherentDirectIo ? 'direct' : 'unnoticed';
}

export const write: Handler = (request, context) => {
  const message = decodeWrite(request.body);
  // A write through the page cache does not wait: the kernel may discard all replies meanwhile.
  const mayWait = !message.fromPageCache && context.directHandles.has(message.handle);
  const walks = mayWait
    ? context.attributes.revalidationOf(request.ino)?.beforeWrite(request.update)
    : undefined;
  return walks?.then(() => writeNow(request, context, message)) ?? writeNow(request, context, message);
};

function writeNow(request: Request, context: HandlerContext, message: WriteMessage): Reply | Promise<Reply> {
  const { ctx, ino } = request;
  const { attributes, fileSystem, pages, provisional } = context;
  const { handle, offset, data, openFlags, killSuidSgid, fromPageCache } = message;
  if (offset + data.length > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
  provisional.written(ino, handle);
  const append = (openFlags & O_APPEND) !== 0;
  const options = {
    fromPageCache,
    append,
    unlessSuidSgid: killSuidSgid,
    pid: ctx.caller.pid,
    call: ctx.call,
  };
  const route = fromPageCache ? 'cached' : routeOf(handle, context);
  if (route === 'cached') attributes.filled(ino);
  if (append) attributes.shortPages.forget(ino);
  if (!fromPageCache) attributes.changes(ino, request.update, offset + data.length);
  if (!fromPageCache) context.sizes.lengthened(ino, offset + data.length);
  const mayHaveCapability = route !== 'cached' && !lacksCapability(request, context);
  // fcntl(2) has cleared O_APPEND.
  const overwritesPages = route === 'unnoticed' && !append;
  const answer = (written: number): Reply | Promise<Reply> => {
    const reply = { message: encodeWrite(written) };
    if (overwritesPages) return pages.drop(ino, offset, written).then(() => reply);
    if (!append || fromPageCache) return reply;
    return pages.appended(ino, offset, written, route)?.then(() => reply) ?? reply;
  };
  if (
    !mayHaveCapability &&
    !overwritesPages &&
    fileSystem.tryWrite?.(handle, offset, data, options) === true
  ) {
    return answer(data.length);
  }
  return (async () => {
    if (killSuidSgid) await clearSuidSgid(request, context, handle);
    if (mayHaveCapability) await clearCapability(request, context);
    // A page that a map has changed must not be written back over the new bytes.
    if (overwritesPages) await pages.drop(ino, offset, data.length);
    return await answer(await fileSystem.write(ctx, ino, handle, offset, data, options));
  })();
}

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

export const release: Handler = async ({ ino, body }, { fileSystem, directHandles, grown, provisional }) => {
  const handle = decodeHandle(body);
  directHandles.delete(handle);
  grown.released(ino, handle);
  await fileSystem.release(ino, handle);
  provisional.flushed(ino, handle);
  return { message: encodeEmpty() };
};
