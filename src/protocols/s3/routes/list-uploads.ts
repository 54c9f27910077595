import { compareBytes, EMPTY_BYTES } from '../../../base/bytes.ts';
import type { HttpReply } from '../../../ports/http.ts';
import type { S3Call } from '../call.ts';
import { startsWith } from '../listing/directory-keys.ts';
import { commonPrefix } from '../listing/list-keys.ts';
import { askedListing } from '../listing/listing-request.ts';
import { OWNER } from '../objects/bucket.ts';
import { uploadChecksumElements } from '../objects/upload-checksum.ts';
import {
  bucketUploads,
  checksumOfUpload,
  findUpload,
  isOwn,
  listParts,
  type Upload,
} from '../objects/uploads.ts';
import { checksumElements } from '../request/checksums.ts';
import { pageSize, wholeNumber } from '../request/query-number.ts';
import { isoTime, xml } from '../xml.ts';

const OF_EVERY_UPLOAD = { Initiator: OWNER, Owner: OWNER, StorageClass: 'STANDARD' } as const;

/** ListParts. */
export async function listUploadParts(call: S3Call): Promise<HttpReply> {
  const { query } = call.http;
  const after = wholeNumber(query, 'part-number-marker', 0);
  const max = pageSize(query, 'max-parts');
  const upload = await findUpload(call);
  const left = await listParts(call, upload, { after, countMax: max + 1 });
  const parts = left.slice(0, max);
  return xml(200, 'ListPartsResult', {
    Bucket: call.bucketName,
    Key: call.keyText,
    UploadId: upload.id,
    ...OF_EVERY_UPLOAD,
    ...uploadChecksumElements(await checksumOfUpload(call, upload)),
    PartNumberMarker: after,
    NextPartNumberMarker: parts.at(-1)?.number ?? after,
    MaxParts: max,
    IsTruncated: left.length > parts.length,
    Part: parts.map(({ number, attr, content }) => ({
      PartNumber: number,
      LastModified: isoTime(attr.mtimeSec),
      ETag: `"${content.etag ?? ''}"`,
      Size: attr.size,
      ...checksumElements(content.checksums ?? {}),
    })),
  });
}

/** ListMultipartUploads: in the order of the keys, and for one key in that of the IDs. */
export async function listUploads(call: S3Call): Promise<HttpReply> {
  const { http } = call;
  const asked = askedListing(http, 'max-uploads');
  const { prefix, delimiter, itemsMax, write } = asked;
  const keyMarker = asked.values.get('key-marker') ?? EMPTY_BYTES;
  const idMarker = http.query['upload-id-marker'] ?? '';
  await call.bucket();
  const uploads = (await bucketUploads(call))
    .filter(({ key, attr }) => isOwn(call.tree, attr) && startsWith(key, prefix))
    .sort((a, b) => compareBytes(a.key, b.key));
  // An item without an upload is a common prefix.
  const items: { readonly key: Uint8Array; readonly upload: Upload | undefined }[] = [];
  for (const upload of uploads) {
    const common = commonPrefix(upload.key, asked);
    const order = compareBytes(common ?? upload.key, keyMarker);
    const isNextOfKey = common === undefined && idMarker !== '' && upload.id > idMarker;
    if (order < 0 || (order === 0 && !isNextOfKey)) continue;
    if (common === undefined) {
      items.push({ key: upload.key, upload });
    } else if (compareBytes(common, items.at(-1)?.key ?? EMPTY_BYTES) !== 0) {
      items.push({ key: common, upload: undefined });
    }
  }
  const page = items.slice(0, itemsMax);
  const last = page.at(-1);
  const describe = ({ key, id, attr }: Upload): object => ({
    Key: write(key),
    UploadId: id,
    ...OF_EVERY_UPLOAD,
    Initiated: isoTime(attr.btimeSec),
  });
  return xml(200, 'ListMultipartUploadsResult', {
    Bucket: call.bucketName,
    KeyMarker: write(keyMarker),
    UploadIdMarker: idMarker,
    NextKeyMarker: write(last?.key ?? EMPTY_BYTES),
    NextUploadIdMarker: last?.upload?.id ?? '',
    Prefix: write(prefix),
    ...(delimiter.length > 0 && { Delimiter: write(delimiter) }),
    ...(http.query['encoding-type'] !== undefined && { EncodingType: 'url' }),
    MaxUploads: itemsMax,
    IsTruncated: last !== undefined && page.length < items.length,
    Upload: page.flatMap(({ upload }) => (upload === undefined ? [] : describe(upload))),
    CommonPrefixes: page.flatMap(({ key, upload }) => (upload === undefined ? [{ Prefix: write(key) }] : [])),
  });
}
