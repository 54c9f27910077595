import { createHash } from 'node:crypto';
import { asFsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { requireAccess } from '../../../client/files/person/tree-rights.ts';
import { type NewContent, replaceFile } from '../../../client/files/replace-file.ts';
import { sourceModeOf } from '../../../client/files/traits.ts';
import { W_OK, X_OK } from '../../../core/access/permission.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply } from '../../../ports/http.ts';
import { copyRange, removeUpload } from '../../http/parts.ts';
import { uploadOf } from '../../http/places.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { S3_PARTS_MAX } from '../limits.ts';
import { describeFile } from '../objects/content.ts';
import { describedBy } from '../objects/description.ts';
import { existingPath, isRemoved, repeatingRemoved } from '../objects/directories.ts';
import { checkPartsFit } from '../objects/part-quota.ts';
import { changedMeanwhile, readChecksum } from '../objects/read-checksum.ts';
import { repeatingReplaced } from '../objects/removed.ts';
import { askedChecksum, checksumXattr } from '../objects/upload-checksum.ts';
import {
  checksumOfUpload,
  createUpload,
  findUpload,
  noUpload,
  PART_MODE,
  partName,
  type Upload,
} from '../objects/uploads.ts';
import { checksumElements, checksumHeaders } from '../request/checksums.ts';
import { ObjectBody } from '../request/object-body.ts';
import { queryNumber } from '../request/query-number.ts';
import { isoTime, xml } from '../xml.ts';
import { copySource } from './copy-object.ts';

/** CreateMultipartUpload. */
export async function createMultipart(call: S3Call): Promise<HttpReply> {
  const { headers } = call.http;
  if (call.path().directory) {
    throw new S3Error('InvalidArgument', 'the key of this object must not end with a slash');
  }
  await checkWritable(call);
  const checksum = askedChecksum(headers);
  const id = await createUpload(call, { ...describedBy(headers), ...checksumXattr(checksum) });
  return xml(
    200,
    'InitiateMultipartUploadResult',
    { Bucket: call.bucketName, Key: call.keyText, UploadId: id },
    checksum && {
      'x-amz-checksum-algorithm': checksum.algorithm.toUpperCase(),
      'x-amz-checksum-type': checksum.type,
    },
  );
}

/** Refuses before the parts are sent. The completion checks again. Throws NoSuchBucket, EACCES. */
async function checkWritable(call: S3Call): Promise<void> {
  const bucket = await call.bucket();
  if (call.tree.person === undefined) return;
  const nearest = await nearestOf(call, bucket, call.path().names);
  await requireAccess(call.tree, nearest.ino, isDirectory(nearest) ? W_OK | X_OK : W_OK, call.ctx.signal);
}

/** UploadPart, and UploadPartCopy if the request names a source. */
export async function uploadPart(call: S3Call): Promise<HttpReply> {
  const { http, context } = call;
  const number = queryNumber(http, 'partNumber', S3_PARTS_MAX);
  const upload = await findUpload(call);
  if (http.headers['x-amz-copy-source'] !== undefined) {
    return await repeatingReplaced(() => copyPart(call, upload, number));
  }
  const body = new ObjectBody(http, call.signer, (await checksumOfUpload(call, upload))?.algorithm);
  using _slot = await context.gateway.place(uploadOf(http), http.signal);
  await storePart(call, upload, number, {
    content: body,
    describe: () => describeFile({}, body.found),
  });
  const { etag, checksums } = body.found;
  return { status: 200, headers: { etag: `"${etag}"`, ...checksumHeaders(checksums) } };
}

async function storePart(
  call: S3Call,
  upload: Upload,
  number: number,
  content: Pick<NewContent, 'content' | 'prepare' | 'describe'>,
): Promise<void> {
  const { tree, ctx } = call;
  const entry = { parent: upload.attr.ino as Ino, name: partName(number) };
  try {
    const old = await tree.meta.lookup(entry.parent, entry.name, ctx.signal);
    let growth = 0;
    const describe: NewContent['describe'] = async (size) => {
      growth = size - (old?.size ?? 0);
      if (growth > 0) await checkPartsFit(call, growth);
      return (await content.describe?.(size)) ?? {};
    };
    await replaceFile(tree, entry, old, { ...content, ...ctx, describe, mode: PART_MODE });
    if (growth <= 0) return;
    // Parts that arrive together have not seen each other.
    await checkPartsFit(call, 0).catch(async (thrown: unknown) => {
      if (asFsError(thrown).code === 'EDQUOT') {
        await tree.files.unlink({ caller: ctx.caller }, entry.parent, entry.name);
      }
      throw thrown;
    });
  } catch (thrown) {
    // Throws NoSuchUpload if the upload was aborted meanwhile.
    if (isRemoved(thrown)) await findUpload(call);
    throw thrown;
  }
}

/** The bytes [start, end) that `x-amz-copy-source-range` names. */
function sourceRange(header: string | undefined, size: number): { start: number; end: number } {
  if (header === undefined) return { start: 0, end: size };
  const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(header) ?? [];
  if (last === undefined) {
    throw new S3Error('InvalidArgument', 'write the range of the source as bytes=FIRST-LAST');
  }
  const [start, end] = [Number(first), Number(last) + 1];
  if (start < end && end <= size) return { start, end };
  throw new S3Error('InvalidRange', `the source object has ${size} bytes`);
}

/** The last inode of a path that exists. */
const nearestOf = async (call: S3Call, bucket: Attr, names: readonly Uint8Array[]): Promise<Attr> =>
  (await repeatingRemoved(() => existingPath(call, bucket, names))).at(-1)?.attr ?? bucket;

async function copyPart(call: S3Call, upload: Upload, number: number): Promise<HttpReply> {
  const { attr: source } = await copySource(call);
  if (isDirectory(source)) throw new S3Error('InvalidRequest', 'a directory has no content for a part');
  const range = sourceRange(call.http.headers['x-amz-copy-source-range'], source.size);
  // The bytes are read only for a checksum, so their MD5 is unknown. The upload's ETag uses this.
  const etag = createHash('md5')
    .update(`${source.ino} ${source.dataVersion} ${range.start} ${range.end}`)
    .digest('hex');
  const algorithm = (await checksumOfUpload(call, upload))?.algorithm;
  const checksums =
    algorithm === undefined
      ? {}
      : { [algorithm]: (await readChecksum(call, source, algorithm, range)) ?? changedMeanwhile() };
  // The object will get the default list of this directory.
  const directory = await nearestOf(call, await call.bucket(), call.path().names.slice(0, -1));
  const mode = ((await sourceModeOf(call, source)(directory.ino as Ino)) | 0o600) & PART_MODE;
  await storePart(call, upload, number, {
    content: [],
    prepare: async (file) => {
      await copyRange(call, source, range, { file, offset: 0 });
      if (mode !== PART_MODE) await file.setAttributes({ mode });
    },
    describe: () => describeFile({}, { etag, checksums }),
  });
  return xml(200, 'CopyPartResult', {
    ETag: `"${etag}"`,
    LastModified: isoTime(source.mtimeSec),
    ...checksumElements(checksums),
  });
}

/** AbortMultipartUpload. */
export async function abortMultipart(call: S3Call): Promise<HttpReply> {
  const { entry, attr } = await findUpload(call);
  await removeUpload(call, entry, attr.ino as Ino).catch((thrown: unknown) => {
    throw isRemoved(thrown) ? noUpload() : thrown;
  });
  return { status: 204 };
}
