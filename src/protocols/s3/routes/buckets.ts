import { asFsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { textOf } from '../../../client/files/file-info.ts';
import { LIST_ENTRIES } from '../../../client/files/limits.ts';
import { makeDirectory } from '../../../client/files/make-directory.ts';
import { listAll } from '../../../client/vfs/listing.ts';
import type { HttpReply } from '../../../ports/http.ts';
import { removeUpload } from '../../http/parts.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { S3_BUCKETS_PER_PAGE_MAX } from '../limits.ts';
import { bucketsRoot, findBucket, isBucketName, OWNER } from '../objects/bucket.ts';
import { emptiedPrefixes } from '../objects/directories.ts';
import { bucketUploads } from '../objects/uploads.ts';
import { queryNumber } from '../request/query-number.ts';
import { isoTime, xml } from '../xml.ts';

const REGION = 'us-east-1';

/** Labels of DNS, and no address: AWS refuses all others. */
const isNewBucketName = (name: string): boolean =>
  /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(name) &&
  !/\.\.|\.-|-\./.test(name) &&
  !/^\d+\.\d+\.\d+\.\d+$/.test(name);

/**
 * ListBuckets: the buckets that the key may read, in pages if asked. The token of the next page is
 * the last name of this one.
 */
export async function listBuckets(call: S3Call): Promise<HttpReply> {
  const { tree, http, access, context } = call;
  const { prefix = '', 'continuation-token': after = '', 'bucket-region': region = REGION } = http.query;
  const root = await bucketsRoot(tree, context.root, http.signal);
  const buckets: { readonly Name: string; readonly CreationDate: string }[] = [];
  const listing = listAll(tree.meta, root.ino as Ino, { limit: LIST_ENTRIES, signal: http.signal });
  for await (const part of listing) {
    for (const { name, attr } of part) {
      const text = textOf(name);
      if (!isDirectory(attr) || !isBucketName(text) || !access.mayRead(text)) continue;
      if (!text.startsWith(prefix) || text <= after || region !== REGION) continue;
      buckets.push({ Name: text, CreationDate: isoTime(attr.btimeSec) });
    }
  }
  buckets.sort((a, b) => (a.Name < b.Name ? -1 : 1));
  const paged = http.query['max-buckets'] !== undefined;
  const page = paged ? buckets.slice(0, queryNumber(http, 'max-buckets', S3_BUCKETS_PER_PAGE_MAX)) : buckets;
  return xml(200, 'ListAllMyBucketsResult', {
    Owner: OWNER,
    Buckets: { Bucket: page },
    ...(page.length < buckets.length && { ContinuationToken: page.at(-1)?.Name }),
    ...(prefix !== '' && { Prefix: prefix }),
  });
}

/** HeadBucket. */
export async function headBucket(call: S3Call): Promise<HttpReply> {
  await call.bucket();
  return { status: 200, headers: { 'x-amz-bucket-region': REGION } };
}

/** GetBucketLocation. An empty element stands for us-east-1. */
export async function bucketLocation(call: S3Call): Promise<HttpReply> {
  await call.bucket();
  return xml(200, 'LocationConstraint', {});
}

/** GetBucketVersioning. An empty element says that there are no versions. */
export async function bucketVersioning(call: S3Call): Promise<HttpReply> {
  await call.bucket();
  return xml(200, 'VersioningConfiguration', {});
}

/** CreateBucket. */
export async function createBucket(call: S3Call): Promise<HttpReply> {
  const { tree, ctx, context, bucketName } = call;
  const { entry, attr } = await findBucket(tree, context.root, bucketName, ctx.signal);
  const exists = new S3Error('BucketAlreadyOwnedByYou', `the bucket ${bucketName} exists already`);
  if (attr !== undefined || entry === undefined) throw exists;
  if (!isNewBucketName(bucketName)) {
    throw new S3Error(
      'InvalidBucketName',
      'a new bucket needs a name as in DNS: 3 to 63 lower-case letters, digits, dots and hyphens',
    );
  }
  await makeDirectory(ctx, tree, entry).catch((thrown: unknown) => {
    throw asFsError(thrown).code === 'EEXIST' ? exists : thrown;
  });
  return { status: 200, headers: { location: `/${bucketName}` } };
}

/** DeleteBucket. Its unfinished uploads go with it. Throws BucketNotEmpty. */
export async function deleteBucket(call: S3Call): Promise<HttpReply> {
  const { tree, ctx, context, bucketName } = call;
  for (const { parent, name } of (await emptiedPrefixes(call, (await call.bucket()).ino as Ino)) ?? []) {
    await tree.files.rmdir(ctx, parent, name);
  }
  const { entry } = await findBucket(tree, context.root, bucketName, ctx.signal);
  if (entry !== undefined) await tree.files.rmdir(ctx, entry.parent, entry.name);
  for (const upload of await bucketUploads(call)) {
    await removeUpload(call, upload.entry, upload.attr.ino as Ino);
  }
  return { status: 204 };
}
