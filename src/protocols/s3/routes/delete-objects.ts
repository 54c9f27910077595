import * as z from 'zod';
import { forEachLimited } from '../../../base/async.ts';
import { asFsError } from '../../../base/errno.ts';
import { isDirectory } from '../../../base/posix.ts';
import { WRITES_IN_FLIGHT_MAX } from '../../../client/files/limits.ts';
import { removeChecked, removeFile } from '../../../client/files/remove-file.ts';
import type { Entry } from '../../../client/files/resolve.ts';
import type { TreePath } from '../../../client/files/tree-path.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply } from '../../../ports/http.ts';
import { parsePath } from '../../http/path.ts';
import type { S3Call } from '../call.ts';
import { S3Error, s3FailureOf } from '../errors.ts';
import { S3_KEYS_PER_PAGE_MAX } from '../limits.ts';
import { isRemoved, removeImplicit, unmarkFolder } from '../objects/directories.ts';
import { changeCheck } from '../request/conditions.ts';
import { encodeKey } from '../request/query-bytes.ts';
import { readXml } from '../request/xml-body.ts';
import { xml } from '../xml.ts';

/** DeleteObject. An object that does not exist is no error. */
export async function deleteObject(call: S3Call): Promise<HttpReply> {
  await remove(call, await call.bucket(), call.path(), changeCheck(call));
  return { status: 204 };
}

async function remove(
  call: S3Call,
  bucket: Attr,
  path: TreePath,
  check: ReturnType<typeof changeCheck>,
): Promise<void> {
  const { tree, ctx } = call;
  const found = await call.object(bucket, path);
  if (found?.entry === undefined) {
    await check?.(undefined);
    return;
  }
  const { entry, attr } = found;
  try {
    if (isDirectory(attr)) {
      await check?.(attr);
      await removeFolder(call, entry, attr);
    } else {
      const removing = check ? removeChecked(ctx, tree, entry, attr, check) : removeFile(ctx, tree, entry);
      if ((await removing).size > 0) return;
    }
  } catch (thrown) {
    if (!isRemoved(thrown)) throw thrown;
  }
  // The last entry of a directory may have gone while the directory was still an object.
  const directories = path.directory ? path.names : path.names.slice(0, -1);
  await removeImplicit({ tree, ctx: { caller: ctx.caller } }, bucket, directories);
}

async function removeFolder(call: S3Call, { parent, name }: Entry, attr: Attr): Promise<void> {
  if ((await call.tree.meta.settings?.has(attr.ino, call.ctx.signal)) === true) {
    return await unmarkFolder(call, attr);
  }
  await call.tree.files.rmdir(call.ctx, parent, name).catch((thrown: unknown) => {
    if (asFsError(thrown).code !== 'ENOTEMPTY') throw thrown;
    return unmarkFolder(call, attr);
  });
}

const deleteSchema = z.object({
  Quiet: z.string().optional(),
  Object: z
    .array(
      z.object({
        Key: z.string(),
        VersionId: z.string().optional(),
        ETag: z.string().optional(),
        LastModifiedTime: z.string().optional(),
        Size: z.string().optional(),
      }),
    )
    .max(S3_KEYS_PER_PAGE_MAX),
});

type DeletedObject = z.infer<typeof deleteSchema>['Object'][number];

/** Throws NoSuchVersion, and NotImplemented for the conditions of directory buckets. */
function checkDeleted({ VersionId = 'null', LastModifiedTime, Size }: DeletedObject): void {
  if (VersionId !== 'null') throw new S3Error('NoSuchVersion', 'objects have only the version null');
  if (LastModifiedTime === undefined && Size === undefined) return;
  throw new S3Error('NotImplemented', 'only ETag can be a condition; see docs/reference/s3.md');
}

/** DeleteObjects: up to 1,000 keys. Each has its own outcome. */
export async function deleteObjects(call: S3Call): Promise<HttpReply> {
  using _slot = await call.placeForXml();
  const bucket = await call.bucket();
  const { Quiet, Object: objects } = await readXml(call.http, call.signer, 'Delete', deleteSchema);
  const errors: object[] = [];
  const deleted: object[] = [];
  const one = async (object: DeletedObject): Promise<void> => {
    const { Key, ETag } = object;
    try {
      checkDeleted(object);
      const path = parsePath(encodeKey(Buffer.from(Key)));
      await remove(call, bucket, path, changeCheck(call, { 'if-match': ETag }));
      deleted.push({ Key, VersionId: object.VersionId });
    } catch (thrown) {
      const { code, message } = s3FailureOf(thrown);
      errors.push({ Key, Code: code, Message: message });
    }
  };
  await forEachLimited(objects, WRITES_IN_FLIGHT_MAX, one);
  return xml(200, 'DeleteResult', { Deleted: Quiet?.trim() === 'true' ? [] : deleted, Error: errors });
}
