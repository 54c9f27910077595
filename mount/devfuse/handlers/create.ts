import { FsError, hasCode, unless } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import {
  isRegular,
  O_ACCMODE,
  O_CREAT,
  O_EXCL,
  O_NOATIME,
  O_TRUNC,
  S_ISVTX,
} from '../../../src/base/posix.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Caller, Entry, OpenResult } from '../../../src/ports/file-system.ts';
import { CREATE_ATTEMPTS_MAX } from '../../limits.ts';
import { type CreateMessage, decodeCreate, decodeTmpfile, encodeCreate } from '../protocol/files.ts';
import { abandon, addWriter, openFlags } from './files.ts';
import { type Handler, type HandlerContext, type Reply, type Request, withUmask } from './handler.ts';
import { clearSuidSgid } from './suid-sgid.ts';
import { attrValidities, entryValidities } from './validities.ts';

/** Permission bits for each access mode of open(2). The fourth mode is a speciality of Linux. */
const ACCESS_BITS = [0o4, 0o2, 0o6, undefined] as const;

type Opened = OpenResult & { readonly attr: Attr };

/**
 * Handles open(2) with O_CREAT, after the kernel has found no such name. Another mount may have
 * created the file since.
 *
 * ESTALE would make the kernel look the name up again and open the file, with all permission
 * checks. But it does so only once (do_filp_open). That is not enough for a lock file that is
 * created and removed all the time. Therefore, a file that the caller may certainly open is opened
 * here. If the name has disappeared again, the file is created again.
 */
export const create: Handler = async (request, context) => {
  const { ctx, ino, body } = request;
  const message = decodeCreate(body);
  const { flags, mode, umask, name } = message;
  for (let attempt = 1; ; attempt++) {
    try {
      const created = await context.fileSystem.create(withUmask(ctx, umask), ino, name, mode, flags);
      return await createdReply(request, context, created, flags, { parent: ino, name });
    } catch (error) {
      if (!hasCode('EEXIST')(error) || (flags & O_EXCL) !== 0) throw error;
      const opened = await openExisting(request, context, message);
      if (opened !== undefined) {
        return await createdReply(request, context, opened, flags, { parent: ino, name });
      }
      if (attempt === CREATE_ATTEMPTS_MAX) throw new FsError('ESTALE', undefined, { cause: error });
    }
  }
};

export const tmpfile: Handler = async (request, context) => {
  const { ctx, ino, body } = request;
  const { flags, mode, umask } = decodeTmpfile(body);
  const made = await context.fileSystem.tmpfile(withUmask(ctx, umask), ino, mode, flags);
  return await createdReply(request, context, made, flags);
};

/** Undefined if the file is gone again, or if the kernel has to check the caller's permissions. */
async function openExisting(
  request: Request,
  context: HandlerContext,
  { flags, killSuidSgid, name }: CreateMessage,
): Promise<Opened | undefined> {
  try {
    const found = await context.fileSystem.lookup(request.ctx, request.ino, name);
    return await openFound(request, context, found, flags, killSuidSgid);
  } catch (error) {
    return unless('ENOENT', 'ESTALE')(error);
  }
}

/** Opens the file that was looked up, or releases the reference to it. */
async function openFound(
  request: Request,
  context: HandlerContext,
  found: Attr,
  flags: number,
  killSuidSgid: boolean,
): Promise<Opened | undefined> {
  const { ctx, ino: parent } = request;
  const { fileSystem } = context;
  const ino = found.ino as Ino;
  let opened: OpenResult | undefined;
  let attr: Attr | undefined;
  try {
    const directory = await fileSystem.getattr(ctx, parent);
    if (!mayCertainlyOpen(ctx.caller, found, directory, flags)) return undefined;
    opened = await fileSystem.open(ctx, ino, flags & ~(O_CREAT | O_EXCL));
    if (killSuidSgid) await clearSuidSgid({ ...request, ino }, context, opened.handle);
    attr = await fileSystem.getattr(ctx, ino, opened.handle);
    return { ...opened, attr };
  } finally {
    if (attr === undefined) {
      if (opened !== undefined) abandon(context, ino, opened);
      fileSystem.forget(ino, 1);
    }
  }
}

/**
 * True if every check of the kernel would let the caller in. The caller's groups and capabilities
 * are unknown here.
 */
function mayCertainlyOpen({ uid }: Caller, file: Attr, directory: Attr, flags: number): boolean {
  const access = ACCESS_BITS[flags & O_ACCMODE];
  if (!isRegular(file) || access === undefined) return false;
  const needed = (flags & O_TRUNC) === 0 ? access : access | 0o2;
  const owner = file.mode >> 6;
  if (uid === file.uid) return (owner & needed) === needed;
  // Special rules apply to files of others in sticky directories (fs.protected_regular in
  // proc_sys_fs(5)).
  if (file.hasAccessAcl || (directory.mode & S_ISVTX) !== 0 || (flags & O_NOATIME) !== 0) return false;
  return (owner & (file.mode >> 3) & file.mode & needed) === needed;
}

async function createdReply(
  request: Request,
  context: HandlerContext,
  created: Opened,
  flags: number,
  entry?: Entry,
): Promise<Reply> {
  const ino = created.attr.ino as Ino;
  const stored = addWriter(ino, created, flags, context);
  if (stored !== undefined) await stored;
  context.attributes.changes(ino, request.update, 0);
  return {
    message: encodeCreate(
      created.attr,
      entry
        ? entryValidities(entry, created.attr, request, context)
        : attrValidities(ino, created.attr, request, context),
      created.handle,
      openFlags(created, flags, context),
    ),
    undelivered: () => {
      abandon(context, ino, created);
      context.fileSystem.forget(ino, 1);
    },
  };
}
