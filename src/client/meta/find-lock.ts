import { FsError } from '../../base/errno.ts';
import { MOUNT_PATIENCE_MS } from '../../base/limits.ts';
import type { SetLock } from '../../gen/ringfs/v1/namespace.ts';
import type { FoundLock, LockPurpose } from '../../ports/meta-service.ts';
import { SESSION_PING_INTERVAL_MS } from '../limits.ts';
import type { ClientState } from './client-state.ts';

/** The leader evicts a silent holder well before, even if the leader changes meanwhile. */
const QUESTIONS_MAX = (4 * MOUNT_PATIENCE_MS) / SESSION_PING_INTERVAL_MS;

/**
 * Finds a lock that conflicts with `wanted`, for F_GETLK. It waits while only silent clients have
 * one, until they are back or are evicted. Throws FsError.
 *
 * Programs take such a lock as proof that its process lives. SQLite then trusts the index of its
 * write-ahead log, which has died with the mount, and drops transactions that it had synced.
 */
export async function findLock(
  state: ClientState,
  wanted: SetLock,
  signal: AbortSignal | undefined,
  purpose: LockPurpose | undefined,
): Promise<FoundLock | undefined> {
  const { writeBehind, requests } = state;
  const request = { wanted, ...(purpose !== undefined && { asksHolders: true }) };
  for (let questions = 0; questions < QUESTIONS_MAX; questions++) {
    const deadline = state.deadline('getlk', signal);
    const own = writeBehind?.locks.conflicting(wanted);
    if (own !== undefined) return own === null ? undefined : { held: own, ownSession: true };
    const reporting = writeBehind?.locks.reports.done(wanted.ino);
    if (reporting !== undefined) await deadline.race(reporting);
    const { held, ownSession, holdersSilent } = (await requests.ask('getLock', request, deadline)).value;
    if (holdersSilent !== true || purpose === 'refusal') return held && { held, ownSession };
    await state.deadline('getlk', signal).sleep(SESSION_PING_INTERVAL_MS);
  }
  throw new FsError('ETIMEDOUT', 'the holder of a lock stays silent, and its session does not expire');
}
