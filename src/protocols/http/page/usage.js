// @ts-check
/** The view of usage: who and what fills the cluster, and the quotas. */
import { number, showRows } from './cluster-tables.js';
import {
  byId,
  bytes,
  cell,
  counted,
  encodeText,
  make,
  note,
  say,
  showCrumbs,
  showTiles,
  tableRow,
  timeOf,
  warning,
} from './dom.js';
import { ask, messageOf } from './requests.js';
import { fullness, gauge } from './room.js';

/**
 * The parts of `GET /v1/usage/PATH` that the page shows.
 * @typedef {import('./room.js').Quota & { id: number, name?: string | null, fromDefault?: string[] }} Row
 * @typedef {{ entries: Row[], count: number, total: Row | null, silentClients: number }} List
 * @typedef {{
 *   users: List, groups: List, directories: List, quotas: Row[],
 *   defaultQuota: { bytes: number | null, files: number | null }
 * }} Usage
 */

const QUOTAS_MAX = 100;

/** Percent-encoded, with a slash at its end. */
let folder = '/';
/** Ends the last request. */
let loading = new AbortController();

/**
 * An answer makes all mounts send their changes. So the view does not refresh by itself.
 * @param {string} path
 */
export async function showUsage(path) {
  folder = path;
  loading.abort();
  loading = new AbortController();
  const { signal } = loading;
  showCrumbs('usage-crumbs', folder, (each) => `#usage${each}`);
  try {
    show(await ask(`/v1/usage${folder}`, { signal }));
  } catch (error) {
    if (signal.aborted) return;
    showRows('by-folder', []);
    say(messageOf(error));
  }
}

/** @param {Usage} usage */
function show({ users, groups, directories, quotas, defaultQuota }) {
  const silent =
    users.silentClients === 0
      ? ''
      : `, without the last changes of ${counted(users.silentClients, 'client')}`;
  byId('usage-as-of').textContent = `As of ${timeOf(Date.now())}${silent}`;
  const limited = [
    ...quotas,
    ...users.entries.filter(({ id }) => !quotas.some((quota) => quota.type === 'user' && quota.id === id)),
  ];
  const tight = limited.filter((quota) => fullness(quota)?.warning).length;
  const limits = [
    ...(defaultQuota.bytes === null ? [] : [bytes(defaultQuota.bytes)]),
    ...(defaultQuota.files === null ? [] : [counted(defaultQuota.files, 'file')]),
  ];
  showTiles('usage-summary', [
    [folder === '/' ? 'Used by files' : 'Used in this folder', bytes(directories.total?.usedBytes ?? 0)],
    ['Users with files', String(users.count)],
    ['Quotas nearly full', tight === 0 ? '0' : warning(String(tight))],
    ['Default quota of a user', limits.join(', ') || 'none'],
  ]);
  showList('by-user', users, ownerOf, 'Nobody has files.');
  showList('by-group', groups, ownerOf, 'No group has files.');
  showList('by-folder', directories, (row) => folderOf(row, true), 'There are no folders in this one.');
  const ofFolders = quotas
    .filter(({ type }) => type === 'directory')
    .sort((a, b) => (fullness(b)?.share ?? 0) - (fullness(a)?.share ?? 0));
  const fullest = { entries: ofFolders.slice(0, QUOTAS_MAX), count: ofFolders.length };
  showList('quotas', fullest, (row) => folderOf(row, false), 'No folder has a quota. See: ringfs quota set');
}

/** @param {Row} row */
const ownerOf = ({ type, id, name }) =>
  name ? [name, make('span', { class: 'id' }, String(id))] : [`${type} ${id}`];

/**
 * @param {Row} row
 * @param {boolean} isShort only its last name
 */
function folderOf({ id, path }, isShort) {
  if (path === null) return [`inode ${id}`];
  const names = path.split('/').filter((name) => name !== '');
  const href = `#usage${['', ...names.map(encodeText), ''].join('/')}`;
  return [make('a', { href }, isShort ? (names.at(-1) ?? path) : path)];
}

/**
 * @param {string} id
 * @param {Pick<List, 'entries' | 'count'>} list
 * @param {(row: Row) => (Node | string)[]} headOf
 * @param {string} nothing
 */
function showList(id, { entries, count }, headOf, nothing) {
  const rows = entries.map((row) =>
    tableRow(
      make('th', { scope: 'row', class: 'long' }, ...headOf(row)),
      number(bytes(row.usedBytes)),
      quotaCell(row),
      number(row.usedFiles.toLocaleString('en')),
    ),
  );
  showRows(id, rows, nothing);
  byId(`${id}-note`).textContent =
    count > rows.length ? `These are the first ${rows.length} of ${count}.` : '';
}

/** @param {Row} row */
function quotaCell(row) {
  const full = fullness(row);
  if (full === undefined) return cell('none measured', ...note('none'));
  const remarks = [full.text, row.fromDefault?.length ? 'the default' : '', full.warning].filter(Boolean);
  return cell('long measured', gauge(full.share, full.warning), ...note(remarks.join(', ')));
}

export function startUsage() {
  byId('usage-refresh').addEventListener('click', () => {
    say('');
    showUsage(folder);
  });
}
