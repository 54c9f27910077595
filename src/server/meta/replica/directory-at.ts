import { FsError } from '../../../base/errno.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { lookup } from '../../../core/namespace/read.ts';
import type { RowSource } from '../../../core/namespace/types.ts';

/**
 * The inode of the directory at `path`. Follows no symbolic links. `purpose` completes the message
 * "only a directory can". Throws FsError ENOENT, ENOTDIR.
 */
export async function directoryAt(state: RowSource, path: string, purpose: string): Promise<number> {
  let ino: number = ROOT_INO;
  for (const name of path.split('/').filter((part) => part !== '')) {
    const { attr } = await lookup(state, ino, new TextEncoder().encode(name));
    if (attr === undefined) throw new FsError('ENOENT', 'there is no such directory', { path });
    if (!isDirectory(attr)) throw new FsError('ENOTDIR', `only a directory can ${purpose}`, { path });
    ino = attr.ino;
  }
  return ino;
}
