import * as z from 'zod';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { textOf } from '../../../client/files/file-info.ts';
import type { Description } from '../../../client/files/new-content.ts';
import type { TreeMeta } from '../../../client/files/tree.ts';
import { CONTENT_RECORD, describes, NO_VERSION } from '../../../core/namespace/paths/content-record.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { etagOf } from '../../http/conditions.ts';
import { binaryXattrs, jsonIn, readXattr, type TextXattrs } from './text-xattrs.ts';

/** The ETag of an object without content, which a directory is. */
const EMPTY_ETAG = '"d41d8cd98f00b204e9800998ecf8427e"';

const contentSchema = z.object({
  /** Without quotes. Missing in a copy of a file that a mount has written. */
  etag: z
    .string()
    .regex(/^[0-9a-f]{32}(-\d{1,5})?$/)
    .optional(),
  /** Data version of the file that this describes. After a change of the content it is another. */
  version: z.number(),
  /** Editors and `cp -a` carry the attribute to other files, whose versions can be the same. */
  ino: z.number().optional(),
  checksums: z.record(z.string().regex(/^[a-z0-9]+$/), z.string().regex(/^[\w+/=-]+$/)).optional(),
  /** The multipart upload that made the object. */
  upload: z.string().optional(),
});

/** What S3 knows of the present content of a file. */
export interface StoredContent extends Omit<z.infer<typeof contentSchema>, 'version' | 'ino'> {
  /** S3 has written the file, but its content has changed since. Nothing else is known then. */
  readonly changed?: boolean | undefined;
}

function contentIn(value: string | undefined, attr: Attr): StoredContent {
  const parsed = contentSchema.safeParse(jsonIn(value));
  if (!parsed.success) return {};
  const { version, ino, ...content } = parsed.data;
  return describes({ version, ino }, attr) ? content : { changed: true };
}

export async function storedContent(
  meta: TreeMeta,
  attr: Attr,
  signal?: AbortSignal,
): Promise<StoredContent> {
  return isDirectory(attr) ? {} : contentIn(await readXattr(meta, attr, CONTENT_RECORD, signal), attr);
}

/** The same for a page of files, in their order. They take one request. */
export async function storedContents(
  meta: TreeMeta,
  attrs: readonly Attr[],
  signal?: AbortSignal,
): Promise<StoredContent[]> {
  const inos = attrs.filter((attr) => attr.hasXattrs && !isDirectory(attr)).map(({ ino }) => ino as Ino);
  const values = await meta.getxattrs(inos, Buffer.from(CONTENT_RECORD), signal);
  const byIno = new Map<number, string>(inos.map((ino, i) => [ino, textOf(values[i] ?? EMPTY_BYTES)]));
  return attrs.map((attr) => contentIn(byIno.get(attr.ino), attr));
}

/**
 * The MD5 of the content, or of a multipart upload the MD5 of its parts and their number. If a
 * mount has written the file, its version. That has a hyphen, which tells clients that it is no
 * MD5.
 */
export const etagFrom = (attr: Attr, { etag }: StoredContent): string => {
  if (isDirectory(attr)) return EMPTY_ETAG;
  return etag === undefined ? etagOf(attr) : `"${etag}"`;
};

/** What S3 knows of a new file, as its attributes. */
export function describeFile(
  xattrs: TextXattrs,
  { changed = false, ...content }: StoredContent,
): Description {
  const record = JSON.stringify(changed ? { ...content, version: NO_VERSION } : content);
  return { xattrs: binaryXattrs({ ...xattrs, [CONTENT_RECORD]: record }) };
}
