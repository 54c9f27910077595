// @ts-check
/** The view of the clients: their load now, and the names that have access. */
import { number, showRows } from './cluster-tables.js';
import { bytes, cell, counted, make, note, showTiles, tableRow, warning } from './dom.js';
import { ask, polling } from './requests.js';
import { gauge } from './room.js';

/**
 * The parts of `GET /v1/clients` that the page shows. A rate is null while its client is silent.
 * @typedef {{
 *   operationsPerSecond: number | null, readBytesPerSecond: number | null,
 *   writtenBytesPerSecond: number | null, directory: string | null,
 *   user: { uid: number | null, name: string | null } | null
 * }} Load
 * @typedef {{
 *   machine: string | null, kind: string, mountPoint: string | null, key: string | null,
 *   silentMs: number | null, openFiles: number | null, load: Load | null
 * }} Session
 * @typedef {{
 *   name: string, readOnly: boolean, path: string, owner: { uid: number, gid: number } | null,
 *   rootSquash?: boolean,
 *   suspended: boolean, labels: string[]
 * }} Client
 */

/** Each answer costs the leader a scan of all locks and delegations. */
const INTERVAL_MS = 3_000;
/** A client pings four times a second. */
const SILENT_MS_MIN = 3_000;

export const refreshClients = polling(
  { id: 'clients', intervalMs: INTERVAL_MS },
  () => ask('/v1/clients'),
  show,
);

const perSecond = (/** @type {number} */ count) => `${bytes(Math.round(count))}/s`;
const operations = (/** @type {number} */ count) => `${Math.ceil(count).toLocaleString('en')}/s`;

/** @param {{ sessions: Session[], clients: Client[] | null }} answer */
function show({ sessions, clients }) {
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
  const rows = sessions.map((session) => sessionRow(session, all));
  showRows('sessions', rows, 'No client is connected.');
  const none =
    clients === null
      ? 'The cluster has not told this gateway. See: ringfs client list'
      : 'No name has a key of its own. Give a person a home with: ringfs client home NAME';
  showRows('names', clients?.map(clientRow) ?? [], none);
}

/**
 * @param {Session} session
 * @param {number} all operations per second of all clients
 */
function sessionRow({ machine, kind, mountPoint, key, silentMs, openFiles, load }, all) {
  const rate = (/** @type {number | null | undefined} */ value) =>
    number(typeof value === 'number' ? perSecond(value) : undefined);
  const user = load?.user && (load.user.name ?? `user ${load.user.uid}`);
  const what = [key && machine, mountPoint ?? kind.replace(/^gateway gateway$/, 'gateway')]
    .filter((part) => part)
    .join(', ');
  return tableRow(
    make('th', { scope: 'row', class: 'long' }, key ?? machine ?? 'unknown', ...note(what)),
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

/** @param {Client} client */
function clientRow({ name, readOnly, path, owner, rootSquash, suspended, labels }) {
  const may = readOnly ? 'read' : 'read, write';
  return tableRow(
    make('th', { scope: 'row', class: 'long' }, name),
    make('td', {}, suspended ? warning('suspended') : may),
    make('td', {}, path),
    make('td', {}, owner === null ? `anybody${rootSquash ? ' but root' : ''}` : `${owner.uid}:${owner.gid}`),
    cell('long', labels.join(', ') || 'none'),
  );
}
