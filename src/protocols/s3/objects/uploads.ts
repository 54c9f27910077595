import { createHash } from 'node:crypto';
import { EMPTY_BYTES, toHex } from '../../../base/bytes.ts';
import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { msOfInstant } from '../../../base/instant.ts';
import { isDirectory } from '../../../base/posix.ts';
import { textOf } from '../../../client/files/file-info.ts';
import { makeDirectory } from '../../../client/files/make-directory.ts';
import { unchecked } from '../../../client/files/person/as-person.ts';
import { type Entry, resolveBelow } from '../../../client/files/resolve.ts';
import type { Tree } from '../../../client/files/tree.ts';
import { listAll } from '../../../client/vfs/listing.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../../ports/file-system.ts';
import { isUploadId, listPartFiles, removeIdleUploads } from '../../http/parts.ts';
import { ensureUploadsFolder, findUploadsFolder } from '../../http/uploads-folder.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { S3_KEYS_PER_PAGE_MAX, UPLOAD_RANDOM_BYTES } from '../limits.ts';
import { percentDecoded } from '../request/query-bytes.ts';
import { bucketsRoot } from './bucket.ts';
import { type StoredContent, storedContents } from './content.ts';
import { readXattr, type TextXattrs, writeXattrs } from './text-xattrs.ts';
import { checksumIn, UPLOAD_CHECKSUM, type UploadChecksum } from './upload-checksum.ts';

/** Beside the buckets. It has the directories of all uploads. */
const UPLOADS = new TextEncoder().encode('.s3-uploads');
/** Extended attribute of an upload: `BUCKET/KEY`, percent-encoded as its client has sent it. */
const TARGET = 'user.s3.target';

/** The directory of an upload is private. The mode of a part only limits that of the object. */
export const PART_MODE = 0o666;

export interface Upload {
  readonly id: string;
  readonly key: Uint8Array;
  readonly entry: Entry;
  readonly attr: Attr;
}

export interface UploadPart {
  readonly number: number;
  readonly attr: Attr;
  readonly content: StoredContent;
}

export const noUpload = (): S3Error =>
  new S3Error('NoSuchUpload', 'there is no such upload; it may have been completed or aborted');

/** The directory of all uploads. Undefined if there has been none. */
async function uploadsDirectory(tree: Tree, root: string, signal?: AbortSignal): Promise<Attr | undefined> {
  const parent = (await bucketsRoot(tree, root, signal)).ino as Ino;
  return (await findUploadsFolder({ tree, signal }, { parent, name: UPLOADS }))?.attr;
}

/** A person has only the uploads that she has begun. */
export const isOwn = ({ person }: Tree, upload: Attr): boolean =>
  person === undefined || person.user.uid === upload.uid;

/** Begins an upload. Its ID begins with the time, because S3 lists the oldest upload first. */
export async function createUpload(call: S3Call, xattrs: TextXattrs): Promise<string> {
  const { tree, ctx, context } = call;
  const root = await bucketsRoot(tree, context.root, ctx.signal);
  const parent = (await ensureUploadsFolder(call, { parent: root.ino as Ino, name: UPLOADS })).ino as Ino;
  const { uid, gid } = tree.person?.user ?? ctx.caller;
  const work = { tree: unchecked(tree), ctx: { ...ctx, caller: { ...ctx.caller, uid, gid } } };
  const time = msOfInstant(tree.meta.now()).toString(16).padStart(12, '0');
  const id = time + toHex(context.random.bytes(UPLOAD_RANDOM_BYTES));
  const attr = await makeDirectory(work.ctx, work.tree, { parent, name: Buffer.from(id) }, 0o700);
  await writeXattrs(work, attr, { ...xattrs, [TARGET]: `${call.bucketName}/${call.key}` });
  return id;
}

/** The upload that the request names. Throws NoSuchUpload, also if it is for another key. */
export async function findUpload(call: S3Call): Promise<Upload> {
  const { tree, ctx, context, http } = call;
  const id = http.query['uploadId'] ?? '';
  const all = isUploadId(id) ? await uploadsDirectory(tree, context.root, ctx.signal) : undefined;
  if (all === undefined) throw noUpload();
  const { entry, attr } = await resolveBelow(unchecked(tree).meta, all, [Buffer.from(id)], ctx.signal);
  if (entry === undefined || attr === undefined || !isDirectory(attr) || !isOwn(tree, attr)) throw noUpload();
  // Clients differ in which characters they encode, and several clients may share an upload.
  const key = keyIn(call, await readXattr(tree.meta, attr, TARGET, ctx.signal).catch(unless('ESTALE')));
  if (key === undefined || !key.equals(percentDecoded(call.key))) throw noUpload();
  return { id, key, entry, attr };
}

/** Undefined if the target is not in the bucket of the request. */
const keyIn = ({ bucketName }: S3Call, target: string | undefined): Buffer | undefined =>
  target?.startsWith(`${bucketName}/`) === true
    ? percentDecoded(target.slice(bucketName.length + 1))
    : undefined;

/** The uploads of all clients to the bucket of the request, in the order of their IDs. */
export async function bucketUploads(call: S3Call): Promise<Upload[]> {
  const { ctx, context } = call;
  const tree = unchecked(call.tree);
  const parent = (await uploadsDirectory(tree, context.root, ctx.signal))?.ino as Ino | undefined;
  if (parent === undefined) return [];
  const uploads: Upload[] = [];
  for await (const page of listAll(tree.meta, parent, { limit: S3_KEYS_PER_PAGE_MAX, signal: ctx.signal })) {
    const inos = page.map(({ attr }) => attr.ino as Ino);
    const targets = await tree.meta.getxattrs(inos, Buffer.from(TARGET), ctx.signal);
    for (const [i, { name, attr }] of page.entries()) {
      const key = keyIn(call, textOf(targets[i] ?? EMPTY_BYTES));
      if (key !== undefined) uploads.push({ id: textOf(name), key, entry: { parent, name }, attr });
    }
  }
  return uploads;
}

export const checksumOfUpload = async (
  { tree, ctx }: S3Call,
  { attr }: Upload,
): Promise<UploadChecksum | undefined> =>
  checksumIn(await readXattr(tree.meta, attr, UPLOAD_CHECKSUM, ctx.signal).catch(unless('ESTALE')));

/** Names sort like numbers. */
export const partName = (number: number): Uint8Array => Buffer.from(String(number).padStart(5, '0'));

/** Up to `countMax` parts behind the part `after`, in the order of their numbers. */
export async function listParts(
  call: S3Call,
  upload: Upload,
  { after, countMax }: { readonly after: number; readonly countMax: number },
): Promise<UploadPart[]> {
  const files = (await listPartFiles(call, upload.attr.ino as Ino))
    .map(({ name, attr }) => ({ number: Number(textOf(name)), attr }))
    .filter(({ number }) => number > after)
    .slice(0, countMax);
  const parts: UploadPart[] = [];
  for (let first = 0; first < files.length; first += S3_KEYS_PER_PAGE_MAX) {
    const some = files.slice(first, first + S3_KEYS_PER_PAGE_MAX);
    const attrs = some.map(({ attr }) => attr);
    const contents = await storedContents(call.tree.meta, attrs, call.ctx.signal);
    parts.push(...some.map((file, i) => ({ ...file, content: contents[i] ?? {} })));
  }
  return parts;
}

/** The ETag of an object that was made of parts: the MD5 of their MD5s, and their number. */
export function multipartEtag(parts: readonly string[]): string {
  const hash = createHash('md5');
  for (const md5 of parts) hash.update(Buffer.from(md5, 'hex'));
  return `${hash.digest('hex')}-${parts.length}`;
}

/** Removes uploads that have had no new part for a week. Returns their number. */
export async function removeAbandoned(ctx: OpContext, tree: Tree, root: string): Promise<number> {
  const all = await uploadsDirectory(tree, root, ctx.signal);
  return all === undefined ? 0 : await removeIdleUploads({ tree, ctx }, all.ino as Ino);
}
