import { isDirectory } from '../../base/posix.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { SessionContext } from './context.ts';
import { Reach } from './reach.ts';

/** The `extras` whose read would probably stop another session. The request has named `named`. */
export async function busyAmong(
  ctx: SessionContext,
  named: Attr,
  extras: readonly Attr[],
): Promise<Set<Attr>> {
  if (ctx.session === undefined) return new Set();
  const { lead, session } = ctx;
  const reach = new Reach(ctx);
  const busy = extras.filter(
    (attr) =>
      reach.rivalFor(attr) !== undefined ||
      lead.loans.isBusy(session.id, attr.ino, isDirectory(attr) ? attr.parent : 0),
  );
  if (busy.length === 0) return new Set();
  // The hint does not know which subdirectories a delegation covers.
  await reach.learn([named, ...busy]);
  return new Set(busy.filter((attr) => reach.foreignRootsOf(attr).length > 0));
}
