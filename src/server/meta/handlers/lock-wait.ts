import { requestOf } from '../../../core/namespace/ops/lock.ts';
import { lockWaits, readLocks } from '../../../core/namespace/read.ts';
import type { LockWaitReply, LockWaitRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../requests/context.ts';
import { evictLockHolders } from '../requests/evict.ts';

/** Tells whether a lock request of the client still waits. It waits for no overdue mount. */
export async function lockWait(
  ctx: SessionContext,
  { ino, ticket }: LockWaitRequest,
): Promise<LockWaitReply> {
  const { replica, session, lead } = ctx;
  await replica.readBarrier();
  if (lead.sessions.hasAbsent) {
    const queue = (await readLocks(replica.state, ino)).waiting;
    const own = queue.find((entry) => entry.session === session.id && entry.ticket === ticket);
    if (own !== undefined) await evictLockHolders(ctx, requestOf(ino, own));
  }
  const waiting = await lockWaits(replica.state, session.id, ino, ticket);
  lead.check();
  return { waiting };
}
