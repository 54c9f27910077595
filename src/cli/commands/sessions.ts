import { askLeader } from '../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import {
  askForSessions,
  busiestFirst,
  type ItemReport,
  type SessionReport,
  SILENT_MS_MIN,
  sessionReports,
} from '../../admin/sessions.ts';
import { CliError } from '../../text/cli-error.ts';
import { timeText } from '../../text/local-time.ts';
import { fittedTable, formatBytes, numbered, plainTable, report, TABLE_COLUMNS } from '../../text/output.ts';
import { warn } from '../../text/terminal-text.ts';
import type { SessionsFlags } from '../definitions/diagnosis.ts';
import { loadTable, whatOf } from './load-table.ts';

/** Lists the sessions of the cluster, or one with all that it holds. Throws CliError. */
export async function runSessions(id: number | undefined, flags: SessionsFlags): Promise<void> {
  const request = { session: id, withItems: id !== undefined || flags.long === true };
  const cluster = clientOf(flags);
  const found = await askForSessions(cluster, request);
  if (id !== undefined && found.sessions.length === 0) {
    throw new CliError(`there is no session ${id}`, 'see: ringfs sessions');
  }
  const sessions = await sessionReports(found.sessions, request.withItems, cluster);
  report(flags, { sessions, incomplete: found.incomplete }, sessionLines(sessions));
  if (found.incomplete) warn('there is more than one answer holds; name one session: ringfs sessions ID');
}

/** Ends the session of a silent client. Throws CliError. */
export async function runEvict(id: number, flags: ClusterFlags): Promise<void> {
  await askLeader(clientOf(flags), 'evict', { session: id });
  report(flags, { evicted: id }, `evicted session ${id}; its locks and directories are free`);
}

export function sessionLines(sessions: readonly SessionReport[]): readonly string[] {
  const active = busiestFirst(sessions).filter(({ load }) => load?.operationsPerSecond !== 0);
  const items = sessions.flatMap(({ id, items = [] }) => items.map((item) => [id, ...itemCells(item)]));
  const silent = sessions
    .filter(({ silentMs }) => (silentMs ?? 0) >= SILENT_MS_MIN)
    .map(({ id, silentMs }) => `session ${id} has been silent for ${Math.floor((silentMs ?? 0) / 1000)} s`);
  const restarted = sessions.flatMap(({ id, restarts }) =>
    restarts ? [`session ${id} has had ${numbered(restarts, 'restart')} of its worker`] : [],
  );
  return [
    ...(sessions.length === 0 ? [] : sessionTable(sessions)),
    ...(active.length === 0 ? [] : ['', ...loadTable(active), ...(items.length === 0 ? [''] : [])]),
    ...(items.length === 0 ? [] : ['', ...plainTable(['session', 'has', 'pid', 'bytes', 'of'], items), '']),
    ...restarted,
    ...silent,
    numbered(sessions.length, 'session'),
  ].map((line) => line.trimEnd());
}

/** What a session holds gets more rows if the table would be too wide. */
function sessionTable(sessions: readonly SessionReport[]): readonly string[] {
  const head = ['session', 'machine', 'pid', 'what', 'key', 'version', 'since', 'holds'];
  const rowsOf = (each: SessionReport, [first = '-', ...more]: readonly string[]): (string | number)[][] => [
    [
      each.id,
      each.machine ?? '?',
      each.pid ?? '?',
      whatOf(each),
      each.key ?? '-',
      each.version ?? '?',
      timeText(new Date(each.since)).slice(0, -3),
      first,
    ],
    ...more.map((part) => [...head.slice(1).map(() => ''), part]),
  ];
  const wide = plainTable(
    head,
    sessions.flatMap((each) => rowsOf(each, [holdings(each).join(', ') || '-'])),
  );
  if (wide.every((line) => line.trimEnd().length <= TABLE_COLUMNS)) return wide;
  return fittedTable(
    head,
    sessions.flatMap((each) => rowsOf(each, holdings(each))),
    [1, 3, 4],
  );
}

function holdings({ openFiles, unsentBytes, locks, awaitedLocks, delegations }: SessionReport): string[] {
  const counts: readonly [number | null, string][] = [
    [openFiles, 'open file'],
    [locks, 'lock'],
    [awaitedLocks, 'awaited lock'],
    [delegations, 'delegation'],
  ];
  const parts = counts.flatMap(([count, what]) => (count ? [numbered(count, what)] : []));
  return [...parts, ...(unsentBytes ? [`${formatBytes(unsentBytes)} unsent`] : [])];
}

function itemCells({
  type,
  ino,
  path,
  exclusive,
  awaited,
  pid,
  start,
  end,
}: ItemReport): (string | number)[] {
  const file = path ?? `inode ${ino}`;
  if (type === 'delegation') return [type, '-', '-', file];
  const what = `${awaited === true ? 'a wait for ' : ''}${exclusive === true ? 'write' : 'read'} lock (${type})`;
  return [what, pid || '-', start === 0 && end === null ? 'all' : `${start}-${end ?? 'end'}`, file];
}
