import { findAttrs, getattr } from '../../../core/namespace/read.ts';
import type { GetAttrReply, GetAttrRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { onlyInside } from '../access/key-rights.ts';
import { busyAmong } from '../requests/busy-inodes.ts';
import type { SessionContext } from '../requests/context.ts';
import { leasedRead } from '../requests/leased-read.ts';

/** Leases the inode, and the next ones that it returns. Throws FsError ESTALE. */
export function getAttr(ctx: SessionContext, request: GetAttrRequest): Promise<GetAttrReply> {
  const { ino, entriesSince } = request;
  return leasedRead(ctx, [ino], async (mark) => {
    const attr = await getattr(ctx.replica.state, ino);
    const entryChanges = ctx.lead.entries.between(entriesSince, attr);
    const next = request.next && { attrs: await nextAttrs(ctx, attr, request.next.inos, mark) };
    return { reply: { attr, entryChanges, next, leased: false }, attrs: [attr, ...(next?.attrs ?? [])] };
  });
}

/** A guess must neither fail the read nor stop another session. */
async function nextAttrs(
  ctx: SessionContext,
  named: Attr,
  inos: readonly number[],
  mark: number,
): Promise<Attr[]> {
  // An inode that was moved away would need a loan of its new directory. 0: it has several.
  const isBeside = ({ parent, nlink }: Attr): boolean =>
    nlink > 0 && (parent === named.parent || parent === 0 || named.parent === 0);
  const attrs = await onlyInside(ctx, (await findAttrs(ctx.replica.state, inos)).filter(isBeside));
  const busy = await busyAmong(ctx, named, attrs, mark);
  return attrs.filter((attr) => !busy.has(attr));
}
