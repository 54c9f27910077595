import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply } from '../../../ports/http.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { SLASH } from '../listing/directory-keys.ts';
import { type KeyPage, keyAfter, listKeys } from '../listing/list-keys.ts';
import { type AskedListing, askedListing } from '../listing/listing-request.ts';
import { OWNER } from '../objects/bucket.ts';
import { etagFrom, type StoredContent, storedContents } from '../objects/content.ts';
import { checksumType } from '../request/checksums.ts';
import { isoTime, xml } from '../xml.ts';

/** ListObjectsV2. A continuation token is the position of the next page in the order of keys. */
export async function listObjectsV2(call: S3Call): Promise<HttpReply> {
  const asked = askedListing(call.http, 'max-keys');
  const token = call.http.query['continuation-token'];
  const startAfter = asked.values.get('start-after');
  const first = startAfter === undefined ? EMPTY_BYTES : keyAfter(startAfter);
  // An empty token means the start, as in AWS.
  const from = token === undefined || token === '' ? first : positionOf(token);
  const page = await pageOf(call, asked, from);
  return xml(200, 'ListBucketResult', {
    ...(await resultOf(call, asked, page, call.http.query['fetch-owner'] === 'true')),
    KeyCount: page.items.length,
    ContinuationToken: token,
    StartAfter: startAfter && asked.write(startAfter),
    NextContinuationToken: page.next && Buffer.from(page.next).toString('base64url'),
  });
}

function positionOf(token: string): Uint8Array {
  const position = Buffer.from(token, 'base64url');
  if (position.toString('base64url') === token) return position;
  throw new S3Error('InvalidArgument', 'the continuation token is not one of this gateway');
}

/** The page after the key in `parameter`. `next` is its last key, if more follow. */
async function pageAfter(
  call: S3Call,
  parameter: string,
): Promise<{ result: ListResult; marker: string; next: string | undefined }> {
  const asked = askedListing(call.http, 'max-keys');
  const marker = asked.values.get(parameter) ?? EMPTY_BYTES;
  const page = await pageOf(call, asked, marker.length === 0 ? EMPTY_BYTES : keyAfter(marker));
  const last = page.next && page.items.at(-1);
  const result = await resultOf(call, asked, page);
  return { result, marker: asked.write(marker), next: last && asked.write(last.key) };
}

/** ListObjects, the first version. */
export async function listObjects(call: S3Call): Promise<HttpReply> {
  const { result, marker, next } = await pageAfter(call, 'marker');
  return xml(200, 'ListBucketResult', { ...result, Marker: marker, NextMarker: next });
}

/** ListObjectVersions. Each object has one version, which is called null as in AWS. */
export async function listVersions(call: S3Call): Promise<HttpReply> {
  const { result, marker, next } = await pageAfter(call, 'key-marker');
  return xml(200, 'ListVersionsResult', {
    ...result,
    Contents: undefined,
    Version: result.Contents.map((content) => ({ ...content, VersionId: 'null', IsLatest: true })),
    KeyMarker: marker,
    ...(next !== undefined && { NextKeyMarker: next, NextVersionIdMarker: 'null' }),
  });
}

type ListResult = { readonly Contents: readonly object[]; readonly [element: string]: unknown };

const pageOf = async (call: S3Call, asked: AskedListing, from: Uint8Array): Promise<KeyPage> =>
  await listKeys(call.tree.meta, await call.bucket(), { ...asked, from }, call.http.signal);

async function resultOf(
  call: S3Call,
  asked: AskedListing,
  { items, next }: KeyPage,
  withOwner = true,
): Promise<ListResult> {
  const { query } = call.http;
  const objects = items.flatMap(({ key, attr }) => (attr === undefined ? [] : [{ key, attr }]));
  const attrs = objects.map(({ attr }) => attr);
  const stored = await storedContents(call.tree.meta, attrs, call.http.signal);
  const contents = objects.map(({ key, attr }, i) => contentOf(asked, key, attr, stored[i] ?? {}));
  return {
    Name: call.bucketName,
    Prefix: asked.write(asked.prefix),
    MaxKeys: asked.itemsMax,
    ...(asked.delimiter.length === 0 ? {} : { Delimiter: asked.write(asked.delimiter) }),
    ...(query['encoding-type'] === undefined ? {} : { EncodingType: 'url' }),
    IsTruncated: next !== undefined,
    Contents: withOwner ? contents.map((content) => ({ ...content, Owner: OWNER })) : contents,
    CommonPrefixes: items.flatMap(({ key, attr }) =>
      attr === undefined ? [{ Prefix: asked.write(key) }] : [],
    ),
  };
}

function contentOf({ write }: AskedListing, key: Uint8Array, attr: Attr, stored: StoredContent): object {
  const { checksums = {} } = stored;
  return {
    Key: write(key),
    LastModified: isoTime(attr.mtimeSec),
    ETag: etagFrom(attr, stored),
    ChecksumAlgorithm: Object.keys(checksums).map((name) => name.toUpperCase()),
    ChecksumType: checksumType(checksums),
    Size: key.at(-1) === SLASH ? 0 : attr.size,
    StorageClass: 'STANDARD',
  };
}
