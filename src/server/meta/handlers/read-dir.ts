import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { isDirectory } from '../../../base/posix.ts';
import { readdir } from '../../../core/namespace/read.ts';
import type { ReadDirReply, ReadDirRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { SessionContext } from '../context.ts';
import { leasedRead } from '../leased-read.ts';

function isBusyElsewhere(ctx: SessionContext, attr: Attr | undefined): attr is Attr {
  if (ctx.session === undefined || attr === undefined) return false;
  return ctx.lead.loans.isBusy(ctx.session.id, attr.ino, isDirectory(attr) ? attr.parent : 0);
}

/**
 * Leases the directory, and all inodes whose attributes it returns. Throws FsError ESTALE, ENOTDIR.
 */
export function readDir(ctx: SessionContext, request: ReadDirRequest): Promise<ReadDirReply> {
  const { ino, after, withAttrs } = request;
  const limit = request.limit === 0 ? READDIR_ENTRIES_MAX : Math.min(request.limit, READDIR_ENTRIES_MAX);
  let sparesFiles = request.sparesFiles === true;
  return leasedRead(ctx, [ino], async () => {
    const { entries, end, attr } = await readdir(ctx.replica.state, ino, after, limit, withAttrs);
    // Leaves out the attributes of subdirectories that are not lent, because a listing should not
    // stop their holders. A client that needs the attributes asks for them.
    for (const entry of entries) {
      if (isBusyElsewhere(ctx, entry.attr) && (sparesFiles || isDirectory(entry.attr))) {
        entry.attr = undefined;
      }
    }
    // Delegated files are borrowed together, and only once. Their holder may go on making new ones.
    sparesFiles = true;
    const attrs = entries.flatMap((entry) => (entry.attr === undefined ? [] : [entry.attr]));
    return { reply: { entries, end, attr, leased: false }, attrs: [attr, ...attrs] };
  });
}
