import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { versionOf } from '../../../client/files/file-info.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import { isUnchangedSince, stateOf } from '../../http/conditions.ts';
import { type ContentReply, contentReply } from '../../http/content-reply.ts';
import { SANDBOX_HEADERS } from '../../http/replies.ts';
import { typeOf } from '../../http/routes/read.ts';
import { sendFile } from '../../http/send-file.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { S3_PARTS_MAX } from '../limits.ts';
import { afterChange, lacksS3cmdMd5, wantsMd5, withS3cmdMd5 } from '../objects/changed-content.ts';
import { etagFrom, type StoredContent, storedContent } from '../objects/content.ts';
import { describedHeaders, isHeader, readDescribed, STORED_HEADERS } from '../objects/description.ts';
import { type ObjectPart, readParts } from '../objects/part-layout.ts';
import { repeatingReplaced } from '../objects/removed.ts';
import type { TextXattrs } from '../objects/text-xattrs.ts';
import { checksumHeaders, checksumType } from '../request/checksums.ts';
import { quotedConditions } from '../request/conditions.ts';
import { queryBytes } from '../request/query-bytes.ts';
import { queryNumber } from '../request/query-number.ts';

/** GetObject and HeadObject. */
export const getObject = (call: S3Call): Promise<HttpReply> => repeatingReplaced(() => getOnce(call));

async function getOnce(call: S3Call): Promise<HttpReply> {
  const { http, context } = call;
  const attr = await call.existingObject();
  if (http.method === 'HEAD' || isDirectory(attr)) return (await answer(call, attr)).reply;
  return await sendFile(context.gateway, attr.ino as Ino, http.signal, (opened) => answer(call, opened));
}

async function answer(call: S3Call, attr: Attr): Promise<ContentReply> {
  const { http, tree } = call;
  const [stored, described] = await Promise.all([
    storedContent(tree.meta, attr, http.signal),
    readDescribed(tree.meta, attr, http.signal),
  ]);
  const directory = isDirectory(attr);
  // The size of a directory is the number of its entries.
  const size = directory ? 0 : attr.size;
  const part = await askedPart(call, attr, stored, size);
  const headers = { ...quotedConditions(http.headers), ...(part && rangeHeaders(part)) };
  const { checksums = {} } = stored;
  const wantsChecksums =
    http.headers['x-amz-checksum-mode']?.toUpperCase() === 'ENABLED' && http.headers['range'] === undefined;
  const { 'content-disposition': disposition, ...others }: Readonly<Record<string, string>> = {
    'content-type': directory ? 'application/x-directory' : typeOf(call.path().names.at(-1) ?? EMPTY_BYTES),
    ...describedHeaders(directory ? described : await upToDate(call, attr, stored, described)),
    ...(wantsChecksums && checksumHeaders(part?.checksums ?? checksums, checksumType(checksums))),
    ...(part?.total !== undefined && { 'x-amz-mp-parts-count': String(part.total) }),
    ...overrides(http),
  };
  // Node changes the bytes beyond ASCII of a Content-Disposition that follows Content-Length.
  const first = disposition === undefined ? {} : { 'content-disposition': disposition };
  return contentReply(
    headers,
    { ...stateOf(attr, etagFrom(attr, stored)), size: part?.size === 0 ? 0 : size },
    { ...first, ...SANDBOX_HEADERS, 'x-ringfs-version': versionOf(attr) },
    others,
    call.context.gateway.datesOf(http),
    isUnchangedSince,
  );
}

/** Tools compare by HeadObject. Only that reads the file for its MD5. */
async function upToDate(
  call: S3Call,
  attr: Attr,
  stored: StoredContent,
  described: TextXattrs,
): Promise<TextXattrs> {
  const { md5s } = call.context;
  let current = described;
  if (stored.changed === true) {
    const compared = call.http.method === 'HEAD';
    const md5 = compared && wantsMd5(described) ? await md5s.compute(call, attr) : md5s.known(attr);
    current = afterChange(described, attr, { md5, compared });
  }
  if (stored.etag !== undefined || !lacksS3cmdMd5(call.http, current)) return current;
  return withS3cmdMd5(current, attr, await md5s.compute(call, attr));
}

/** The part that `partNumber` names. An object without a layout is its own only part. */
async function askedPart(
  call: S3Call,
  attr: Attr,
  stored: StoredContent,
  size: number,
): Promise<(ObjectPart & { readonly total: number | undefined }) | undefined> {
  const { http } = call;
  if (http.query['partNumber'] === undefined) return undefined;
  if (http.headers['range'] !== undefined) {
    throw new S3Error('InvalidRequest', 'a request cannot have both Range and partNumber');
  }
  const number = queryNumber(http, 'partNumber', S3_PARTS_MAX);
  const found = await readParts(call, attr, stored, { after: number - 1, countMax: 1 });
  const whole = number === 1 ? { number, start: 0, size, checksums: stored.checksums ?? {} } : undefined;
  const part = found === undefined ? whole : found.parts[0];
  if (part !== undefined) return { ...part, total: found?.total };
  throw new S3Error('InvalidPart', `the last part of the object has the number ${found?.total ?? 1}`);
}

/** No range can express an empty part. */
const rangeHeaders = ({ start, size }: ObjectPart): HttpRequest['headers'] => ({
  range: size === 0 ? undefined : `bytes=${start}-${start + size - 1}`,
  'if-range': undefined,
});

/** `response-content-type` and others: headers that a presigned link asks for. */
function overrides({ search }: HttpRequest): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [key, bytes] of queryBytes(search)) {
    const [, name = ''] = /^response-(.*)$/.exec(key.toString()) ?? [];
    const value = bytes.toString('latin1');
    if (Object.hasOwn(STORED_HEADERS, name) && isHeader(name, value)) headers[name] ??= value;
  }
  return headers;
}
