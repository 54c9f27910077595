import {
  type FormsReply,
  type FormsRequest,
  TierMode,
  type TiersReply,
  type TiersRequest,
} from '../../../gen/ringfs/v1/tiers.ts';
import { manageTiers } from '../admin/manage-tiers.ts';
import type { LeaderContext } from '../requests/context.ts';
import { checkHistory } from './hello.ts';

/** Block nodes delete objects by the answer. Throws what `checkHistory` and propose throw. */
export async function forms(ctx: LeaderContext, request: FormsRequest): Promise<FormsReply> {
  const { lead } = ctx;
  await checkHistory(ctx, await ctx.cluster());
  const reply = await lead.forms.answer(request);
  lead.check();
  return reply;
}

/** Throws what propose throws. */
export async function tiers(ctx: LeaderContext, request: TiersRequest): Promise<TiersReply> {
  const { replica, lead } = ctx;
  const reply = await manageTiers({ replica, registry: lead.registry }, request);
  const { change, dryRun } = request;
  if (change === undefined || dryRun || reply.refused !== '') return reply;
  if (change.$case === 'remove') {
    ctx.noteDone?.({ action: 'tier.remove', target: String(change.value.id) });
    return reply;
  }
  const { name, bucket, code, afterSeconds, writeThrough, mode } = change.value;
  const action =
    mode === TierMode.UNSPECIFIED ? 'tier.set' : mode === TierMode.DRAINING ? 'tier.drain' : 'tier.abandon';
  const id = reply.tiers.find((tier) => tier.name === name)?.id;
  ctx.noteDone?.({ action, target: name, details: { id, bucket, code, afterSeconds, writeThrough } });
  return reply;
}
