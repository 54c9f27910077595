import * as z from 'zod';
import type { Work } from '../../../client/files/tree.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Checksums } from '../request/checksums.ts';
import type { StoredContent } from './content.ts';
import { jsonIn, readXattr, type TextXattrs } from './text-xattrs.ts';

/**
 * The parts of a completed upload, which count from 1 without gaps. They are in pages, each an
 * extended attribute of the object. They hold only while the ETag of the upload does.
 */

const PAGE = 'user.s3.parts.';
/** Part of the stored format. With SHA-512, a page has up to 55 KB. */
const PAGE_PARTS = 500;

const pageSchema = z.object({
  /** Offset of the first part of the page. */
  start: z.int().min(0),
  /** Size, and checksum in the algorithm of the object. */
  parts: z.array(z.tuple([z.int().min(0), z.string().regex(/^[\w+/=]*$/)])),
});

export interface ObjectPart {
  readonly number: number;
  readonly start: number;
  readonly size: number;
  readonly checksums: Checksums;
}

export const isLayout = (name: string): boolean => name.startsWith(PAGE);

/** The attributes for these parts. `checksum` is empty if the upload has none. */
export function layoutXattrs(
  parts: readonly { readonly size: number; readonly checksum: string }[],
): TextXattrs {
  const xattrs: Record<string, string> = {};
  for (let first = 0, start = 0; first < parts.length; first += PAGE_PARTS) {
    const page = parts.slice(first, first + PAGE_PARTS);
    const listed = page.map(({ size, checksum }) => [size, checksum]);
    xattrs[PAGE + first / PAGE_PARTS] = JSON.stringify({ start, parts: listed });
    start += page.reduce((sum, { size }) => sum + size, 0);
  }
  return xattrs;
}

/**
 * The number of parts, and up to `countMax` of them behind the part `after`. Undefined for an
 * object without a layout: one that was uploaded in one piece, or before layouts were stored.
 */
export async function readParts(
  { tree, ctx }: Work,
  attr: Attr,
  { etag, checksums = {} }: StoredContent,
  { after, countMax }: { readonly after: number; readonly countMax: number },
): Promise<{ readonly total: number; readonly parts: readonly ObjectPart[] } | undefined> {
  const total = Number(etag?.split('-')[1] ?? 0);
  if (total === 0) return undefined;
  const [algorithm] = Object.keys(checksums);
  const pageOf = (number: number): number => Math.floor((Math.min(number, total) - 1) / PAGE_PARTS);
  const parts: ObjectPart[] = [];
  for (let index = pageOf(after + 1); index <= pageOf(after + Math.max(countMax, 1)); index++) {
    const page = pageSchema.safeParse(jsonIn(await readXattr(tree.meta, attr, PAGE + index, ctx.signal)));
    if (!page.success) return undefined;
    let { start } = page.data;
    for (const [i, [size, checksum]] of page.data.parts.entries()) {
      const own = algorithm === undefined || checksum === '' ? {} : { [algorithm]: checksum };
      parts.push({ number: index * PAGE_PARTS + i + 1, start, size, checksums: own });
      start += size;
    }
  }
  return { total, parts: parts.filter(({ number }) => number > after).slice(0, countMax) };
}
