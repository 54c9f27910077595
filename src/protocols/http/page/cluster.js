// @ts-check

import { showCharts, startCharts } from './charts.js';
import { backupFindings, backupTile, watchBackups } from './cluster-backups.js';
import { showHistory } from './cluster-history.js';
import { showMirror } from './cluster-mirror.js';
import { eventRow, findingItem, mark, nodeRow, raftRow, serverRow, showRows } from './cluster-tables.js';
import { showTiers } from './cluster-tiers.js';
import { byId, bytes, make, note, remark, showTiles, timeOf, update } from './dom.js';
import { showHealth } from './health.js';
import { ask, polling } from './requests.js';
import { drawRing } from './ring.js';

/**
 * The parts of `GET /v1/activity` that the page shows.
 * @typedef {{ role: string, term: number, voters: string[], peers: { id: string }[] }} Raft
 * @typedef {{ blocksLeft: number, bytesLeft: number }} Drain
 * @typedef {{ walking: boolean, checkedBlocks: number, totalBlocks: number }} Repair
 * @typedef {{
 *   share: number, positions: string[], blocks: number, storedBytes: number, usedBytes: number,
 *   availableBytes: number, underReplicated: number, readOnly: boolean, mode: string,
 *   drain: Drain | null, repair: Repair | null, tierWork?: import('./cluster-tiers.js').TierWork
 * }} Ring
 * @typedef {{
 *   id: string, address: string, roles: string[], health: string, detail: string,
 *   raft: Raft | null, ring: Ring | null, uptimeMs?: number, rssBytes?: number, version?: string,
 *   history?: import('./cluster-history.js').History, tiers?: import('./cluster-tiers.js').Tier[],
 *   mirror?: import('./cluster-mirror.js').Mirror, metadataRepair?: { state: string },
 *   content?: { fileBytes: number }, cluster?: { level: number }, diskOf?: string,
 *   findings?: { seenByClients: { id: string, delayMs?: number }[] }
 * }} Server
 * @typedef {{ server: string, part: string, kind: string, actions: string[] }} Fault
 * @typedef {{ blocks: number, all: boolean, complete: boolean }} Lacking
 * @typedef {{
 *   health: string, leader: string | null, servers: Server[], mayFail: number,
 *   lackingCopies: Lacking, faults: Fault[], freeBytes?: number | null
 * }} Report
 * @typedef {{ state: 'ok' | 'warning' | 'failure', what: string, advice?: string }} Finding
 * @typedef {Finding & { atUnixMs: number }} Event
 * @typedef {{ perSecond: number, meanMs?: number }} Rate
 * @typedef {{
 *   commits?: Rate, reads?: Rate, gets?: Rate, puts?: Rate, behind?: number, usedBytes?: number
 * }} ServerPoint
 * @typedef {{ atUnixMs: number, servers: Record<string, ServerPoint> }} Point
 * @typedef {{
 *   report: Report, reportAtUnixMs: number, behind: Record<string, number>,
 *   absentPositions: Record<string, string[]>, findings: Finding[], points: Point[], events: Event[]
 * }} Activity
 */

/**
 * A node of the ring. `ring` is null if it is down.
 * @typedef {{ id: string, ring: Ring | null, positions: string[], color: number }} BlockNode
 */

/** The gateway asks the servers as often while a page is open. */
const LIVE_INTERVAL_MS = 1_000;
/** One hour, as in the gateway. */
const POINTS_MAX = 720;
const EVENTS_MAX = 50;
/** @type {Finding} */
const ALL_IS_WELL = { state: 'ok', what: 'Nothing. All is well.' };
/** @type {Finding} */
const NOT_KNOWN = {
  state: 'warning',
  what: 'The present state is not known.',
  advice: 'If this lasts, run on a server: ringfs status',
};

/** @type {Point[]} */
const points = [];
/** @type {Event[]} */
const events = [];
let paused = false;

/** The report whose figures are shown. @type {Report | undefined} */
let shown;

const view = {
  id: 'cluster',
  intervalMs: LIVE_INTERVAL_MS,
  isPaused: () => paused,
  stampOf: (/** @type {Activity} */ { reportAtUnixMs }) => reportAtUnixMs,
  onOld() {
    if (shown !== undefined) showSummary({ ...shown, health: 'unknown' });
    showHealth('');
    update(byId('findings'), findingItem(NOT_KNOWN));
  },
};
export const refreshCluster = polling(view, askActivity, showActivity);

function askActivity() {
  watchBackups();
  const last = points.at(-1)?.atUnixMs;
  return ask(last === undefined ? '/v1/activity' : `/v1/activity?after=${last}`);
}

/** @param {Activity} activity */
function showActivity(activity) {
  points.push(...activity.points);
  points.splice(0, points.length - POINTS_MAX);
  events.unshift(...activity.events.reverse());
  events.splice(EVENTS_MAX);
  const { report, reportAtUnixMs, behind } = activity;
  const findings = [...activity.findings, ...backupFindings()];
  const { servers } = report;
  const now = points.at(-1);
  if (now === undefined) return;
  byId('as-of').textContent = `As of ${timeOf(reportAtUnixMs)}`;
  shown = report;
  showSummary(report);
  const leader = servers.find(({ id }) => id === report.leader);
  showHistory(leader?.history);
  showMirror(leader?.mirror);
  showTiers(
    leader?.tiers ?? [],
    servers.flatMap(({ ring }) => ring?.tierWork ?? []),
  );
  showHealth(report.health);
  update(byId('findings'), ...(findings.length === 0 ? [ALL_IS_WELL] : findings).map(findingItem));
  const loadOf = (/** @type {{ id: string }} */ { id }) => now.servers[id] ?? {};
  const faultsOf = (/** @type {{ id: string }} */ { id }) =>
    report.faults.filter(({ server }) => server === id);
  const delays = new Map(leader?.findings?.seenByClients.map(({ id, delayMs }) => [id, delayMs]));
  const named = new Set(
    servers.flatMap(({ raft }) => (raft ? [...raft.voters, ...raft.peers.map(({ id }) => id)] : [])),
  );
  const members = servers.filter(({ id, raft }) => raft !== null || named.has(id) || named.size === 0);
  showRows(
    'raft',
    members.map((server) => raftRow(server, loadOf(server), behind[server.id], faultsOf(server))),
  );
  const nodes = blockNodes(activity);
  showRows(
    'nodes',
    nodes.map((node) =>
      nodeRow(node, loadOf(node), {
        allLack: report.lackingCopies.all,
        faults: faultsOf(node),
        delayMs: delays.get(node.id),
      }),
    ),
  );
  update(byId('ring'), drawRing(nodes));
  showRows('servers', servers.map(serverRow));
  showRows('events', events.map(eventRow), 'Nothing has changed since the gateway started.');
  showCharts(
    points,
    servers.map(({ id }) => id),
  );
}

/**
 * Without a leader, the report may lack a node that is down.
 * @param {Activity} activity
 * @returns {BlockNode[]}
 */
function blockNodes({ report: { servers }, absentPositions }) {
  const absent = new Map(Object.entries(absentPositions));
  const ids = new Set([...servers.map(({ id }) => id), ...absent.keys()]);
  return [...ids].flatMap((id, color) => {
    const ring = servers[color]?.ring ?? null;
    const positions = ring?.positions ?? absent.get(id);
    return positions === undefined ? [] : [{ id, ring, positions, color }];
  });
}

/** @param {Report} report */
function showSummary(report) {
  const { health, leader, servers, mayFail, lackingCopies, freeBytes } = report;
  const storedBytes = servers.reduce((total, { ring }) => total + (ring?.storedBytes ?? 0), 0);
  // A disk is a part of its server.
  const count = (some = servers) => new Set(some.map(({ id, diskOf }) => diskOf ?? id)).size;
  const healthy = count() - count(servers.filter((server) => server.health !== 'ok'));
  const { content, cluster } = servers.find(({ id }) => id === leader) ?? {};
  showTiles('summary', [
    ['Health', mark(health)],
    ['Healthy servers', `${healthy} of ${count()}`],
    ['Used by files', content === undefined ? 'unknown' : bytes(content.fileBytes)],
    ['Free for files', typeof freeBytes === 'number' ? bytes(freeBytes) : 'unknown', ...note('as df shows')],
    ['Lacking copies', lackingOf(lackingCopies)],
    ...backupTile(cluster?.level),
  ]);
  showTiles('raft-summary', [
    ['Leader', leader ?? 'none'],
    ['Metadata servers that may fail', String(mayFail)],
  ]);
  showTiles('ring-summary', [['Stored in all copies', bytes(storedBytes)]]);
}

/** @param {Lacking} lacking */
function lackingOf({ blocks, all, complete }) {
  if (blocks === 0 && complete) return '0';
  const count = blocks === 0 ? 'unknown' : `${blocks}${complete ? '' : '+'}`;
  const why = all ? 'every block' : complete ? 'repair makes them' : 'not all counted yet';
  const value = make('span', { class: `mark ${all ? 'bad' : 'warn'}` }, count);
  return make('span', {}, value, remark(why));
}

export function startCluster() {
  const pause = byId('pause');
  pause.addEventListener('click', () => {
    paused = !paused;
    pause.setAttribute('aria-pressed', String(paused));
    refreshCluster();
  });
  startCharts();
}

// These tables can scroll sideways, so the keyboard must reach them.
for (const scrolling of document.querySelectorAll('.wide')) scrolling.setAttribute('tabindex', '0');
