/** What `ringfs status` and the alerts say of the scheduled backups. */

import { overdueMs } from '../../core/backups/rounds.ts';
import type { BackupFailure, BackupShown } from '../../gen/ringfs/v1/backup_schedules.ts';
import { ageText } from './faults.ts';
import { about, type Finding, warning } from './finding.ts';
import type { ServerReport } from './server-report.ts';

/** Servers with the same reason are named together. The first has made the last backup. */
export function failuresText(failures: readonly BackupFailure[]): string {
  const reasons = [...new Set(failures.map(({ reason }) => reason))];
  const serversWith = (reason: string): string[] =>
    failures.flatMap((each) => (each.reason === reason ? each.server : []));
  return reasons.map((reason) => `on ${serversWith(reason).join(', ')}: ${reason}`).join('; ');
}

function riskOf({ record }: BackupShown, nowMs: number): Finding | undefined {
  const { place, failures, attempt } = record!;
  const ageMs = overdueMs(record!, nowMs);
  if (failures.length > 0) {
    const again = 'it is tried again by itself, or now with: ringfs backup run';
    const advice = [failures[0]!.advice, again].filter((text) => text !== '').join('; ');
    return warning(`the backup job for ${place} has failed ${failuresText(failures)}`, advice);
  }
  if (ageMs === undefined) return undefined;
  const advice = attempt ? `see the log of ${attempt.server}, which is at work` : 'see the log of the leader';
  return warning(`no backup to ${place} has been finished for ${ageText(ageMs)}`, advice);
}

const TOPIC_OF_PLACE = 'backup ';

export function scheduledBackupRisks({ id, backups, nowMs = 0 }: ServerReport): Finding[] {
  if (backups?.isLocked === true) {
    const what = `no backups are made, because the key of ${id} does not open their schedules`;
    return [about('backups', warning(what, 'set them again: ringfs backup schedule PLACE'))];
  }
  return (backups?.schedules ?? []).flatMap((shown) => {
    const risk = riskOf(shown, nowMs);
    return risk === undefined ? [] : about(TOPIC_OF_PLACE + shown.record!.place, risk);
  });
}

/** For people who are no administrators. The risks of a schedule name its place and its errors. */
export function withoutPlaces(risks: readonly Finding[]): readonly Finding[] {
  const others = risks.filter(({ topic }) => topic?.startsWith(TOPIC_OF_PLACE) !== true);
  if (others.length === risks.length) return risks;
  const advice = 'an administrator sees why under Manage, or with: ringfs backup schedules';
  return [...others, { ...warning('a scheduled backup has failed, or is overdue', advice), isUpkeep: true }];
}

export function scheduledBackupNotes({ backups, nowMs = 0 }: ServerReport): string[] {
  return (backups?.schedules ?? []).flatMap(({ record }) => {
    const { place, attempt } = record!;
    if (attempt === undefined) return [];
    return `${attempt.server} has been backing up to ${place} for ${ageText(Math.max(0, nowMs - attempt.beganMs))}`;
  });
}
