import { printable } from '../../text/terminal-text.ts';
import { formatDuration } from '../../text/values.ts';
import { ageText } from './faults.ts';
import { type Finding, ok, warning } from './finding.ts';
import type { ServerReport } from './server-report.ts';

const REPAIR_SHOWN_MS = 86_400_000;

/** What an operator should know of a cluster, although it is no reason to call it degraded. */
export function noticesOf(servers: readonly ServerReport[]): readonly Finding[] {
  return [
    ...servers.flatMap(setBackNotice),
    ...servers.flatMap(repairNotice),
    ...servers.flatMap(graceNotice),
    ...servers.flatMap(historyNotice),
    ...differentGraces(servers),
    ...servers.flatMap(suspensionNotice),
  ];
}

function repairNotice({ id, metadataRepair: repair }: ServerReport): readonly Finding[] {
  if (repair?.state !== 'done' || repair.ageMs > REPAIR_SHOWN_MS) return [];
  const what = `${id} fetched its metadata from the leader ${ageText(repair.ageMs)} ago: ${printable(repair.cause)}`;
  return [warning(what, 'unless you have replaced that disk, check it if this happens again')];
}

function setBackNotice({ id, raft }: ServerReport): readonly Finding[] {
  if (raft?.lostEntries?.regained !== true) return [];
  const { acknowledged, lastIndex } = raft.lostEntries;
  const what = `${id} was started from an older copy of its data, and has caught up: its log ended at ${lastIndex}, and it had acknowledged ${acknowledged}`;
  return [warning(what, 'check the copies of the blocks: ringfs fsck --fast')];
}

function suspensionNotice({ suspendedClients = 0 }: ServerReport): readonly Finding[] {
  if (suspendedClients === 0) return [];
  return [warning(`clients that a recovery has suspended: ${suspendedClients}`, 'see: ringfs client list')];
}

function historyNotice({ history }: ServerReport): readonly Finding[] {
  if (history?.hasGivenWay !== true) return [];
  return [warning('history is shorter than its retention, because space was short', 'add space')];
}

function graceNotice({ grace }: ServerReport): readonly Finding[] {
  if (grace === undefined) return [];
  const { graceMs, chosen, nearlyFull } = grace;
  const kept = `deleted data is kept for ${formatDuration(graceMs)}`;
  if (nearlyFull.length === 0) return chosen ? [ok(kept)] : [];
  const full = `space is short at ${nearlyFull.join(', ')}`;
  return chosen
    ? [warning(`${full}, and ${kept}`, 'add space, or give up what older dumps need: ringfs gc --now')]
    : [warning(`${full}, so ${kept} only`, 'nothing shortens a period that --gc-grace names')];
}

function differentGraces(servers: readonly ServerReport[]): readonly Finding[] {
  const members = servers.filter(({ raft, choices }) => raft !== null && choices !== undefined);
  if (new Set(members.map(({ choices }) => choices?.gcGraceMs)).size <= 1) return [];
  const list = members.map(({ id, choices }) => {
    const graceMs = choices?.gcGraceMs;
    return `${id} ${graceMs === undefined ? 'none' : formatDuration(graceMs)}`;
  });
  return [
    warning(
      `--gc-grace differs, and the longest holds: ${list.join(', ')}`,
      'give all metadata servers the same',
    ),
  ];
}
