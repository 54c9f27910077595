import { LruMap } from '../../../base/lru-map.ts';
import type { Caller } from '../../../ports/file-system.ts';
import type { GroupsOf } from './identity.ts';

/** Threads whose groups are remembered. Reading them for each request would slow every call. */
const THREADS_MAX = 4_096;

/**
 * Tells whether a caller has the supplementary group 0. A thread changes its groups together with
 * its ids, so an answer lasts as long as those.
 */
export function rootGroupTest(groupsOf: GroupsOf): (caller: Caller) => boolean {
  const known = new LruMap<number, { uid: number; gid: number; isMember: boolean }>(THREADS_MAX);
  return ({ pid, uid, gid }) => {
    const last = known.get(pid);
    if (last?.uid === uid && last.gid === gid) return last.isMember;
    const isMember = groupsOf(pid).includes(0);
    known.set(pid, { uid, gid, isMember });
    return isMember;
  };
}
