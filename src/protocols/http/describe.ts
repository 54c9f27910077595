import { type FileInfo, infoOf, textOf } from '../../client/files/file-info.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import { encodeName } from './path.ts';

/** JSON of an inode under one of its names. `name` is for display, and `encoded` for paths. */
export const describe = (name: Uint8Array, attr: Attr): object => describeInfo(name, infoOf(attr));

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
