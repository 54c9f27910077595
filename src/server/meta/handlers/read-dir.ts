import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { isDirectory } from '../../../base/posix.ts';
import { readdir } from '../../../core/namespace/read.ts';
import type { ReadDirReply, ReadDirRequest } from '../../../gen/ringfs/v1/meta.ts';
import { busyAmong } from '../requests/busy-inodes.ts';
import type { SessionContext } from '../requests/context.ts';
import type { ReadResult } from '../requests/current-read.ts';
import { leasedRead } from '../requests/leased-read.ts';

/**
 * Leases the directory, and all inodes whose attributes it returns. Throws FsError ESTALE, ENOTDIR.
 */
export function readDir(ctx: SessionContext, request: ReadDirRequest): Promise<ReadDirReply> {
  const { ino, after, withAttrs } = request;
  const limit = request.limit === 0 ? READDIR_ENTRIES_MAX : Math.min(request.limit, READDIR_ENTRIES_MAX);
  let sparesFiles = request.sparesFiles === true;
  const read = async (mark: number): Promise<ReadResult<ReadDirReply>> => {
    const { entries, end, attr } = await readdir(ctx.replica.state, ino, after, limit, withAttrs);
    // Leaves out the attributes of subdirectories that are not lent, because a listing should not
    // stop their holders. A client that needs the attributes asks for them.
    const children = entries.flatMap((entry) => entry.attr ?? []);
    const spared = await busyAmong(ctx, attr, sparesFiles ? children : children.filter(isDirectory), mark);
    for (const entry of entries) {
      if (entry.attr !== undefined && spared.has(entry.attr)) entry.attr = undefined;
    }
    // Delegated files are borrowed together, and only once. Their holder may go on making new ones.
    sparesFiles = true;
    const attrs = children.filter((child) => !spared.has(child));
    return { reply: { entries, end, attr, leased: false }, attrs: [attr, ...attrs] };
  };
  return leasedRead(ctx, [ino], read, { hasExtras: true });
}
