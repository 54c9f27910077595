import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { SessionContext } from './context.ts';
import { Reach } from './reach.ts';

/** The `extras` whose read would need a look or a recall now. The request has named `named`. */
export async function busyAmong(
  ctx: SessionContext,
  named: Attr,
  extras: readonly Attr[],
): Promise<Set<Attr>> {
  if (ctx.session === undefined || extras.length === 0) return new Set();
  const { delegations } = ctx.lead;
  if (!delegations.mayAffect(ctx.session.id, delegations.ends)) return new Set();
  const reach = new Reach(ctx);
  await reach.learn([named, ...extras]);
  return new Set(extras.filter((attr) => !reach.canBorrow(attr)));
}
