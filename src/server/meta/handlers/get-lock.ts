import { FsError } from '../../../base/errno.ts';
import { conflictingLock, requestOf } from '../../../core/namespace/ops/lock.ts';
import { readLocks } from '../../../core/namespace/read.ts';
import type {
  GetLockReply,
  GetLockRequest,
  ReleasesFinished,
  ReleasesFinishedReply,
} from '../../../gen/ringfs/v1/meta.ts';
import { silenceOf } from '../leader/sessions/silent-clients.ts';
import type { SessionContext } from '../requests/context.ts';
import { evictLockHolders } from '../requests/evict.ts';
import { plainRead } from '../requests/leased-read.ts';

/** Four pings are missing by then. No machine starts again so quickly. */
const HOLDER_SILENCE_MS = 1_000;

function isHeard({ lead, timers }: SessionContext, id: number): boolean {
  const session = lead.sessions.get(id);
  return session?.link !== undefined && silenceOf(session, timers.nowMs()) < HOLDER_SILENCE_MS;
}

/**
 * Finds a lock that conflicts with `wanted`, for F_GETLK (fcntl(2)). Also tells the client whether
 * it is alone with its locks. Throws FsError EINVAL.
 */
export async function getLock(ctx: SessionContext, request: GetLockRequest): Promise<GetLockReply> {
  const { wanted, asksHolders = false } = request;
  if (wanted === undefined) throw new FsError('EINVAL', 'the request names no lock');
  const { ino } = wanted;
  const { id } = ctx.session;
  const read = () => plainRead(ctx, [ino], () => readLocks(ctx.replica.state, ino), { needsRecall: true });
  if (asksHolders) await evictLockHolders(ctx, wanted);
  const first = await read();
  const inTheWay = asksHolders ? first.held.filter((entry) => conflictingLock([entry], id, wanted)) : [];
  const others = [...new Set(inTheWay.map(({ session }) => session))].filter((session) => session !== id);
  const holders = others.flatMap((session) => ctx.lead.sessions.get(session) ?? []);
  await Promise.all(holders.map((session) => ctx.lead.lockHolders.ask(session, ino)));
  ctx.lead.check();
  // A lock that only the second read finds was taken during this request.
  const { held, waiting } = others.length === 0 ? first : await read();
  const lock = conflictingLock(held, id, wanted);
  const ofLiving = held.filter(({ session }) => session === id || isHeard(ctx, session));
  const holdersSilent = lock !== undefined && conflictingLock(ofLiving, id, wanted) === undefined;
  const shared = waiting.length > 0 || held.some(({ session }) => session !== id);
  const rivalMs = ctx.lead.coherence.policy.lockRivalMs(id, ino);
  return {
    held: lock && { ...requestOf(ino, lock), owner: 0 },
    ownSession: lock?.session === id,
    alone: shared ? undefined : { locks: held.map((entry) => requestOf(ino, entry)) },
    ...(!shared && rivalMs > 0 && { rivalMs }),
    ...(holdersSilent && { holdersSilent }),
  };
}

/** The answer of a holder. See LockHolders. */
export function releasesFinished(
  { lead, session }: SessionContext,
  { id }: ReleasesFinished,
): Promise<ReleasesFinishedReply> {
  lead.lockHolders.answered(session, id);
  return Promise.resolve({});
}
