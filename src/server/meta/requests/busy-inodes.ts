import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { SessionContext } from './context.ts';

/**
 * The `extras` whose read would need a downgrade, a recall or another try. The request has named
 * `named`. A delegation that has ended since `mark` needs another try. Among many extras, that can
 * happen in each one.
 */
export async function busyAmong(
  ctx: SessionContext,
  named: Attr,
  extras: readonly Attr[],
  mark: number,
): Promise<Set<Attr>> {
  if (ctx.session === undefined || extras.length === 0) return new Set();
  const { delegations } = ctx.lead.coherence;
  if (!delegations.mayAffect(ctx.session.id, mark)) return new Set();
  const reach = ctx.lead.coherence.reach(ctx.session.id);
  await reach.learn([named, ...extras]);
  const hasEnded = (attr: Attr): boolean => delegations.ends.since(mark, reach.rootsOf([attr]));
  return new Set(extras.filter((attr) => !reach.canShare(attr) || hasEnded(attr)));
}
