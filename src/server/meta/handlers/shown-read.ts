import { outcomeOf, unwrap } from '../../../base/outcome.ts';
import { View } from '../../../core/namespace/history/view.ts';
import type { ReplyBody, RequestBody, SessionContext } from '../requests/context.ts';
import { answerFrom, type Read } from './read-at.ts';

const READS: Readonly<Record<Read['$case'], true>> = {
  lookup: true,
  getAttr: true,
  readDir: true,
  getChunks: true,
  getXattr: true,
  getXattrs: true,
  listXattr: true,
};

export const isRead = (body: RequestBody): body is Read => Object.hasOwn(READS, body.$case);

/** The moment that a session sees in place of the present. 0: it sees the present. */
function shownTo({ lead, session }: SessionContext): number {
  const { writer = 0, shown = 0 } = lead.mirror.row ?? {};
  return writer === 0 || writer === session.id ? 0 : shown;
}

/**
 * Answers a read so that it shows no part of an unfinished delta. During a delta, the answer comes
 * from the last finished one. It has no lease, because the end of a delta recalls nothing.
 */
export async function shownRead(
  ctx: SessionContext,
  read: Read,
  ofPresent: () => Promise<unknown>,
): Promise<unknown> {
  for (;;) {
    const [version, moment] = [ctx.lead.mirror.row?.version, shownTo(ctx)];
    const outcome = await outcomeOf(moment === 0 ? ofPresent() : ofMoment(ctx, read, moment));
    if (ctx.lead.mirror.row?.version === version) return unwrap(outcome);
  }
}

async function ofMoment(ctx: SessionContext, read: Read, moment: number): Promise<ReplyBody['value']> {
  await ctx.replica.readBarrier();
  const outcome = await outcomeOf(answerFrom(ctx, new View(ctx.replica.state, moment), read, []));
  ctx.lead.check();
  const { value } = unwrap(outcome);
  return 'leased' in value ? { ...value, leased: false } : value;
}
