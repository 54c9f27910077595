import { getxattr } from '../../../core/namespace/read.ts';
import type { GetXattrReply, GetXattrRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../requests/context.ts';
import { plainRead } from '../requests/leased-read.ts';

/** Not leased: clients cache only the values of listXattr. Throws FsError ENODATA, ESTALE. */
export function getXattr(ctx: SessionContext, { ino, name }: GetXattrRequest): Promise<GetXattrReply> {
  return plainRead(ctx, [ino], async () => ({ value: await getxattr(ctx.replica.state, ino, name) }));
}
