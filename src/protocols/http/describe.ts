import { EMPTY_BYTES } from '../../base/bytes.ts';
import { type FileInfo, fileTypeOf, infoOf, textOf } from '../../client/files/file-info.ts';
import type { UsageInfo } from '../../client/files/usage.ts';
import type { DirEntry } from '../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import { encodeName, encodePath } from './path.ts';

/** JSON of an inode at a path. */
export const describePath = (names: readonly Uint8Array[], attr: Attr): object => ({
  path: encodePath(names),
  ...describeInfo(names.at(-1) ?? EMPTY_BYTES, infoOf(attr)),
});

/** An entry of a directory. Without `attr`, it is a version of the past that was not kept. */
export interface Listed extends Pick<DirEntry, 'name' | 'type'> {
  readonly attr?: Attr | undefined;
  /** Only with `?details`. */
  readonly usage?: Pick<UsageInfo, 'bytes' | 'apparentBytes' | 'files' | 'directories'> | undefined;
  readonly owner?: string | undefined;
}

export const describeListed = ({ name, type, attr, usage, owner }: Listed): object =>
  attr === undefined
    ? { name: textOf(name), encoded: encodeName(name), type: fileTypeOf(type), kept: false }
    : { ...describeInfo(name, infoOf(attr)), usage, owner };

/** JSON of an inode under one of its names. `name` is for display, and `encoded` for paths. */
export function describeInfo(name: Uint8Array, info: FileInfo): object {
  const { type, size, mode, modified, ino, links, uid, gid, target, version } = info;
  return {
    name: textOf(name),
    encoded: encodeName(name),
    type,
    size,
    mode: mode.toString(8).padStart(4, '0'),
    mtime: modified.toISOString(),
    ino,
    nlink: links,
    uid,
    gid,
    ...(type === 'file' ? { etag: `"${version}"` } : {}),
    ...(target === undefined ? {} : { target }),
  };
}
