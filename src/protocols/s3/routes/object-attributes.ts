import { isDirectory } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply } from '../../../ports/http.ts';
import { isNotModified, isUnchangedSince, lastModified, stateOf } from '../../http/conditions.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { etagFrom, type StoredContent, storedContent } from '../objects/content.ts';
import { readParts } from '../objects/part-layout.ts';
import { repeatingReplaced } from '../objects/removed.ts';
import { checksumElements, checksumType } from '../request/checksums.ts';
import { quotedConditions } from '../request/conditions.ts';
import { pageSize, wholeNumber } from '../request/query-number.ts';
import { xml } from '../xml.ts';

const ATTRIBUTES: readonly string[] = ['ETag', 'Checksum', 'ObjectParts', 'StorageClass', 'ObjectSize'];

/** GetObjectAttributes. */
export const objectAttributes = (call: S3Call): Promise<HttpReply> =>
  repeatingReplaced(() => attributesOnce(call));

async function attributesOnce(call: S3Call): Promise<HttpReply> {
  const { headers, signal } = call.http;
  const asked = (headers['x-amz-object-attributes'] ?? '').split(',').map((name) => name.trim());
  if (!asked.every((name) => ATTRIBUTES.includes(name))) {
    throw new S3Error(
      'InvalidArgument',
      `x-amz-object-attributes must list some of ${ATTRIBUTES.join(', ')}`,
    );
  }
  const attr = await call.existingObject();
  const stored = await storedContent(call.tree.meta, attr, signal);
  const etag = etagFrom(attr, stored);
  const common = { 'last-modified': lastModified(attr) };
  if (isNotModified(quotedConditions(headers), stateOf(attr, etag), isUnchangedSince)) {
    return { status: 304, headers: common };
  }
  const { checksums = {} } = stored;
  const type = checksumType(checksums);
  const all = {
    ETag: etag.slice(1, -1),
    Checksum: type && checksumElements(checksums, type),
    ObjectParts: asked.includes('ObjectParts') ? await partsOf(call, attr, stored) : undefined,
    StorageClass: 'STANDARD',
    ObjectSize: isDirectory(attr) ? 0 : attr.size,
  };
  const content = Object.fromEntries(Object.entries(all).filter(([name]) => asked.includes(name)));
  return xml(200, 'GetObjectAttributesResponse', content, common);
}

async function partsOf(call: S3Call, attr: Attr, stored: StoredContent): Promise<object | undefined> {
  const { headers } = call.http;
  const after = wholeNumber(headers, 'x-amz-part-number-marker', 0);
  const countMax = pageSize(headers, 'x-amz-max-parts');
  const found = await readParts(call, attr, stored, { after, countMax });
  if (found === undefined) return undefined;
  const last = found.parts.at(-1)?.number ?? after;
  return {
    PartsCount: found.total,
    PartNumberMarker: after,
    NextPartNumberMarker: last,
    MaxParts: countMax,
    IsTruncated: last < found.total,
    Part: found.parts.map(({ number, size, checksums }) => ({
      PartNumber: number,
      Size: size,
      ...checksumElements(checksums),
    })),
  };
}
