import { withAddresses } from '../../admin/discovery/cluster-choice.ts';
import { findServers } from '../../admin/discovery/find-servers.ts';
import { type ReportWithSpace, withFreeSpace } from '../../admin/free-space.ts';
import { scheduledBackupNotes } from '../../admin/health/backup-report.ts';
import { drainFinding, silentClientFindings } from '../../admin/health/cluster-findings.ts';
import { clusterReport, type ServerReport } from '../../admin/health/cluster-report.ts';
import { healthyText } from '../../admin/health/disks.ts';
import { lineOf } from '../../admin/health/finding.ts';
import { historyLine } from '../../admin/health/history-line.ts';
import { jobLines } from '../../admin/health/job-lines.ts';
import { mirrorLines } from '../../admin/health/mirror-report.ts';
import { noticesOf } from '../../admin/health/notices.ts';
import { tierWorkOf } from '../../admin/health/server-report.ts';
import { survivalOf } from '../../admin/health/survival.ts';
import { tierLines } from '../../admin/health/tier-report.ts';
import { isRejection, requireAnswer } from '../../admin/no-servers.ts';
import { instantOfMs, utcText } from '../../base/instant.ts';
import { CliError } from '../../text/cli-error.ts';
import { formatBytes, numbered, plainTable, printJson, wrap } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';
import type { StatusFlags } from '../definitions/administration.ts';

/** No line of `ringfs status` is longer. */
const STATUS_COLUMNS = 100;

const CELLS: Readonly<Record<string, Cell>> = {
  address: ({ address }) => address,
  health: ({ health }) => health,
  raft: ({ raft }) => raft?.role,
  term: ({ raft }) => raft?.term,
  applied: ({ raft }) => raft?.appliedIndex,
  share: ({ ring }) => (ring === null ? undefined : `${(ring.share * 100).toFixed(1)} %`),
  blocks: ({ ring }) => ring?.blocks,
  stored: ({ ring }) => (ring === null ? undefined : formatBytes(ring.storedBytes)),
  free: ({ ring }) => (ring === null ? undefined : formatBytes(ring.availableBytes)),
};

export async function runStatus(addresses: readonly string[] | undefined, flags: StatusFlags): Promise<void> {
  const report = await withFreeSpace(await clusterReport(findServers(withAddresses(addresses, flags))));
  const { health, servers } = report;
  if (flags.json === true) {
    printJson(report);
  } else if (!refusesAll(servers)) {
    process.stdout.write(statusText(report));
  }
  requireAnswer(servers);
  const isReady =
    health !== 'down' &&
    servers.every((each) => each.health === 'ok') &&
    report.risks.every(({ isUpkeep }) => isUpkeep);
  if ((flags.check === true && health !== 'ok') || (flags.ready === true && !isReady)) {
    throw new CliError(`the cluster is ${health}`);
  }
}

export function statusText(report: ReportWithSpace): string {
  const { health, leader, servers, risks } = report;
  const lines = [
    ...serverLines(servers),
    ...notesOn(report),
    ...risks.map((risk) => `risk: ${lineOf(risk)}`),
    `${health}: ${healthyText(servers)}, leader ${leader ?? 'none'}`,
  ];
  return `${lines.flatMap((line) => wrap(printable(line), STATUS_COLUMNS)).join('\n')}\n`;
}

/** A table would show these servers as down, although they run. */
export const refusesAll = (servers: readonly ServerReport[]): boolean =>
  servers.every(({ health }) => health === 'down') && servers.some(({ detail }) => isRejection(detail));

function diskNotes(servers: readonly ServerReport[]): string[] {
  return [...new Set(servers.flatMap(({ diskOf }) => diskOf ?? []))].map((server) => {
    const disks = servers.filter(({ diskOf }) => diskOf === server).map(({ id }) => id);
    return `${disks.join(', ')} ${disks.length === 1 ? 'is a disk' : 'are disks'} of ${server}`;
  });
}

/** Totals of the tree, from the server that has applied most. */
function contentNotes(servers: readonly ServerReport[]): string[] {
  const applied = ({ raft }: ServerReport): number => raft?.appliedIndex ?? 0;
  const [newest] = servers.filter(({ content }) => content).sort((a, b) => applied(b) - applied(a));
  if (newest?.content === undefined) return [];
  const { inodes, fileBytes, blockBytes } = newest.content;
  const once = blockBytes === undefined ? '' : `, ${formatBytes(blockBytes)} in different blocks`;
  const copies = servers.reduce((sum, { ring }) => sum + (ring?.storedBytes ?? 0), 0);
  return [
    `${numbered(inodes, 'directory', 'files and directories')}: ${formatBytes(fileBytes)}${once}, ${formatBytes(copies)} in all copies`,
  ];
}

/** Only the uppermost directory. The JSON has the others. */
function backupNotes({ lastBackups, backups }: ServerReport): string[] {
  if (lastBackups?.length === 0 && (backups?.schedules.length ?? 0) === 0) {
    return ['no backup is known; let the cluster make them with: ringfs backup schedule PLACE'];
  }
  return (lastBackups ?? [])
    .slice(0, 1)
    .map(({ path, timeMs }) => `the last backup of ${path} is as of ${utcText(instantOfMs(timeMs))}`);
}

/** Cache hits and losses of the present clients, since each of them has started. */
export function clientNotes({ clients }: Pick<ServerReport, 'clients'>): string[] {
  if (clients === undefined) return [];
  const { blockReads, memoryHits, diskHits, changesLost, bytesLost, conflicts = 0 } = clients;
  const notes: string[] = [];
  if (blockReads > 0) {
    notes.push(
      `clients have read blocks ${numbered(blockReads, 'time')}; cache hits: ${memoryHits} in memory, ${diskHits} on disk`,
    );
  }
  if (changesLost + bytesLost > 0) {
    notes.push(
      `clients have lost ${numbered(changesLost, 'change')} and ${formatBytes(bytesLost)} that were not synced; the log of the leader names them`,
    );
  }
  if (conflicts > 0) {
    notes.push(
      `clients have met ${numbered(conflicts, 'conflict')} after a pause; their files are kept as "NAME (conflict of HOST, ...)"; the log of the leader names the clients`,
    );
  }
  return notes;
}

/** Facts that have no column in the table, one line each. */
function notesOn(report: ReportWithSpace): string[] {
  const { servers, unusedAddresses, freeBytes } = report;
  return [
    ...diskNotes(servers),
    ...contentNotes(servers),
    ...(freeBytes === null ? [] : [`${formatBytes(freeBytes)} are free for files, as df shows`]),
    ...servers.flatMap(({ history }) => (history === undefined ? [] : [historyLine(history)])),
    ...servers.flatMap(backupNotes),
    ...servers.flatMap(scheduledBackupNotes),
    ...servers.flatMap(({ tiers = [] }) => tierLines(tiers, tierWorkOf(servers))),
    ...servers.flatMap(({ mirror }) => (mirror === undefined ? [] : mirrorLines(mirror))),
    ...servers.flatMap(clientNotes),
    ...servers.flatMap(silentClientFindings).map(lineOf),
    ...servers.flatMap(drainFinding).map(lineOf),
    ...jobLines(servers),
    ...keyNotes(servers),
    ...levelNotes(servers),
    ...noticesOf(servers).map((notice) => `note: ${lineOf(notice)}`),
    ...unusedAddresses.map(
      (address) => `note: nothing answers at ${address}, and the cluster has no server there`,
    ),
    ...survivalNotes(report),
  ];
}

/** With a failure, the risks say what is missing. */
function survivalNotes(report: ReportWithSpace): string[] {
  const hasFailure = report.health === 'down' || report.risks.some(({ state }) => state === 'failure');
  return hasFailure ? [] : [survivalOf(report).sentence];
}

/** Tells when an upgrade of all servers has not been finished. */
export function levelNotes(servers: readonly Pick<ServerReport, 'levelMax' | 'cluster'>[]): string[] {
  const level = Math.max(...servers.flatMap(({ cluster }) => cluster?.level ?? []));
  const known = Math.min(...servers.map(({ levelMax = 0 }) => levelMax));
  if (!Number.isFinite(level) || known <= level) return [];
  return [
    `note: the cluster has level ${level}, and all servers know level ${known}; to raise it, run: ringfs cluster upgrade`,
  ];
}

/** Says where people without a key get in. */
function keyNotes(servers: readonly ServerReport[]): string[] {
  const open = servers.filter(({ keys }) => keys === null).map(({ id }) => id);
  const notes = servers.flatMap(({ id, keys }) =>
    keys?.acceptsPlain === true
      ? [`${id} also takes connections without keys; open now: ${keys.plainConnections}`]
      : [],
  );
  if (servers.some(({ keys }) => keys?.oldFingerprint !== undefined)) {
    notes.push('a replaced cluster key still opens the cluster; see: ringfs key status');
  }
  if (open.length === 0) return notes;
  return [...notes, `no keys at ${open.join(', ')}: everybody who reaches the port may do everything`];
}

type Cell = (server: ServerReport) => string | number | undefined;

function tableOf(servers: readonly ServerReport[], columns: readonly string[]): string[] {
  const rows = servers.map((server) => [server.id, ...columns.map((name) => CELLS[name]?.(server) ?? '-')]);
  return plainTable(['server', ...columns], rows).map((line) => line.trimEnd());
}

/**
 * A row for each server, and below it what is wrong with each. With long names, the addresses get
 * lines of their own, and then the columns continue in further tables. The caller wraps the lines
 * that are not rows.
 */
function serverLines(servers: readonly ServerReport[]): string[] {
  const fits = (columns: readonly string[]): boolean =>
    tableOf(servers, columns).every((line) => line.length <= STATUS_COLUMNS);
  const hasAddresses = fits(['address', 'health']);
  const all = Object.keys(CELLS).filter((name) => hasAddresses || name !== 'address');
  const tables: string[][] = fits(all) ? [all] : [];
  for (const name of tables.length === 0 ? all : []) {
    const last = tables.at(-1);
    // If the columns need two tables, those about blocks stay together.
    if (last !== undefined && name !== 'share' && fits([...last, name])) last.push(name);
    else tables.push([name]);
  }
  return [
    ...tables.flatMap((columns) => [...tableOf(servers, columns), '']),
    ...(hasAddresses ? [] : servers.map(({ id, address }) => `${id} is at ${address}`)),
    ...servers.flatMap(({ id, health, detail }) => (detail === '' ? [] : `${id} is ${health}: ${detail}`)),
  ];
}
