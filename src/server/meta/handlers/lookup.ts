import { lookup as readLookup } from '../../../core/namespace/read.ts';
import type { LookupReply, LookupRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../requests/context.ts';
import { leasedRead } from '../requests/leased-read.ts';

/** Leases the directory, and the inode if the name exists. Throws FsError ESTALE, ENOTDIR. */
export function lookup(ctx: SessionContext, request: LookupRequest): Promise<LookupReply> {
  const { parent, name, entriesSince } = request;
  return leasedRead(ctx, [parent], async () => {
    const { attr, parentAttr } = await readLookup(ctx.replica.state, parent, name);
    const entryChanges = ctx.lead.entries.between(entriesSince, parentAttr);
    return {
      reply: { found: attr !== undefined, attr, parentAttr, entryChanges, leased: false },
      attrs: attr === undefined ? [parentAttr] : [parentAttr, attr],
    };
  });
}
