// @ts-check
/** The view of usage: who and what fills the cluster, and the quotas. */
import { number, showRows } from './cluster-tables.js';
import {
  byId,
  bytes,
  cell,
  counted,
  make,
  markOld,
  note,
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
 * @typedef {import('./room.js').Quota & { id: number, name?: string | null, encoded?: string | null, fromDefault?: string[] }} Row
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
/** When the shown figures arrived. @type {number | undefined} */
let shownMs;

/**
 * An answer makes all mounts send their changes. So the view does not refresh by itself.
 * @param {string} path
 */
export async function showUsage(path) {
  const view = byId('usage');
  if (path !== folder || shownMs === undefined) {
    showRows('by-folder', [], 'Loading …');
    byId('by-folder-note').textContent = '';
    showTiles('usage-summary', []);
  }
  // On the way from folder to folder, a line at the top would make the tables jump.
  if (path === folder || shownMs === undefined) markOld(view, 'Loading …', shownMs);
  folder = path;
  loading.abort();
  loading = new AbortController();
  const { signal } = loading;
  showCrumbs('usage-crumbs', folder, (each) => `#usage${each}`);
  try {
    show(await ask(`/v1/usage${folder}`, { signal }));
    shownMs = Date.now();
    markOld(view, '');
  } catch (error) {
    if (signal.aborted) return;
    showRows('by-folder', [], messageOf(error));
    markOld(view, messageOf(error), shownMs);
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
  showList(
    'by-folder',
    directories,
    (row) => folderOf(row, true),
    'This folder is empty.',
    restOf(directories),
  );
  const ofFolders = quotas
    .filter(({ type }) => type === 'directory')
    .sort((a, b) => (fullness(b)?.share ?? 0) - (fullness(a)?.share ?? 0));
  const fullest = { entries: ofFolders.slice(0, QUOTAS_MAX), count: ofFolders.length };
  showList('quotas', fullest, (row) => folderOf(row, false), 'No folder has a quota. Set one under Manage.');
}

/** @param {Row} row */
const ownerOf = ({ type, id, name }) =>
  name ? [name, make('span', { class: 'id' }, String(id))] : [`${type} ${id}`];

/**
 * @param {Row} row
 * @param {boolean} isShort only its last name
 */
function folderOf({ path, encoded }, isShort) {
  if (path === null) return ['A folder whose path was not found'];
  if (!encoded) return [path];
  const names = path.split('/').filter((name) => name !== '');
  const href = `#usage${encoded.replace(/\/?$/, '/')}`;
  return [make('a', { href }, isShort ? (names.at(-1) ?? path) : path)];
}

/**
 * A row for what the listed folders lack of the total, with the way to those files.
 * @param {List} directories
 */
function restOf({ entries, count, total }) {
  const usedBytes = entries.reduce((rest, row) => rest - row.usedBytes, total?.usedBytes ?? 0);
  // The files of a folder count its subfolders, but not itself.
  const usedFiles = entries.reduce((rest, row) => rest - row.usedFiles - 1, total?.usedFiles ?? 0);
  if (usedBytes <= 0 && usedFiles <= 0) return [];
  const more = count > entries.length ? `, and ${counted(count - entries.length, 'smaller folder')}` : '';
  const link = make('a', { href: `#${folder}?largest` }, `Files directly in this folder${more}`);
  return [
    tableRow(
      make('th', { scope: 'row', class: 'long' }, link),
      number(bytes(Math.max(0, usedBytes))),
      cell('none measured', ...note('none')),
      number(Math.max(0, usedFiles).toLocaleString('en')),
    ),
  ];
}

/**
 * @param {string} id
 * @param {Pick<List, 'entries' | 'count'>} list
 * @param {(row: Row) => (Node | string)[]} headOf
 * @param {string} nothing
 * @param {HTMLTableRowElement[]} [more] rows at the end
 */
function showList(id, { entries, count }, headOf, nothing, more = []) {
  const rows = entries.map((row) =>
    tableRow(
      make('th', { scope: 'row', class: 'long' }, ...headOf(row)),
      number(bytes(row.usedBytes)),
      quotaCell(row),
      number(row.usedFiles.toLocaleString('en')),
    ),
  );
  showRows(id, [...rows, ...more], nothing);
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
  byId('usage-refresh').addEventListener('click', () => showUsage(folder));
}
