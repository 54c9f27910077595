import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { textOf } from '../../../client/files/file-info.ts';
import type { TreeMeta, Work } from '../../../client/files/tree.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Xattr } from '../../../ports/whole-files.ts';

/** Extended attributes by name. As in headers, each character of a value is one byte. */
export type TextXattrs = Readonly<Record<string, string>>;

export async function xattrNames(meta: TreeMeta, attr: Attr, signal?: AbortSignal): Promise<string[]> {
  return attr.hasXattrs ? (await meta.listxattr(attr.ino as Ino, signal)).map(textOf) : [];
}

/** Undefined if the attribute does not exist. Throws ESTALE if its inode does not. */
export async function readXattr(
  meta: TreeMeta,
  attr: Attr,
  name: string,
  signal?: AbortSignal,
): Promise<string | undefined> {
  if (!attr.hasXattrs) return undefined;
  const value = await meta.getxattr(attr.ino as Ino, Buffer.from(name), signal).catch(unless('ENODATA'));
  return value && Buffer.from(value).toString('latin1');
}

/** The attributes whose names are `wanted`. */
export async function readXattrs(
  meta: TreeMeta,
  attr: Attr,
  wanted: (name: string) => boolean,
  signal?: AbortSignal,
): Promise<TextXattrs> {
  const names = (await xattrNames(meta, attr, signal)).filter(wanted);
  const values = await Promise.all(names.map((name) => readXattr(meta, attr, name, signal)));
  return Object.fromEntries(names.flatMap((name, i) => (values[i] === undefined ? [] : [[name, values[i]]])));
}

export const binaryXattrs = (xattrs: TextXattrs): Xattr[] =>
  Object.entries(xattrs).map(([name, value]) => ({
    name: Buffer.from(name),
    value: Buffer.from(value, 'latin1'),
  }));

export async function writeXattrs({ tree, ctx }: Work, { ino }: Attr, xattrs: TextXattrs): Promise<void> {
  await Promise.all(
    binaryXattrs(xattrs).map(({ name, value }) =>
      tree.files.setxattr(ctx, ino as Ino, name, value, { flags: 0 }),
    ),
  );
}

/** An attribute that does not exist is no error. */
export async function removeXattrs(
  { tree, ctx }: Work,
  { ino }: Attr,
  names: readonly string[],
): Promise<void> {
  await Promise.all(
    names.map((name) => tree.files.removexattr(ctx, ino as Ino, Buffer.from(name)).catch(unless('ENODATA'))),
  );
}

/** Undefined for text that is no JSON. A mount can write anything into an attribute. */
export function jsonIn(value: string | undefined): unknown {
  try {
    return JSON.parse(value ?? '');
  } catch {
    return undefined;
  }
}
