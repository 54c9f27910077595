/** Ends the sessions of silent mounts: for another client that needs a lock, or for an operator. */
import { FsError } from '../../../base/errno.ts';
import { F_UNLCK } from '../../../base/posix.ts';
import { conflictingLock } from '../../../core/namespace/ops/lock.ts';
import { readLocks } from '../../../core/namespace/read.ts';
import type { SetLock } from '../../../gen/ringfs/v1/namespace.ts';
import { SILENT_MS_MIN, silenceOf } from '../leader/sessions/silent-clients.ts';
import type { LeaderContext, SessionContext } from './context.ts';

/**
 * Evicts the overdue mounts that hold or await a lock in the way of `wanted`. Throws FsError
 * EINVAL, and what Replica.propose throws.
 */
export async function evictLockHolders(
  { lead, replica, session }: SessionContext,
  wanted: SetLock,
): Promise<void> {
  if (wanted.type === F_UNLCK || !lead.sessions.hasAbsent) return;
  const { held, waiting } = await readLocks(replica.state, wanted.ino);
  lead.check();
  const inTheWay = [...held, ...waiting].filter((entry) => conflictingLock([entry], session.id, wanted));
  const overdue = new Set(
    inTheWay.map((entry) => entry.session).filter((id) => lead.sessions.isEvictable(id)),
  );
  await lead.sessions.evict([...overdue], 'another client needs its lock');
  lead.check();
}

/**
 * Evicts a session before it is overdue. The lease time of a silent client is over, so it uses no
 * cache and acknowledges no change. Throws FsError ENOENT, EBUSY, and what Replica.propose throws.
 */
export async function evictSession({ lead, replica, timers }: LeaderContext, id: number): Promise<void> {
  await replica.readBarrier();
  await lead.sessions.load();
  lead.check();
  const session = lead.sessions.get(id);
  if (session === undefined) throw new FsError('ENOENT', `there is no session ${id}`);
  if (silenceOf(session, timers.nowMs()) < SILENT_MS_MIN) {
    throw new FsError('EBUSY', `the client of session ${id} answers, and only a silent one can be evicted`);
  }
  await lead.sessions.evict([id], 'an operator has asked for it');
}
