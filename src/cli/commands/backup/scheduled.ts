/** The commands for the backups that the cluster makes by itself. */

import { type ClusterFlags, clientOf } from '../../../admin/discovery/find-servers.ts';
import { backupsShown, recordOf, withRecord } from '../../../admin/settings/backup-schedules.ts';
import { scheduleReport } from '../../../admin/settings/schedule-report.ts';
import { holdsServices, TAKE_OVER } from '../../../core/namespace/restoration.ts';
import type { BackupShown } from '../../../gen/ringfs/v1/backup_schedules.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import { CliError } from '../../../text/cli-error.ts';
import { whenText } from '../../../text/local-time.ts';
import { didOrWould, dryRunJson, report } from '../../../text/output.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import { placeNameOf, schedulesOf } from './schedule-store.ts';

const POLL_INTERVAL_MS = 500;
const LOCKED = 'this key does not open the schedules of the backups';
const HELD = 'this cluster was restored and may be a drill, so it makes no scheduled backups';

const isOnHold = async (flags: ClusterFlags): Promise<boolean> =>
  holdsServices((await clientOf(flags).leaderStatus()).restore);

async function shownOf(flags: ClusterFlags, typed?: string): Promise<BackupShown[]> {
  const { schedules, isLocked } = backupsShown(await schedulesOf(flags).read());
  if (isLocked) throw new CliError(LOCKED, 'use the key of the cluster, or set them again');
  if (typed === undefined) return schedules;
  const named = schedules.filter(({ plan }) => plan!.place === placeNameOf(typed));
  if (named.length > 0) return named;
  throw new CliError(printable(`no backup to ${typed} is scheduled`), 'see: ringfs backup schedules');
}

function linesOf(shown: BackupShown, isHeld = false): string[] {
  const { place, endpoint, hasPassword, plan, last, failure, running, nextMs } = scheduleReport(
    shown,
    isHeld,
    Date.now(),
  );
  const when = (ms: number): string => whenText(new Date(ms));
  return [
    `${place}${endpoint === null ? '' : ` at ${endpoint}`}${hasPassword ? ', with a password' : ''}`,
    `  ${plan}`,
    last === null
      ? '  no backup has been made yet'
      : `  the last one began at ${when(last.beganMs)}, on ${last.server}`,
    ...(failure === null ? [] : [`  the last run has failed ${failure.what}`]),
    running === null
      ? `  the next one begins ${nextMs === null ? 'after a take-over' : `at ${when(nextMs)}`}`
      : `  ${running.server} has been at work since ${when(running.beganMs)}`,
  ].map(printable);
}

export async function runSchedules(flags: ClusterFlags): Promise<void> {
  const schedules = await shownOf(flags);
  const isHeld = schedules.length > 0 && (await isOnHold(flags));
  report(
    flags,
    { schedules },
    schedules.length === 0 ? ['no backup is scheduled'] : schedules.flatMap((each) => linesOf(each, isHeld)),
  );
  if (isHeld) warn(`${HELD}\n  ${TAKE_OVER}`);
}

export async function runUnschedule(typed: string, flags: ClusterFlags): Promise<void> {
  const place = placeNameOf(typed);
  const store = schedulesOf(flags);
  // Schedules that no key opens can only be removed together.
  if (!(await store.read()).isLocked) await shownOf(flags, typed);
  if (flags.dryRun !== true) {
    await store.change(async ({ settings, state }) => {
      const schedules = settings?.schedules.filter(({ plan }) => plan!.place !== place) ?? [];
      const records = state.records.filter((record) => record.place !== place);
      return { settings: schedules.length === 0 ? undefined : { schedules }, state: { records } };
    });
  }
  report(flags, { place, ...dryRunJson(flags) }, [
    printable(`${didOrWould(flags, 'ended', 'end')} the schedule of ${place}; its backups stay`),
  ]);
}

/** Waits for a whole round that begins after the call. */
export async function runNow(typed: string | undefined, flags: ClusterFlags): Promise<void> {
  const places = (await shownOf(flags, typed)).map(({ plan }) => plan!.place);
  if (places.length === 0) throw new CliError('no backup is scheduled', 'see: ringfs backup schedule --help');
  if (await isOnHold(flags)) throw new CliError(HELD, TAKE_OVER);
  await schedulesOf(flags).change(async ({ settings, state }) => ({
    settings,
    state: places.map((place) => ({ ...recordOf(state, place), isWanted: true })).reduce(withRecord, state),
  }));
  const isOver = ({ record }: BackupShown): boolean =>
    !record!.isWanted && record!.attempt === undefined && record!.tried.length === 0;
  let schedules = await shownOf(flags, typed);
  while (!schedules.every(isOver)) {
    await new SystemTimers().sleep(POLL_INTERVAL_MS);
    schedules = await shownOf(flags, typed);
  }
  report(
    flags,
    { schedules },
    schedules.flatMap((each) => linesOf(each)),
  );
  const failed = schedules.find(({ record }) => record!.failures.length > 0)?.record;
  if (failed === undefined) return;
  throw new CliError(
    printable(`the backup job for ${failed.place} has failed`),
    failed.failures[0]!.advice || undefined,
  );
}
