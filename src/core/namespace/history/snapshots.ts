import { equalBytes } from '../../../base/bytes.ts';
import { isDirectory } from '../../../base/posix.ts';
import type {
  DeleteSnapshot,
  MoveSetting,
  RemoveSchedule,
  Schedule,
  Snapshot,
} from '../../../gen/ringfs/v1/namespace.ts';
import { CLUSTER_KEY, inodeKey, scheduleKey, snapshotKey } from '../keys.ts';
import { LEVEL, levelOf } from '../level.ts';
import {
  SCHEDULE_NAME_LENGTH_MAX,
  SCHEDULES_MAX,
  SNAPSHOT_NAME_LENGTH_MAX,
  SNAPSHOTS_MAX,
} from '../limits.ts';
import { isUnfinished, mirrorOf, SHOWN_SNAPSHOT, UNFINISHED } from '../mirror/row.ts';
import { done, refused } from '../outcome.ts';
import { ATTR, CLUSTER, SCHEDULE, SNAPSHOT } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { changeHistory, historyOf } from './totals.ts';

/** The rows of snapshots and schedules. A command that is sent again changes nothing. */

const NAME = /^[A-Za-z0-9][A-Za-z0-9._+-]*$/;

/** Why a snapshot or a schedule cannot have this name. Undefined: it can. */
export function nameProblem(name: string, lengthMax = SNAPSHOT_NAME_LENGTH_MAX): string | undefined {
  if (name.length > lengthMax) return `a name has at most ${lengthMax} characters`;
  return NAME.test(name)
    ? undefined
    : 'a name has ASCII letters, digits and . _ + -, and begins with a letter or a digit';
}

const SESSION_PREFIX = 'session:';

/** The `schedule` of a snapshot that ends with a session. No real schedule can have this name. */
export const scheduleOfSession = (session: number): string => `${SESSION_PREFIX}${session}`;

/** Undefined if the snapshot stays until it is deleted. */
export const sessionOf = ({ schedule }: Pick<Snapshot, 'schedule'>): number | undefined =>
  schedule.startsWith(SESSION_PREFIX) ? Number(schedule.slice(SESSION_PREFIX.length)) : undefined;

/** The value is the moment of the snapshot. */
export function createSnapshot(rows: Rows, index: number, snapshot: Snapshot): ApplyOutcome {
  const { name, root, request } = snapshot;
  const problem = nameProblem(name);
  if (problem !== undefined) return refused(index, 'EINVAL', problem);
  const known = rows.read(snapshotKey(name), SNAPSHOT);
  if (known !== undefined) {
    const isSame = equalBytes(known.request, request);
    return isSame
      ? done(index, known.moment, true)
      : refused(index, 'EEXIST', `there is a snapshot ${name} already`);
  }
  if (isUnfinished(mirrorOf(rows))) return refused(index, 'EBUSY', UNFINISHED);
  if (!isNamedDirectory(rows, root)) return refused(index, 'ENOENT', 'the directory was removed');
  const { snapshots } = historyOf(rows);
  if (snapshots >= SNAPSHOTS_MAX) {
    return refused(index, 'ENOSPC', `a cluster has at most ${SNAPSHOTS_MAX} snapshots`);
  }
  rows.write(snapshotKey(name), SNAPSHOT, { ...snapshot, request: request.slice(), moment: index });
  changeHistory(rows, index, { snapshots: snapshots + 1, lastMoment: index });
  return done(index, index);
}

/** The rows of its past stay until the leader proposes Forget. */
export function deleteSnapshot(rows: Rows, index: number, { name, moment }: DeleteSnapshot): ApplyOutcome {
  if (name === SHOWN_SNAPSHOT) return refused(index, 'EBUSY', 'the standby shows this snapshot');
  if (rows.read(snapshotKey(name), SNAPSHOT)?.moment !== moment) return done(index, 0, true);
  rows.del(snapshotKey(name));
  changeHistory(rows, index, { snapshots: historyOf(rows).snapshots - 1 });
  return done(index);
}

/** Adds a schedule, or replaces it. */
export function setSchedule(rows: Rows, index: number, schedule: Schedule): ApplyOutcome {
  const { name, root, everySeconds, keep } = schedule;
  const problem = nameProblem(name, SCHEDULE_NAME_LENGTH_MAX);
  if (problem !== undefined) return refused(index, 'EINVAL', problem);
  if (everySeconds === 0 || keep === 0) return refused(index, 'EINVAL', 'a schedule keeps something');
  if (!isNamedDirectory(rows, root)) return refused(index, 'ENOENT', 'the directory was removed');
  const known = rows.read(scheduleKey(name), SCHEDULE);
  if (known !== undefined && known.root !== root) {
    return refused(index, 'EEXIST', `the schedule ${name} is for another directory, which was ${known.path}`);
  }
  const schedules = historyOf(rows).schedules + Number(known === undefined);
  if (schedules > SCHEDULES_MAX) {
    return refused(index, 'ENOSPC', `a cluster has at most ${SCHEDULES_MAX} schedules`);
  }
  // A replica of release 0.4 drops the field that it does not know.
  const drops = levelOf(rows.read(CLUSTER_KEY, CLUSTER)) < LEVEL.scheduleStarts;
  rows.write(scheduleKey(name), SCHEDULE, drops ? { ...schedule, start: undefined } : schedule);
  changeHistory(rows, index, { schedules });
  return done(index);
}

/** See `moveSetting`. Undefined: `from` has no such schedule. */
export function moveSchedule(
  rows: Rows,
  index: number,
  { name, from, to, path }: MoveSetting,
): ApplyOutcome | undefined {
  const schedule = rows.read(scheduleKey(name), SCHEDULE);
  if (schedule?.root !== from) return undefined;
  rows.write(scheduleKey(name), SCHEDULE, { ...schedule, root: to, path });
  changeHistory(rows, index, {});
  return done(index);
}

/** Its snapshots stay. */
export function removeSchedule(rows: Rows, index: number, { name }: RemoveSchedule): ApplyOutcome {
  if (rows.read(scheduleKey(name), SCHEDULE) === undefined) return done(index, 0, true);
  rows.del(scheduleKey(name));
  changeHistory(rows, index, { schedules: historyOf(rows).schedules - 1 });
  return done(index);
}

export function isNamedDirectory(rows: Rows, ino: number): boolean {
  const attr = rows.read(inodeKey(ino), ATTR);
  return attr !== undefined && attr.nlink > 0 && isDirectory(attr);
}
