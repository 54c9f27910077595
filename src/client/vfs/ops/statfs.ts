import type { Ino } from '../../../base/ids.ts';
import { NAME_BYTES_MAX } from '../../../base/limits.ts';
import type { StatFs } from '../../../ports/file-system.ts';
import type { VfsContext } from '../context.ts';
import { needsCredit } from '../write-credit.ts';

/** Free inodes to report. Only the disks of the metadata limit their number. */
const FILES_FREE_MAX = 2 ** 40;

export async function statfs({ core, caller, signal }: VfsContext, ino: Ino): Promise<StatFs> {
  const place = ino !== 0 && needsCredit(core) ? { ino, uid: caller.uid, gid: caller.gid } : undefined;
  const { inodes, capacityBytes, availableBytes, inodesFree } = await core.meta.statfs(signal, place);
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
