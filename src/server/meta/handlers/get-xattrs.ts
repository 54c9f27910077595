import { getxattrs } from '../../../core/namespace/read.ts';
import type { GetXattrsReply, GetXattrsRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../context.ts';
import { plainRead } from '../leased-read.ts';

/** Not leased, like getXattr. */
export function getXattrs(ctx: SessionContext, { inos, name }: GetXattrsRequest): Promise<GetXattrsReply> {
  return plainRead(ctx, inos, async () => ({ values: await getxattrs(ctx.replica.state, inos, name) }));
}
