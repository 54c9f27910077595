// @ts-check
import { showCharts, startCharts } from './charts.js';
import { absentNodeRow, eventRow, findingItem, mark, nodeRow, raftRow, serverRow } from './cluster-tables.js';
import { ask, byId, bytes, make, messageOf, say, timeOf, update } from './dom.js';
import { drawRing } from './ring.js';

/**
 * The parts of `GET /v1/activity` that the page shows.
 * @typedef {{ role: string, term: number }} Raft
 * @typedef {{ blocksLeft: number, bytesLeft: number }} Drain
 * @typedef {{ walking: boolean, checkedBlocks: number, totalBlocks: number }} Repair
 * @typedef {{
 *   share: number, positions: string[], blocks: number, storedBytes: number, fileBytes: number,
 *   availableBytes: number, underReplicated: number, readOnly: boolean, mode: string,
 *   drain: Drain | null, repair: Repair | null
 * }} Ring
 * @typedef {{
 *   id: string, address: string, roles: string[], health: string, detail: string,
 *   raft: Raft | null, ring: Ring | null, uptimeMs?: number, rssBytes?: number, version?: string
 * }} Server
 * @typedef {{ id: string, mode: string, absentPositions: string[] }} RegisteredNode
 * @typedef {{
 *   health: string, leader: string | null, servers: Server[], mayFail: number,
 *   registry: { nodes: RegisteredNode[] } | null
 * }} Report
 * @typedef {{ state: 'ok' | 'warning' | 'failure', what: string, advice?: string }} Finding
 * @typedef {Finding & { atUnixMs: number }} Event
 * @typedef {{ perSecond: number, meanMs?: number }} Rate
 * @typedef {{
 *   commits?: Rate, reads?: Rate, gets?: Rate, puts?: Rate, behind?: number, usedBytes?: number
 * }} ServerPoint
 * @typedef {{ atUnixMs: number, servers: Record<string, ServerPoint> }} Point
 * @typedef {{ report: Report, findings: Finding[], points: Point[], events: Event[] }} Activity
 */

/** The gateway asks the servers every 5 s. */
const LIVE_INTERVAL_MS = 2_000;
/** One hour, as in the gateway. */
const POINTS_MAX = 720;
const EVENTS_MAX = 50;

/** @type {Point[]} */
const points = [];
/** @type {Event[]} */
const events = [];
let shown = false;
let paused = false;
let asking = false;

/** @param {boolean} visible */
export function watchCluster(visible) {
  shown = visible;
  return refresh();
}

async function refresh() {
  if (!shown || paused || asking || document.hidden) return;
  asking = true;
  try {
    const last = points.at(-1)?.atUnixMs;
    /** @type {Activity} */
    const activity = await ask(last === undefined ? '/v1/activity' : `/v1/activity?after=${last}`);
    if (!shown) return;
    say('');
    points.push(...activity.points);
    points.splice(0, points.length - POINTS_MAX);
    events.unshift(...activity.events.reverse());
    events.splice(EVENTS_MAX);
    showActivity(activity);
  } catch (error) {
    if (shown) say(messageOf(error));
  } finally {
    asking = false;
  }
}

/** @param {Activity} activity */
function showActivity({ report, findings }) {
  const { servers } = report;
  const now = points.at(-1);
  if (now === undefined) return;
  byId('as-of').textContent = `As of ${timeOf(now.atUnixMs)}`;
  showSummary(report);
  showHealth(report.health);
  update(
    byId('findings'),
    ...(findings.length === 0
      ? [make('li', {}, make('span', { class: 'mark good' }, 'Nothing. All is well.'))]
      : findings.map(findingItem)),
  );
  const loadOf = (/** @type {Server} */ { id }) => now.servers[id] ?? {};
  const members = servers.filter(({ raft, health }) => raft !== null || health === 'down');
  update(byId('raft'), ...members.map((server) => raftRow(server, loadOf(server))));
  const absent = absentNodes(report);
  const nodes = servers.flatMap((server, i) => {
    if (server.ring !== null) return [nodeRow(server.id, server.ring, loadOf(server), i)];
    return absent.some(({ id }) => id === server.id) ? [absentNodeRow(server.id)] : [];
  });
  update(byId('nodes'), ...nodes);
  update(byId('ring'), drawRing(servers, absent));
  update(byId('servers'), ...servers.map(serverRow));
  const nothing = make(
    'tr',
    {},
    make('td', { colspan: '3' }, 'Nothing has changed since the gateway started.'),
  );
  update(byId('events'), ...(events.length === 0 ? [nothing] : events.map(eventRow)));
  showCharts(
    points,
    servers.map(({ id }) => id),
  );
}

/**
 * Block nodes that should have copies, and tell nothing of them.
 * @param {Report} report
 */
const absentNodes = ({ registry, servers }) =>
  (registry?.nodes ?? []).filter(
    ({ id, mode }) =>
      mode === 'active' && !servers.some((server) => server.id === id && server.ring !== null),
  );

/** @param {Report} report */
function showSummary(report) {
  const { health, leader, servers, mayFail } = report;
  const absent = absentNodes(report).map(({ id }) => id);
  const sum = (/** @type {'storedBytes' | 'availableBytes' | 'underReplicated'} */ key) =>
    servers.reduce((total, { ring }) => total + (ring?.[key] ?? 0), 0);
  const healthy = servers.filter((server) => server.health === 'ok').length;
  /** @type {[string, Node | string][]} */
  const parts = [
    ['Health', mark(health)],
    ['Servers', `${healthy} of ${servers.length} healthy`],
    ['Leader', leader ?? 'none'],
    ['Voters that may fail', String(mayFail)],
    ['Copies stored', bytes(sum('storedBytes'))],
    ['Free for copies', bytes(sum('availableBytes'))],
    [
      'Lacking copies',
      absent.length === 0
        ? String(sum('underReplicated'))
        : make('span', { class: 'mark bad' }, `those on ${absent.join(', ')}`),
    ],
  ];
  update(
    byId('summary'),
    ...parts.map(([name, value]) => make('div', {}, make('dt', {}, name), make('dd', {}, value))),
  );
}

/** @param {string} health */
function showHealth(health) {
  update(byId('health'), mark(health));
}

/** Shows in the corner whether the gateway can use the cluster. */
export async function watchHealth() {
  try {
    const response = await fetch('/healthz');
    const [word = ''] = (await response.text()).trim().split(':');
    showHealth(word);
  } catch {
    showHealth('the gateway does not answer');
  }
}

export function startCluster() {
  const pause = byId('pause');
  pause.addEventListener('click', () => {
    paused = !paused;
    pause.setAttribute('aria-pressed', String(paused));
    refresh();
  });
  document.addEventListener('visibilitychange', refresh);
  setInterval(refresh, LIVE_INTERVAL_MS);
  startCharts();
}

// These tables scroll on narrow screens, so the keyboard must reach them.
for (const scrolling of document.querySelectorAll('.wide')) scrolling.setAttribute('tabindex', '0');
