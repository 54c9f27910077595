import { listxattr } from '../../../core/namespace/read.ts';
import type { ListXattrReply, ListXattrRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../requests/context.ts';
import { leasedRead } from '../requests/leased-read.ts';

/** Leases the inode. Throws FsError ESTALE. */
export function listXattr(ctx: SessionContext, { ino }: ListXattrRequest): Promise<ListXattrReply> {
  return leasedRead(ctx, [ino], async () => {
    const listed = await listxattr(ctx.replica.state, ino);
    return { reply: { ...listed, leased: false }, attrs: [listed.attr] };
  });
}
