import { modeWithoutList } from '../../core/access/copied-mode.ts';
import type { FileInfo } from './file-info.ts';
import type { FilePath, Files } from './files.ts';

export const ACCESS_LIST = 'system.posix_acl_access';

type Listed = Pick<FileInfo, 'mode' | 'hasAccessList'>;

export async function accessListAt(
  files: Files,
  path: FilePath,
  info: Listed,
): Promise<Uint8Array | undefined> {
  return info.hasAccessList === true ? await files.xattrs.get(path, ACCESS_LIST) : undefined;
}

/** The mode for a copy that does not get the access list. `info` may be older than the list. */
export async function modeWithoutListAt(files: Files, path: FilePath, info: Listed): Promise<number> {
  const list = await accessListAt(files, path, info);
  return info.hasAccessList === true && list === undefined
    ? info.mode & 0o7700
    : modeWithoutList(info.mode, list);
}
