import { DiskState, DiskUse, type ServerHealth } from '../../gen/ringfs/v1/health.ts';
import type { Observation, Subject } from './types.ts';

/** Who may lead. */

/** The report of a successor must be from the time of the leader's fault. */
const SUCCESSOR_REPORT_MS_MAX = 1_000;
/** A server whose metadata disk has waited so long is no good leader, whatever the others do. */
const STALL_MS = 1_000;

/** Whether a server with this fault should leave the lead to others. */
export const spoilsLead = ({ part, kind, disk }: Subject): boolean =>
  part === 'disk' ? disk === DiskUse.METADATA : kind !== 'unreachable';

/** Whether a server can tell from its own report that another one should lead. */
export function doubtsItself({ disks, checks }: ServerHealth): boolean {
  const isStuck = disks.some(
    ({ use, state, waitingMs }) =>
      use === DiskUse.METADATA && (state === DiskState.FAILED || waitingMs >= STALL_MS),
  );
  return isStuck || (checks.length > 1 && checks.every(({ losesFullFrames }) => losesFullFrames));
}

/**
 * The follower that shall lead. Undefined unless a majority of sound followers reaches it.
 * Otherwise each commit would still wait for the old leader, and an election could fail. Their own
 * reports count, and not Raft's view of them: the leader's streams to them may be stuck.
 */
export function successorOf(
  { voters, followers, reports }: Observation,
  isSuspect: (server: string) => boolean,
): string | undefined {
  const sound = followers.filter((id) => {
    const report = reports.get(id);
    if (report === undefined || report.ageMs > SUCCESSOR_REPORT_MS_MAX) return false;
    return report.health.mayLead && !doubtsItself(report.health) && !isSuspect(id);
  });
  const reaches = (from: string, to: string): boolean =>
    from === to || reports.get(from)!.health.checks.some(({ id, failures }) => id === to && failures === 0);
  return sound.find((id) => 2 * sound.filter((voter) => reaches(voter, id)).length > voters.length);
}
