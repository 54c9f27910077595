import type { Ino } from '../../../src/base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../src/base/limits.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { DirectoryEntry } from '../../../src/ports/file-system.ts';
import { DirectoryPacker, entriesPerReply } from '../protocol/directories.ts';
import { decodeFsync, decodeHandle, decodeOpen, decodeRead, encodeOpen } from '../protocol/files.ts';
import { encodeEmpty } from '../protocol/plain.ts';
import { MalformedRequest } from '../protocol/wire.ts';
import type { Handler, HandlerContext, Reply, Request } from './handler.ts';
import { listingValidities } from './validities.ts';

/** The kernel asks for a few pages. This limits the reply to a hostile request. */
const READDIR_REPLY_BYTES_MAX = 1024 * 1024;

export const opendir: Handler = async ({ ctx, ino, body }, { fileSystem }) => {
  const handle = await fileSystem.opendir(ctx, ino, decodeOpen(body).flags);
  return {
    message: encodeOpen(handle, 0),
    undelivered: () => {
      fileSystem.releasedir(ino, handle).catch(() => {
        // The file system has logged the error, and no caller waits for it.
      });
    },
  };
};

async function list(request: Request, context: HandlerContext, plus: boolean): Promise<Reply> {
  const { ctx, ino, body } = request;
  const { fileSystem } = context;
  const { handle, offset: cookie, size } = decodeRead(body);
  if (!Number.isSafeInteger(cookie)) throw new MalformedRequest(`${cookie} is not a directory position`);
  const sizeBytes = Math.min(size, READDIR_REPLY_BYTES_MAX);
  const limit = Math.min(READDIR_ENTRIES_MAX, entriesPerReply(sizeBytes, plus));
  if (limit === 0) throw new MalformedRequest(`${size} bytes hold no directory entry`);
  const listed = await fileSystem.readdir(ctx, ino, handle, cookie, limit, plus);
  const entries = plus ? listed.map((entry) => offered(entry, request, context)) : listed;

  const validities = plus ? listingValidities(ino, entries.length, request, context) : undefined;
  const packer = new DirectoryPacker(sizeBytes, validities);
  let packed = 0;
  while (packed < entries.length && packer.add(entries[packed]!)) packed++;
  // The file system has counted a reference for each entry with attributes. The kernel only gets
  // the entries that fit.
  if (plus) forget(entries.slice(packed), context);
  const undelivered = (): void => forget(entries.slice(0, packed), context);
  return { message: packer.finish(), ...(plus && { undelivered }) };
}

/**
 * Leaves a moved directory to its LOOKUP. So it does with attributes without a lease, if they could
 * replace newer ones in the kernel, and with a size that would show zeros.
 */
function offered(entry: DirectoryEntry, { nodeId }: Request, context: HandlerContext): DirectoryEntry {
  const { attributes, fileSystem, moved, sizes } = context;
  const { attr, name, ino, type, cookie } = entry;
  if (attr === undefined) return entry;
  const mayBeOld =
    attributes.revalidationOf(attr.ino) !== undefined &&
    (!fileSystem.isWatched(attr) || attributes.withinPages(attr) !== attr || !sizes.admits(attr));
  if (!mayBeOld && (!isDirectory(attr) || moved.isInPlace({ ino: attr.ino as Ino, parent: nodeId }))) {
    return entry;
  }
  forget([entry], context);
  return { name, ino, type, cookie };
}

function forget(entries: readonly DirectoryEntry[], { fileSystem }: HandlerContext): void {
  for (const entry of entries) {
    if (entry.attr !== undefined) fileSystem.forget(entry.attr.ino as Ino, 1);
  }
}

export const readdir: Handler = (request, context) => list(request, context, false);

export const readdirplus: Handler = (request, context) => list(request, context, true);

export const releasedir: Handler = async ({ ino, body }, { fileSystem }) => {
  await fileSystem.releasedir(ino, decodeHandle(body));
  return { message: encodeEmpty() };
};

export const fsyncdir: Handler = async ({ ctx, ino, body }, { fileSystem }) => {
  await fileSystem.fsyncdir(ctx, ino, decodeFsync(body).handle);
  return { message: encodeEmpty() };
};
