import { styleText } from 'node:util';
import type { ReportWithSpace } from '../../../admin/free-space.ts';
import type { ClusterReport } from '../../../admin/health/cluster-report.ts';
import { healthyText } from '../../../admin/health/disks.ts';
import { type Fault, faultFinding } from '../../../admin/health/faults.ts';
import { lineOf } from '../../../admin/health/finding.ts';
import { entriesBehind, type Load, loadBetween, type Rate, type Sample } from '../../../admin/health/load.ts';
import { tierWorkOf } from '../../../admin/health/server-report.ts';
import { sumOf } from '../../../admin/health/tier-report.ts';
import type { SessionReport } from '../../../admin/sessions.ts';
import { formatBytes, numbered, plainTable, TABLE_COLUMNS, wrap } from '../../../text/output.ts';
import { loadTable } from '../load-table.ts';

export interface FrameOptions {
  readonly columns: number;
  readonly rows: number;
  readonly colors: boolean;
}

export interface TopSample extends Sample {
  readonly report: Sample['report'] & Partial<ReportWithSpace>;
  /** The busiest first. Null: the leader did not tell. */
  readonly clients?: readonly SessionReport[] | null;
}

/** `ringfs sessions` shows all. */
const CLIENTS_MAX = 10;

type Color = 'green' | 'yellow' | 'red' | 'bold';

const percent = (part: number, whole: number): string =>
  whole === 0 ? '-' : `${Math.round((part / whole) * 100)} %`;
const perSecond = (rate: Rate | undefined): string => (rate === undefined ? '-' : rate.perSecond.toFixed(0));
const meanMs = (rate: Rate | undefined): string => rate?.meanMs?.toFixed(1) ?? '-';

/** Lines of `ringfs top`, cut to the size of the terminal. `events` has the newest last. */
export function frame(
  now: TopSample,
  before: Sample | undefined,
  events: readonly string[],
  { columns, rows, colors }: FrameOptions,
): readonly string[] {
  const paint = (color: Color, text: string): string =>
    colors ? styleText(color, text, { validateStream: false }) : text;
  const { health, leader, servers, faults, freeBytes } = now.report;
  const free = typeof freeBytes === 'number' ? `, ${formatBytes(freeBytes)} free for files` : '';
  const color = health === 'ok' ? 'green' : health === 'degraded' ? 'yellow' : 'red';
  const title = `${health}: ${healthyText(servers)}, leader ${leader ?? 'none'}${free}`;
  const load = loadBetween(before, now);
  const sections = [
    metadataTable(now.report, load),
    blockTable(now.report, load),
    tierTable(now.report),
    clientTable(now, columns),
  ];
  const body = [
    ...faultLines(faults, columns, rows).map((line) => paint('yellow', line)),
    ...sections.flatMap((lines) =>
      lines.map((line, i) => (i === 0 ? paint('bold', cut(line, columns)) : cut(line, columns))),
    ),
  ];
  const space = Math.max(0, rows - 1 - body.length);
  const told = events.slice(-space || events.length).map((event) => cut(event, columns));
  return [paint(color, cut(title, columns)), ...body, ...(space === 0 ? [] : told)].slice(0, rows);
}

const cut = (line: string, columns: number): string => line.trimEnd().slice(0, columns);

/**
 * Faults are wrapped, because their ends say what the cluster did. They take half the rows at most.
 */
function faultLines(faults: readonly Fault[], columns: number, rows: number): readonly string[] {
  const lines = faults.flatMap((fault) => wrap(`fault: ${lineOf(faultFinding(fault))}`, columns));
  return lines.slice(0, Math.floor(rows / 2)).map((line) => cut(line, columns));
}

type Loads = ReadonlyMap<string, Load>;

/** The most useful columns come first, because a narrow terminal cuts the others. */
function metadataTable(report: ClusterReport, loads: Loads): readonly string[] {
  const head = ['metadata', 'role', 'term', 'behind', 'commits/s', 'ms', 'reads/s', 'ms', 'memory', 'health'];
  const rows = report.servers
    .filter(({ raft, health, roles }) => raft !== null || health === 'down' || roles.includes('meta'))
    .map((server) => {
      const { id, raft, health, detail, rssBytes = 0 } = server;
      const behind = entriesBehind(report, id) ?? '-';
      // A server that repairs its replica runs without one.
      if (raft === null) {
        return [id, health === 'down' ? 'down' : '-', '-', behind, '-', '-', '-', '-', '-', detail];
      }
      const { commits, reads } = loads.get(id) ?? {};
      const load = [perSecond(commits), meanMs(commits), perSecond(reads), meanMs(reads)];
      return [
        id,
        raft.role,
        raft.term,
        behind,
        ...load,
        formatBytes(rssBytes),
        detail === '' ? health : detail,
      ];
    });
  return plainTable(head, rows);
}

/** A server times only its own part of a request. `client ms` includes its link and its queues. */
function blockTable(report: ClusterReport, loads: Loads): readonly string[] {
  const { servers, registry, lackingCopies, leader, faults } = report;
  const head = [
    'blocks',
    'used',
    'free',
    'full',
    'gets/s',
    'ms',
    'puts/s',
    'ms',
    'client ms',
    'lack copies',
    'state',
  ];
  const seen = servers.find(({ id }) => id === leader)?.findings?.seenByClients ?? [];
  const rows = servers.flatMap(({ id, ring }) => {
    if (ring === null) {
      const registered = registry?.nodes.some((node) => node.id === id && node.mode !== 'removed') === true;
      return registered ? [[id, ...head.slice(2).map(() => '-'), 'down']] : [];
    }
    const { gets, puts } = loads.get(id) ?? {};
    const { usedBytes, availableBytes, underReplicated, mode, drain } = ring;
    const state = drain === null ? mode : `${mode}, ${numbered(drain.blocksLeft, 'block')} left`;
    return [
      [
        id,
        formatBytes(usedBytes),
        formatBytes(availableBytes),
        percent(usedBytes, usedBytes + availableBytes),
        ...[perSecond(gets), meanMs(gets), perSecond(puts), meanMs(puts)],
        seen.find((peer) => peer.id === id)?.delayMs ?? '-',
        lackingCopies.all ? ring.blocks : underReplicated,
        detour(faults, id) ?? (ring.readOnly ? 'full' : state),
      ],
    ];
  });
  return plainTable(head, rows);
}

/** How the cluster gets along without a faulty node. Undefined if it uses the node as usual. */
function detour(faults: readonly Fault[], id: string): string | undefined {
  const actions = faults.flatMap((fault) => (fault.server === id ? fault.actions : []));
  if (actions.includes('left-ring')) return 'out of the ring';
  return actions.includes('avoided') ? 'avoided' : undefined;
}

function clientTable({ clients = [] }: TopSample, columns: number): readonly string[] {
  if (clients === null) return ['the load of clients is unknown, because no leader has answered'];
  if (clients.length === 0) return [];
  const more = clients.length - CLIENTS_MAX;
  return [
    ...loadTable(clients.slice(0, CLIENTS_MAX), Number.isFinite(columns) ? columns : TABLE_COLUMNS),
    ...(more > 0 ? [`${numbered(more, 'more client')}; see: ringfs sessions`] : []),
  ];
}

/** Nothing without tiers. The counts are those of all nodes since their starts. */
function tierTable({ servers, leader }: ClusterReport): readonly string[] {
  const tiers = servers.find(({ id }) => id === leader)?.tiers ?? [];
  const sum = (name: 'converted' | 'rebuilt' | 'drained'): number => sumOf(tierWorkOf(servers), name);
  const rows = tiers.map(({ name, blocks, storedBytes, margin, state }) => [
    name,
    blocks,
    formatBytes(storedBytes),
    margin ?? '-',
    ...(state === 'active' ? [sum('converted'), sum('rebuilt'), '-'] : ['-', '-', sum('drained')]),
    state,
  ]);
  const head = ['tiers', 'blocks', 'stored', 'may fail', 'converted', 'rebuilt', 'drained', 'state'];
  return rows.length === 0 ? [] : plainTable(head, rows);
}
