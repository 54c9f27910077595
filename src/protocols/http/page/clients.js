// @ts-check
/** The view of the clients, with their load now. */
import { number, showRows } from './cluster-tables.js';
import { byId, bytes, cell, counted, make, note, showTiles, tableRow, warning } from './dom.js';
import { ask, polling } from './requests.js';
import { gauge } from './room.js';

/**
 * The parts of `GET /v1/sessions` that the page shows. A rate is null while its client is silent.
 * @typedef {{
 *   operationsPerSecond: number | null, readBytesPerSecond: number | null,
 *   writtenBytesPerSecond: number | null, directory: string | null,
 *   user: { uid: number | null, name: string | null } | null
 * }} Load
 * @typedef {{
 *   machine: string | null, kind: string, mountPoint: string | null, key: string | null,
 *   silentMs: number | null, openFiles: number | null, load: Load | null
 * }} Session
 */

/** Each answer costs the leader a scan of all locks and delegations. */
const INTERVAL_MS = 3_000;
/** A client pings four times a second. */
const SILENT_MS_MIN = 3_000;
/** A phone would not keep up with thousands of rows. `ringfs sessions` has all. */
const ROWS_MAX = 200;
const KINDS = new Map([
  ['cli', 'a command'],
  ['library', 'a program'],
  ['warmup', 'a command that fills a cache'],
  ['gateway gateway', 'gateway'],
]);

function onOld() {
  byId('sessions-title').textContent = 'Connected at that time';
}

export const refreshClients = polling(
  { id: 'clients', intervalMs: INTERVAL_MS, onOld },
  () => ask('/v1/sessions'),
  show,
);

const perSecond = (/** @type {number} */ count) => `${bytes(Math.round(count))}/s`;
const operations = (/** @type {number} */ count) => `${Math.ceil(count).toLocaleString('en')}/s`;

/** @param {{ sessions: Session[], isWhole: boolean }} answer */
function show({ sessions, isWhole }) {
  const sum = (/** @type {'operationsPerSecond' | 'readBytesPerSecond' | 'writtenBytesPerSecond'} */ rate) =>
    sessions.reduce((total, { load }) => total + (load?.[rate] ?? 0), 0);
  const all = sum('operationsPerSecond');
  const told = (/** @type {string} */ text) =>
    sessions.some(({ load }) => load !== null) ? text : 'unknown';
  showTiles('clients-summary', [
    ['Connected', counted(sessions.length, 'client')],
    ['Operations', told(operations(all))],
    ['Reads', told(perSecond(sum('readBytesPerSecond')))],
    ['Writes', told(perSecond(sum('writtenBytesPerSecond')))],
  ]);
  const rows = sessions.slice(0, ROWS_MAX).map((session) => sessionRow(session, all));
  showRows('sessions', rows, 'No client is connected.');
  byId('sessions-title').textContent = 'Connected now';
  const order =
    rows.length < sessions.length
      ? `These are the busiest ${rows.length} clients.`
      : 'The busiest client is first.';
  const others = isWhole
    ? ''
    : ' This gateway has the key of a client, so it sees only the clients of that name.';
  byId('sessions-note').textContent = `${order} Rates cover five seconds.${others}`;
}

/**
 * What a client is, such as `gateway g1 on host1`.
 * @param {Session} session
 */
function describe({ machine, kind, mountPoint, key }) {
  const what = mountPoint === null ? (KINDS.get(kind) ?? kind) : `mount at ${mountPoint}`;
  return key === null || machine === null ? what : `${what} on ${machine}`;
}

/**
 * @param {Session} session
 * @param {number} all operations per second of all clients
 */
function sessionRow(session, all) {
  const { machine, key, silentMs, openFiles, load } = session;
  const rate = (/** @type {number | null | undefined} */ value) =>
    number(typeof value === 'number' ? perSecond(value) : undefined);
  const user = load?.user && (load.user.name ?? `user ${load.user.uid}`);
  return tableRow(
    make('th', { scope: 'row', class: 'long' }, key ?? machine ?? 'unknown', ...note(describe(session))),
    cell('long measured', ...loadOf(load, silentMs ?? 0, all)),
    rate(load?.readBytesPerSecond),
    rate(load?.writtenBytesPerSecond),
    user || load?.directory ? cell('long', user ?? '', ...note(load?.directory)) : cell('none', '–'),
    number(openFiles ?? undefined),
  );
}

/**
 * @param {Load | null} load
 * @param {number} silentMs
 * @param {number} all
 */
function loadOf(load, silentMs, all) {
  if (silentMs >= SILENT_MS_MIN) {
    return [warning(`silent for ${Math.floor(silentMs / 1000)} s`)];
  }
  const count = load?.operationsPerSecond ?? null;
  if (count === null) return note(load === null ? 'unknown before RingFS 0.4.0' : 'unknown');
  return [
    gauge(count / Math.max(1, all)),
    ...note(count === 0 ? 'idle' : `${counted(Math.ceil(count), 'operation')} a second`),
  ];
}
