/** Risks that need an administrator soon, and that are no reason to keep a server running. */

import { WAY_NAMES, type Way } from '../../core/login/binding.ts';
import { LOCKOUT_SEC } from '../../core/login/lockouts.ts';
import { FINISH_RESTORE, isFilling, STILL_FILLING, TAKE_OVER } from '../../core/namespace/restoration.ts';
import { formatBytes } from '../../text/output.ts';
import { formatDuration } from '../../text/values.ts';
import { scheduledBackupRisks } from './backup-report.ts';
import { ageText } from './faults.ts';
import { about, type Finding, warning } from './finding.ts';
import { gatewayRisks } from './gateway-risks.ts';
import type { RingReport, ServerReport } from './server-report.ts';

const USED_PERCENT_MAX = 80;

export const alertTopic = (channel: string): string => `alerts ${channel}`;

export function upkeepRisks(servers: readonly ServerReport[], leader: ServerReport): Finding[] {
  const risks = [
    ...restoreRisk(leader),
    ...servers.flatMap(spaceRisk),
    ...scheduledBackupRisks(leader),
    ...backupRisk(leader),
    ...alertRisks(leader),
    ...gatewayRisks(servers, leader),
    ...loginRisks(leader),
    ...lockoutRisks(leader),
  ];
  return risks.map((risk) => ({ ...risk, isUpkeep: true }));
}

/** As in df(1), the room is what the node uses and what it can still get. */
const usedPercent = ({ usedBytes, availableBytes }: RingReport): number =>
  Math.floor((100 * usedBytes) / Math.max(1, usedBytes + availableBytes));

const isNearlyFull = (ring: RingReport): boolean => usedPercent(ring) >= USED_PERCENT_MAX;

/** A node that is full says so in its health. */
export function spaceRisk({ id, ring }: ServerReport): Finding[] {
  if (ring === null || ring.mode !== 'active' || ring.readOnly || !isNearlyFull(ring)) return [];
  const what = `${id} has used ${usedPercent(ring)} % of its room for blocks, and has ${formatBytes(ring.availableBytes)} free`;
  return [
    about(`${id} space`, warning(what, 'delete files, or add a disk or a block node; see: ringfs usage')),
  ];
}

function restoreRisk({ restore }: ServerReport): Finding[] {
  if (isFilling(restore)) return [warning(STILL_FILLING, FINISH_RESTORE)];
  if (restore === undefined || restore.heldServices.length === 0) return [];
  const what = `this cluster was restored and may be a drill, so its ${restore.heldServices.join(' and ')} are on hold`;
  return [warning(what, TAKE_OVER)];
}

function backupRisk({ alerts, lastBackups = [], nowMs = 0 }: ServerReport): Finding[] {
  const withinMs = 1_000 * (alerts?.backupWithinSeconds ?? 0);
  const last = lastBackups.find(({ path }) => path === '/');
  if (withinMs === 0 || (last !== undefined && nowMs - last.timeMs <= withinMs)) return [];
  const what =
    last === undefined
      ? 'no complete backup of the whole tree is known'
      : `the last complete backup is ${ageText(nowMs - last.timeMs)} old`;
  const advice = 'see why the backup has failed or has not run, and make one: ringfs backup create PLACE';
  return [about('backup', warning(`${what}, and one is due within ${formatDuration(withinMs)}`, advice))];
}

function loginRisks({ id, loginOutages }: ServerReport): Finding[] {
  return (loginOutages?.ways ?? []).map((way) => {
    const what =
      way === 'settings'
        ? `the key of ${id} does not open the settings of the login`
        : `${id} cannot check the people who log in by ${WAY_NAMES[way as Way]}`;
    const effect = 'so logins may fail, and a disabled person keeps her access';
    return about(`login ${way}`, warning(`${what}, ${effect}`, 'find the reason with: ringfs login show'));
  });
}

function lockoutRisks({ loginOutages }: ServerReport): Finding[] {
  return (loginOutages?.lockouts ?? []).map(({ way, barred, people, reason, advice }) => {
    const what = `the check of ${WAY_NAMES[way as Way]} has barred ${barred} of ${people} people, most often because ${reason}`;
    const end = `if they have left, revoke them, or this ends after ${formatDuration(LOCKOUT_SEC * 1_000)}`;
    return about(`lockout ${way}`, warning(what, `${advice}; ${end}; see: ringfs login show`));
  });
}

function alertRisks({ id, alerts }: ServerReport): Finding[] {
  return (alerts?.failures ?? []).map(({ channel }) => {
    const advice =
      channel === 'settings' ? 'set them again: ringfs alert set' : 'find the reason with: ringfs alert test';
    return about(alertTopic(channel), warning(`${id} cannot use the ${channel} of the alerts`, advice));
  });
}
