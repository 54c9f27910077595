import { XATTR_NAME_BYTES_MAX } from '../../../base/limits.ts';
import type { TreeMeta } from '../../../client/files/tree.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import { S3Error } from '../errors.ts';
import { S3_METADATA_BYTES_MAX } from '../limits.ts';
import { TAGS, tagsIn, tagsOfHeader } from './tags.ts';
import { readXattrs, type TextXattrs } from './text-xattrs.ts';

/**
 * The description of an object is what its client has said about it: headers, user metadata and
 * tags. Each is an extended attribute.
 */

export const METADATA = 'user.s3.meta.';
const METADATA_HEADER = 'x-amz-meta-';

/**
 * Headers that S3 stores with an object, and their extended attributes. Desktops and web servers
 * know `user.mime_type`, too.
 */
export const STORED_HEADERS: Readonly<Record<string, string>> = {
  'content-type': 'user.mime_type',
  'cache-control': 'user.s3.cache-control',
  'content-disposition': 'user.s3.content-disposition',
  'content-encoding': 'user.s3.content-encoding',
  'content-language': 'user.s3.content-language',
  expires: 'user.s3.expires',
};

/** What a request says about its object. Throws InvalidArgument and InvalidTag. */
export function describedBy(headers: HttpRequest['headers']): TextXattrs {
  const described: Record<string, string> = { ...tagsOfHeader(headers['x-amz-tagging']) };
  for (const [header, xattr] of Object.entries(STORED_HEADERS)) {
    const value = headers[header] ?? '';
    const stored = header === 'content-encoding' ? withoutChunks(value) : value;
    if (stored !== '') described[xattr] = stored;
  }
  let metadataBytes = 0;
  for (const [name, value] of Object.entries(headers)) {
    if (value === undefined || !name.startsWith(METADATA_HEADER)) continue;
    const key = name.slice(METADATA_HEADER.length);
    const keyBytesMax = XATTR_NAME_BYTES_MAX - METADATA.length;
    if (key.length > keyBytesMax) {
      throw new S3Error('InvalidArgument', `a name of user metadata has at most ${keyBytesMax} bytes`);
    }
    metadataBytes += key.length + value.length;
    described[METADATA + key] = value;
  }
  if (metadataBytes > S3_METADATA_BYTES_MAX) {
    throw new S3Error('InvalidArgument', `user metadata has at most ${S3_METADATA_BYTES_MAX} bytes`);
  }
  return described;
}

/** `aws-chunked` describes the request, and not the object. */
const withoutChunks = (encoding: string): string =>
  encoding
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== 'aws-chunked')
    .join(', ');

export const isDescription = (name: string): boolean =>
  name.startsWith(METADATA) || name === TAGS || Object.values(STORED_HEADERS).includes(name);

/** The description of a file, a directory or an upload. */
export const readDescribed = (meta: TreeMeta, attr: Attr, signal?: AbortSignal): Promise<TextXattrs> =>
  readXattrs(meta, attr, isDescription, signal);

/** Whether HTTP can carry this name and value. */
export const isHeader = (name: string, value: string): boolean =>
  /^[a-z0-9!#$%&'*+.^_`|~-]+$/i.test(name) && /^[\t\x20-\x7e\x80-\xff]*$/.test(value);

/** Leaves out values that no header can have. Mounts can write such values. */
export function describedHeaders(described: TextXattrs): Record<string, string> {
  const fixed = Object.entries(STORED_HEADERS).map(([header, xattr]) => [header, described[xattr]] as const);
  const free = Object.entries(described)
    .filter(([name]) => name.startsWith(METADATA))
    .map(([name, value]) => [METADATA_HEADER + name.slice(METADATA.length), value] as const);
  const tags = tagsIn(described[TAGS]).length;
  const counted = ['x-amz-tagging-count', tags === 0 ? undefined : String(tags)] as const;
  return Object.fromEntries(
    [...fixed, ...free, counted].flatMap(([name, value]) =>
      value !== undefined && isHeader(name, value) ? [[name, value]] : [],
    ),
  );
}
