import { retrying } from '../../../base/async.ts';
import { FsError, hasCode, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { isDirectory } from '../../../base/posix.ts';
import { textOf } from '../../../client/files/file-info.ts';
import type { OpenFile } from '../../../client/files/open-file.ts';
import { unchecked } from '../../../client/files/person/as-person.ts';
import { replaceFile } from '../../../client/files/replace-file.ts';
import type { Entry } from '../../../client/files/resolve.ts';
import type { Tree, Work } from '../../../client/files/tree.ts';
import { clientRoot } from '../../../client/files/tree.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import { digestedBody } from '../digest.ts';
import { GatewayError } from '../errors.ts';
import { GATEWAY_LOOKUPS_MAX, UPLOAD_PARTS_MAX } from '../limits.ts';
import {
  copyRange,
  isUploadId,
  listPartFiles,
  privateDirectory,
  removeIdleUploads,
  removeUpload,
} from '../parts.ts';
import { uploadOf } from '../places.ts';
import { empty, json } from '../replies.ts';
import { ensureUploadsFolder, findUploadsFolder } from '../uploads-folder.ts';

/** Has the directories of all uploads in parts. It is closed to other users of a mount. */
const UPLOADS = new TextEncoder().encode('.uploads');
/** Digits of an offset in the name of a part, so that names sort like numbers. */
const OFFSET_DIGITS = String(FILE_SIZE_BYTES_MAX).length;

/** Gives a new file the parts of an upload, by reference. Throws INCOMPLETE if one is missing. */
export async function joinParts(
  context: GatewayContext,
  id: string,
  size: number,
  file: OpenFile,
  signal: AbortSignal,
): Promise<void> {
  const work = workOf(context, signal);
  const parts = await partsOf(work, id);
  if (parts.length > UPLOAD_PARTS_MAX) {
    throw new GatewayError('TOO_LARGE', `the upload has more than ${UPLOAD_PARTS_MAX} parts`);
  }
  if (parts[0]?.offset !== 0) throw new GatewayError('INCOMPLETE', 'the upload has no part at 0');
  const joined = [];
  let end = 0;
  for (const part of parts) {
    if (part.offset !== end) break;
    joined.push(part);
    end += part.attr.size;
  }
  if (end !== size) {
    throw new GatewayError('INCOMPLETE', `the upload has no part at ${end}, and the file has ${size} bytes`);
  }
  await relieveQuota(context, work, joined, signal);
  for (const { offset, attr } of joined) {
    // With the checks, in case a mount has moved a foreign file among the parts.
    await copyRange({ ...work, tree: context.tree }, attr, { start: 0, end: attr.size }, { file, offset });
  }
}

/**
 * The parts and the file that is made of them both count for the quota of their owner. If that has
 * no room for both, root gets the parts. The owner can still read them, and the directories above
 * keep other users out. `returnParts` undoes this.
 */
async function relieveQuota(
  { overview }: GatewayContext,
  { tree, ctx }: UploadWork,
  parts: readonly { readonly attr: Attr }[],
  signal: AbortSignal,
): Promise<void> {
  const { uid, gid } = ctx.caller;
  const own = parts.map(({ attr }) => attr).filter((attr) => attr.uid === uid && attr.nlink === 1);
  if (uid === 0 || own[0] === undefined || overview === undefined) return;
  const { availableBytes } = await overview.statfs({ ino: own[0].parent, uid, gid }, signal);
  if (own.reduce((sum, { size }) => sum + size, 0) <= availableBytes) return;
  // A gateway whose key is not root cannot do this, and its parts stay where they count.
  for (const { ino } of own) {
    await tree.files
      .setattr(ctx, ino as Ino, { uid: 0, gid: 0, mode: 0o644 })
      .catch(unless('EPERM', 'EACCES'));
  }
}

/** After a failed `joinParts`. An upload whose parts no longer fit into the quota is removed. */
export async function returnParts(context: GatewayContext, id: string): Promise<void> {
  const work = workOf(context);
  const { uid, gid } = work.ctx.caller;
  if (uid === 0) return;
  try {
    for (const { attr } of await partsOf(work, id)) {
      if (attr.uid !== 0 || (attr.mode & 0o777) !== 0o644 || attr.nlink !== 1) continue;
      await work.tree.files.setattr(work.ctx, attr.ino as Ino, { uid, gid, mode: 0o600 });
    }
  } catch (thrown) {
    if (!hasCode('EDQUOT')(thrown)) throw thrown;
    await dropUpload(context, id);
  }
}

/** Work in the directory of all uploads, which is closed to persons. */
interface UploadWork extends Work {
  /** Whether the directory of an upload is one of the client. */
  readonly owns: (upload: Attr) => boolean;
}

const workOf = ({ tree, caller, login, identity }: GatewayContext, signal?: AbortSignal): UploadWork => ({
  tree: unchecked(tree),
  ctx: { caller: { ...caller, ...(identity && { uid: identity.uid, gid: identity.gid }) }, signal },
  owns: ({ uid }) => uid === (login?.identity?.uid ?? uid),
});

const usualPlace = ({ meta }: Tree): Entry => ({ parent: clientRoot(meta), name: UPLOADS });

const findFolder = ({ tree, ctx: { signal } }: Work): ReturnType<typeof findUploadsFolder> =>
  findUploadsFolder({ tree, signal }, usualPlace(tree));

export function checkId(id: string): void {
  if (!isUploadId(id)) {
    throw new GatewayError('BAD_REQUEST', 'the id of an upload has 32 hexadecimal digits');
  }
}

/** Undefined if the upload has no part yet. */
async function findUpload(
  { tree, ctx, owns }: UploadWork,
  id: string,
): Promise<{ readonly entry: Entry; readonly ino: Ino } | undefined> {
  const all = await findFolder({ tree, ctx });
  if (all === undefined) return undefined;
  const entry = { parent: all.attr.ino as Ino, name: Buffer.from(id) };
  const found = await tree.meta.lookup(entry.parent, entry.name, ctx.signal);
  return found && isDirectory(found) && owns(found) ? { entry, ino: found.ino as Ino } : undefined;
}

/** The directory of an upload. The end of another upload may remove its parent meanwhile. */
function ensureUpload(work: UploadWork, id: string): Promise<Ino> {
  return retrying(GATEWAY_LOOKUPS_MAX, hasCode('ENOENT', 'ESTALE'), async () => {
    const all = await ensureUploadsFolder(work, usualPlace(work.tree));
    const upload = await privateDirectory(work, all.ino as Ino, Buffer.from(id));
    if (!work.owns(upload)) throw new FsError('EACCES', 'this is the upload of another person');
    return upload.ino as Ino;
  });
}

async function partsOf(
  work: UploadWork,
  id: string,
): Promise<{ readonly offset: number; readonly attr: Attr }[]> {
  const upload = await findUpload(work, id);
  const files = upload === undefined ? [] : await listPartFiles(work, upload.ino);
  return files.map(({ name, attr }) => ({ offset: Number(textOf(name)), attr }));
}

/**
 * PUT /v1/uploads/ID/OFFSET: one part of a file, whole or not at all. The client chooses the id. A
 * part that is sent again replaces the first one.
 */
export async function putPart(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const [id = '', offset = '', ...rest] = request.rest.split('/');
  checkId(id);
  if (!/^\d{1,16}$/.test(offset) || Number(offset) > FILE_SIZE_BYTES_MAX || rest.length > 0) {
    throw new GatewayError('BAD_REQUEST', 'send a part to /v1/uploads/ID/OFFSET');
  }
  const content = digestedBody(request);
  const work = workOf(context, request.signal);
  const name = Buffer.from(offset.padStart(OFFSET_DIGITS, '0'));
  const place = async (): Promise<Entry> => ({ parent: await ensureUpload(work, id), name });
  using _slot = await context.place(uploadOf(request), request.signal);
  await replaceFile(work.tree, await place(), undefined, {
    content,
    caller: work.ctx.caller,
    mode: 0o600,
    place,
    signal: request.signal,
  });
  return empty(204);
}

/** GET /v1/uploads/ID: the parts that have arrived. */
export async function listUpload(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  checkId(request.rest);
  const parts = await partsOf(workOf(context, request.signal), request.rest);
  return json(200, { parts: parts.map(({ offset, attr }) => ({ offset, size: attr.size })) });
}

/** DELETE /v1/uploads/ID: gives an upload up. */
export async function deleteUpload(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  checkId(request.rest);
  await dropUpload(context, request.rest);
  return empty(204);
}

export async function dropUpload(context: GatewayContext, id: string): Promise<void> {
  const work = workOf(context);
  const upload = await findUpload(work, id);
  if (upload !== undefined) await removeUpload(work, upload.entry, upload.ino);
  await removeEmptyDirectory(work);
}

/** The directory of all uploads exists only while there are some. */
async function removeEmptyDirectory({ tree, ctx }: Work): Promise<void> {
  const entry = (await findFolder({ tree, ctx }))?.entry;
  if (entry === undefined) return;
  await tree.files.rmdir(ctx, entry.parent, entry.name).catch(unless('ENOTEMPTY', 'ENOENT'));
}

/** Removes uploads that have had no new part for a week. Returns their number. */
export async function removeIdle(context: GatewayContext, signal: AbortSignal): Promise<number> {
  const work = workOf(context, signal);
  const all = await findFolder(work);
  if (all === undefined) return 0;
  const removed = await removeIdleUploads(work, all.attr.ino as Ino);
  await removeEmptyDirectory(work);
  return removed;
}
