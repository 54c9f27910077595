import { getattr } from '../../../core/namespace/read.ts';
import type { GetAttrReply, GetAttrRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../context.ts';
import { leasedRead } from '../leased-read.ts';

/** Leases the inode. Throws FsError ESTALE. */
export function getAttr(ctx: SessionContext, { ino, entriesSince }: GetAttrRequest): Promise<GetAttrReply> {
  return leasedRead(ctx, [ino], async () => {
    const attr = await getattr(ctx.replica.state, ino);
    const entryChanges = ctx.lead.entries.between(entriesSince, attr);
    return { reply: { attr, entryChanges, leased: false }, attrs: [attr] };
  });
}
