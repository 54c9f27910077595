import * as z from 'zod';
import { retrying } from '../../../../base/async.ts';
import { FsError, unless } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { XATTR_VALUE_BYTES_MAX } from '../../../../base/limits.ts';
import { textOf } from '../../../../client/files/file-info.ts';
import { REPLACE_TRIES_MAX } from '../../../../client/files/limits.ts';
import { unchecked } from '../../../../client/files/person/as-person.ts';
import type { Work } from '../../../../client/files/tree.ts';
import type { Attr } from '../../../../gen/ringfs/v1/namespace.ts';
import { FileChanged } from '../../../../ports/whole-files.ts';
import { XMLNS_NAMESPACE, type XmlElement } from '../../xml.ts';
import { DAV_XML_DEPTH_MAX } from '../limits.ts';
import { keyOf, LOCAL_NAME } from '../xml.ts';

/**
 * Dead properties are those that the server only stores. One extended attribute has all those of
 * an inode, so that one commit changes several of them.
 */
export const PROPERTIES = 'user.dav.properties';
const NAME = Buffer.from(PROPERTIES);

const name = { ns: z.string().refine((ns) => ns !== XMLNS_NAMESPACE), name: z.string().regex(LOCAL_NAME) };
const attributes = z
  .array(z.object({ ...name, value: z.string() }))
  .refine((all) => new Set(all.map(keyOf)).size === all.length)
  .refine((all) => all.every((one) => one.ns !== '' || one.name !== 'xmlns'));

const elementOf = (depth: number): z.ZodType<XmlElement> =>
  z.object({
    ...name,
    attributes,
    children: z.array(depth === 0 ? z.string() : z.union([z.string(), elementOf(depth - 1)])),
  });

const schema = z.array(elementOf(DAV_XML_DEPTH_MAX));

/** A mount can write anything into the attribute. What is no list of elements counts as none. */
export function decodeProperties(value: Uint8Array | undefined): XmlElement[] {
  try {
    return value === undefined ? [] : schema.parse(JSON.parse(textOf(value)));
  } catch {
    return [];
  }
}

/** The last property of a name counts. Throws ENOSPC if they are too large. */
export function valueOfProperties(properties: readonly XmlElement[]): Uint8Array {
  const byName = new Map(properties.map((one) => [keyOf(one), one]));
  const value = Buffer.from(JSON.stringify([...byName.values()]));
  if (value.length > XATTR_VALUE_BYTES_MAX) {
    throw new FsError('ENOSPC', `the properties of a file have at most ${XATTR_VALUE_BYTES_MAX} bytes`);
  }
  return value;
}

export async function readProperties({ tree, ctx }: Work, ino: number): Promise<XmlElement[]> {
  const reading = tree.meta.getxattr(ino as Ino, NAME, ctx.signal);
  return decodeProperties(await reading.catch(unless('ENODATA', 'ESTALE')));
}

/**
 * The properties of the entries of a listing, by inode. Most come with one request. A
 * file that the client may not read shows none.
 */
export async function readAllProperties(
  work: Work,
  all: readonly Attr[],
): Promise<Map<number, XmlElement[]>> {
  const inos = all.filter(({ hasXattrs }) => hasXattrs).map(({ ino }) => ino as Ino);
  const short = inos.length > 1 ? await work.tree.meta.getxattrs(inos, NAME, work.ctx.signal) : [];
  const read = inos.map(async (ino, index): Promise<[number, XmlElement[]]> => {
    const value = short[index];
    if (value?.length) return [ino, decodeProperties(value)];
    return [ino, (await readProperties(work, ino).catch(unless('EACCES'))) ?? []];
  });
  return new Map(await Promise.all(read));
}

/**
 * Stores what `change` makes of the properties; the last one of a name counts. It runs again if
 * another client has changed the inode meanwhile. Throws ENOSPC if they are too large, and EAGAIN.
 */
export async function updateProperties(
  work: Work,
  ino: Ino,
  change: (old: readonly XmlElement[]) => readonly XmlElement[],
): Promise<void> {
  const { tree, ctx } = work;
  const isChanged = (thrown: unknown): boolean => thrown instanceof FileChanged;
  await retrying(REPLACE_TRIES_MAX, isChanged, async () => {
    const { version: ifVersion } = await tree.meta.getattr(ino, ctx.signal);
    const changed = change(await readProperties({ tree: unchecked(tree), ctx }, ino));
    const value = valueOfProperties(changed);
    if (changed.length > 0) await tree.files.setxattr(ctx, ino, NAME, value, { flags: 0, ifVersion });
    else await tree.files.removexattr(ctx, ino, NAME, ifVersion).catch(unless('ENODATA'));
  });
}
