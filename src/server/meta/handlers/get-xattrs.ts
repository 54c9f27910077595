import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { getxattrs } from '../../../core/namespace/read.ts';
import type { GetXattrsReply, GetXattrsRequest } from '../../../gen/ringfs/v1/meta.ts';
import { insideAmong } from '../access/key-rights.ts';
import type { SessionContext } from '../requests/context.ts';
import { plainRead } from '../requests/leased-read.ts';
import { shownRead } from './shown-read.ts';

/** Not leased, like getXattr. */
export function getXattrs(ctx: SessionContext, { inos, name }: GetXattrsRequest): Promise<GetXattrsReply> {
  return plainRead(ctx, inos, async () => ({ values: await getxattrs(ctx.replica.state, inos, name) }));
}

/**
 * `getXattrs` for a client with a path. An inode outside gets no value, like one that does not
 * exist. So a file that leaves during a listing does not fail that listing.
 */
export async function getXattrsInside(
  ctx: SessionContext,
  request: GetXattrsRequest,
): Promise<GetXattrsReply> {
  const value = { ...request, inos: await insideAmong(ctx, request.inos) };
  const read = (): Promise<GetXattrsReply> => getXattrs(ctx, value);
  const { values } = (await shownRead(ctx, { $case: 'getXattrs', value }, read)) as GetXattrsReply;
  const byIno = new Map(value.inos.map((ino, at) => [ino, values[at]!]));
  // A file may have left the subtree before its state was read.
  const inside = new Set(await insideAmong(ctx, value.inos));
  ctx.lead.check();
  return { values: request.inos.map((ino) => (inside.has(ino) ? byIno.get(ino)! : EMPTY_BYTES)) };
}
