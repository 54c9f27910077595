import type { LeaderContext } from '../requests/context.ts';

type Lead = LeaderContext['lead'];

/**
 * Before a quota changes, in a freeze. Afterwards the rows have all that any client has answered.
 */
export async function recallForQuota(lead: Lead): Promise<void> {
  await Promise.all([lead.quotas.recallAll(), recallUncredited(lead)]);
}

/** A client that knows no credit must not answer changes ahead. */
async function recallUncredited({ coherence: { delegations }, sessions }: Lead): Promise<void> {
  await delegations.ready();
  const held = [...delegations.bySession()].filter(([id]) => sessions.get(id)?.takesCredit !== true);
  await delegations.recall(held.flatMap(([, inos]) => [...inos]));
}
