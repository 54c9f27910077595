import type { LeaderContext } from '../requests/context.ts';

type Lead = LeaderContext['lead'];

/**
 * Before a quota changes, in a freeze. Afterwards the rows have all that any client has answered.
 */
export async function recallForQuota(lead: Lead): Promise<void> {
  await Promise.all([lead.quotas.recallAll(), recallUnattached(lead)]);
}

/** A client that has not reached this leader gets no recall of its credit. */
async function recallUnattached({ coherence: { delegations }, sessions }: Lead): Promise<void> {
  await delegations.ready();
  const held = [...delegations.bySession()].filter(([id]) => sessions.get(id)?.wasAttached !== true);
  await delegations.recall(held.flatMap(([, inos]) => [...inos]));
}
