import type { ReadPoint } from '../../../gen/ringfs/v1/meta.ts';
import type { LeaderContext } from '../requests/context.ts';

/**
 * Tells a follower which state it may read from. The read point is valid for reads that the
 * follower got before it asked for it.
 *
 * - The state must have all entries up to `index`, because they may have been acknowledged.
 * - An entry after `settled` needs a later read point. Another client may not have confirmed its
 *   recalls, and may still see the state before it.
 */
export async function readPoint({ lead, replica }: LeaderContext): Promise<ReadPoint> {
  await replica.readBarrier();
  lead.check();
  const index = replica.appliedIndex();
  const settled = Math.max(index, lead.noticedIndex);
  await lead.leases.allSettled(NO_SESSION);
  lead.check();
  return { index, settled };
}

/** No session has this id, so the recalls of all sessions count. */
const NO_SESSION = 0;
