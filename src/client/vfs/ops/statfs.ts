import { NAME_BYTES_MAX } from '../../../base/limits.ts';
import type { StatFs } from '../../../ports/file-system.ts';
import type { VfsContext } from '../context.ts';

/** Free inodes to report. Only the disks of the metadata limit their number. */
const FILES_FREE_MAX = 2 ** 40;

export async function statfs({ core, signal }: VfsContext): Promise<StatFs> {
  const { inodes, capacityBytes, availableBytes, inodesFree } = await core.meta.statfs(signal);
  const filesFree = Math.min(inodesFree ?? FILES_FREE_MAX, FILES_FREE_MAX);
  return {
    blockSizeBytes: 4096,
    totalBytes: capacityBytes,
    availableBytes: Math.min(availableBytes, capacityBytes),
    files: inodes + filesFree,
    filesFree,
    nameBytesMax: NAME_BYTES_MAX,
  };
}
