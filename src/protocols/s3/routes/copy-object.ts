import { isDirectory } from '../../../base/posix.ts';
import { sourceModeOf } from '../../../client/files/traits.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply } from '../../../ports/http.ts';
import { isNotModified, isUnchangedSince, stateOf } from '../../http/conditions.ts';
import { copyRange } from '../../http/parts.ts';
import { encodeName, parsePath } from '../../http/path.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { describeFile, etagFrom, type StoredContent, storedContent } from '../objects/content.ts';
import { describedBy, readDescribed } from '../objects/description.ts';
import { isLayout } from '../objects/part-layout.ts';
import { changedMeanwhile, readChecksum } from '../objects/read-checksum.ts';
import { repeatingReplaced } from '../objects/removed.ts';
import { storeDirectory, storeObject } from '../objects/store-object.ts';
import { TAGS } from '../objects/tags.ts';
import { readXattrs, type TextXattrs } from '../objects/text-xattrs.ts';
import { algorithmNamed, checksumElements, checksumType } from '../request/checksums.ts';
import { quotedConditions } from '../request/conditions.ts';
import { isoTime, xml } from '../xml.ts';
import { contentOfDirectory } from './put-object.ts';

const SOURCE = 'x-amz-copy-source';
const SOURCE_CONDITIONS = ['if-match', 'if-none-match', 'if-modified-since', 'if-unmodified-since'];

/**
 * The object that `x-amz-copy-source` names. Throws AccessDenied, NoSuchKey, PreconditionFailed.
 */
export async function copySource(call: S3Call): Promise<{ readonly attr: Attr; readonly place: string }> {
  const { http, access, tree } = call;
  // An old form of the header encodes the slashes, too.
  const [named = '', version] = (http.headers[SOURCE] ?? '').replaceAll(/%2f/gi, '/').split('?versionId=');
  const [, name = '', key = ''] = /^\/?([^/]+)\/(.+)$/s.exec(named) ?? [];
  if (key === '') throw new S3Error('InvalidArgument', `write ${SOURCE} as BUCKET/KEY`);
  if (version !== undefined && version !== 'null') {
    throw new S3Error('NotImplemented', 'objects have no versions');
  }
  if (!access.mayRead(name)) throw new S3Error('AccessDenied', `the key may not read the bucket ${name}`);
  const path = parsePath(key.replaceAll(/[^\x21-\x7e]+/g, (raw) => encodeName(Buffer.from(raw, 'latin1'))));
  const found = await call.object(await call.bucket(name), path);
  if (found === undefined) throw new S3Error('NoSuchKey', 'there is no such source object');
  const { attr } = found;
  const conditions = quotedConditions(
    Object.fromEntries(SOURCE_CONDITIONS.map((header) => [header, http.headers[`${SOURCE}-${header}`]])),
  );
  const etag = etagFrom(attr, await storedContent(tree.meta, attr, http.signal));
  if (isNotModified(conditions, stateOf(attr, etag), isUnchangedSince)) {
    throw new S3Error('PreconditionFailed', 'the source object does not meet the conditions');
  }
  return { attr, place: `${name}/${path.names.join('/')}` };
}

/** CopyObject. The copy shares the stored blocks, so its size does not matter. */
export const copyObject = (call: S3Call): Promise<HttpReply> => repeatingReplaced(() => copyOnce(call));

async function copyOnce(call: S3Call): Promise<HttpReply> {
  const path = call.path();
  const { attr: source, place } = await copySource(call);
  const replace = isReplaced(call, 'x-amz-metadata-directive');
  const demands = replace || call.http.headers['x-amz-checksum-algorithm'] !== undefined;
  if (!demands && place === `${call.bucketName}/${path.names.join('/')}`) {
    throw new S3Error('InvalidRequest', 'a copy onto itself needs x-amz-metadata-directive: REPLACE');
  }
  const described = await describeCopy(call, source, replace);
  const size = isDirectory(source) ? 0 : source.size;
  if (path.directory) {
    if (size > 0) throw contentOfDirectory();
    return copied(await storeDirectory(call, path, described), {});
  }
  const { content, layout } = await contentOfCopy(call, source);
  // Copied metadata is as old as that of the source. New metadata describes the present content.
  const stored = replace ? { ...content, changed: false } : content;
  const { attr } = await storeObject(call, path, {
    content: [],
    sourceMode: isDirectory(source) ? undefined : sourceModeOf(call, source),
    prepare: async (file) => {
      if (size > 0) await copyRange(call, source, { start: 0, end: size }, { file, offset: 0 });
    },
    describe: () => describeFile({ ...described, ...layout }, stored),
  });
  return copied(attr, stored);
}

/** Throws InvalidArgument. */
function isReplaced({ http }: S3Call, directive: string): boolean {
  const value = http.headers[directive]?.toUpperCase() ?? 'COPY';
  if (value === 'COPY' || value === 'REPLACE') return value === 'REPLACE';
  throw new S3Error('InvalidArgument', `${directive} must be COPY or REPLACE`);
}

/** Tags and the other metadata each come from the source or from the request. */
async function describeCopy(call: S3Call, source: Attr, replace: boolean): Promise<TextXattrs> {
  const { tree, http } = call;
  const old = await readDescribed(tree.meta, source, http.signal);
  const asked = describedBy(http.headers);
  const { [TAGS]: tags } = isReplaced(call, 'x-amz-tagging-directive') ? asked : old;
  const others = Object.entries(replace ? asked : old).filter(([name]) => name !== TAGS);
  return Object.fromEntries(tags === undefined ? others : [...others, [TAGS, tags]]);
}

/** The copy has the ETag, checksum and parts of its source. For another checksum it is read. */
async function contentOfCopy(
  call: S3Call,
  source: Attr,
): Promise<{ readonly content: StoredContent; readonly layout: TextXattrs }> {
  const { tree, http } = call;
  const { etag, checksums = {}, changed } = await storedContent(tree.meta, source, http.signal);
  const named = http.headers['x-amz-checksum-algorithm'];
  const algorithm = named === undefined || isDirectory(source) ? undefined : algorithmNamed(named);
  if (algorithm === undefined || (algorithm in checksums && checksumType(checksums) === 'FULL_OBJECT')) {
    const layout = etag === undefined ? {} : await readXattrs(tree.meta, source, isLayout, http.signal);
    return { content: { etag, checksums, changed }, layout };
  }
  const value = (await readChecksum(call, source, algorithm)) ?? changedMeanwhile();
  return { content: { etag, checksums: { [algorithm]: value }, changed }, layout: {} };
}

function copied(attr: Attr, stored: StoredContent): HttpReply {
  const { checksums = {} } = stored;
  return xml(200, 'CopyObjectResult', {
    LastModified: isoTime(attr.mtimeSec),
    ETag: etagFrom(attr, stored),
    ...checksumElements(checksums, checksumType(checksums)),
  });
}
