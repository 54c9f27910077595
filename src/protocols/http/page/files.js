// @ts-check
import { me } from './account.js';
import { download, makeDirectory, moveTo, remove, rename, restoreAll } from './changes.js';
import { byId, bytes, counted, say, showCrumbs, timeOf, update, visible } from './dom.js';
import { EntryTable } from './entry-table.js';
import { FolderWatch } from './folder-watch.js';
import { share } from './links.js';
import { comparison, fileUrl, firstEntries, folderHash } from './listing.js';
import { chooseTime, showDeleted, showTime, showVersions, startPast } from './past.js';
import { startPreview } from './preview.js';
import { messageOf, Refusal } from './requests.js';
import { showRoom } from './room.js';
import { search } from './search.js';
import { startUploads } from './uploads.js';

/** @typedef {import('./listing.js').Entry} Entry */

const PAGE_ENTRIES = 200;
/** “Select all” keeps each entry in memory, and an action makes a request for each. */
const SELECTED_MAX = 100_000;
/** The folder is listed again at most this often, to show the changes of other clients. */
const FOLLOW_INTERVAL_MS = 2_000;
/** The pause is at least this many times as long as the last listing, so that a large folder costs little. */
const FOLLOW_PAUSE_FACTOR = 4;
const UNLISTED =
  'You do not have permission to see what is in this folder. If it is a drop box, you can still upload files.';

/** Path of the shown folder, percent-encoded, with a slash at its end. */
let folder = '/';
/** The past that is shown. Undefined: the present. @type {string | undefined} */
let at;
/** The text of the search whose results are shown. Empty while the folder is shown. */
let searched = '';
/** @type {import('./listing.js').Order} */
let order = { column: 'name', reverse: false };
/** Entries that the user has asked to see. */
let count = PAGE_ENTRIES;
/** Ends the current listing or search. Late answers to older ones are ignored. */
let current = new AbortController();
/** When the folder is listed again, by `performance.now()`. */
let followAtMs = Number.POSITIVE_INFINITY;
/** Whether the message of the page is about a failed listing, and so ends with a good one. */
let failed = false;
/** When the shown entries arrived, and how many the folder had. */
let listed = { atUnixMs: 0, total: 0 };
const changes = new FolderWatch();
/** @type {EntryTable} */
let table;

/**
 * @param {string} path
 * @param {string | undefined} when
 * @param {boolean} largestFirst
 */
export async function showFolder(path, when, largestFirst) {
  if (largestFirst) order = { column: 'size', reverse: true };
  showOrder();
  folder = path;
  at = when;
  byId('then-said').textContent = '';
  void showTime(folder, at);
  byId('search-input', HTMLInputElement).value = '';
  showCrumbs('crumbs', folder, (each) => folderHash(each, at));
  await restart();
}

/** Shows the beginning of the folder, or what the user searches in it. */
async function restart() {
  searched = byId('search-input', HTMLInputElement).value.trim();
  count = PAGE_ENTRIES;
  table.show([], folder);
  ended('', 0);
  byId('listing').hidden = false;
  byId('search-status').textContent = '';
  byId('search-stop').hidden = true;
  await refresh();
}

/** Shows the same again, after a change by the user. */
async function refresh() {
  say('');
  await load(table.kept);
}

/** @param {string[]} kept */
async function load(kept) {
  current.abort();
  current = new AbortController();
  followAtMs = Number.POSITIVE_INFINITY;
  await (searched === '' ? list(kept, current.signal) : find(current.signal));
}

/**
 * @param {string[]} kept
 * @param {AbortSignal} signal
 */
async function list(kept, signal) {
  const startMs = performance.now();
  changes.listing();
  try {
    const { entries, total, realPath } = await firstEntries(folder, { order, count, kept, at, signal });
    if (signal.aborted) return;
    // History knows files only by their real paths. Without this, it would seem to be empty here.
    if (realPath !== undefined && at === undefined) {
      return location.replace(folderHash(realPath.replace(/\/?$/, '/')));
    }
    if (failed) say('');
    failed = false;
    listed = { atUnixMs: Date.now(), total };
    table.show(entries, folder, total);
    if (at === undefined) showRoom(folder);
    const empty = `This folder is empty.${me.readOnly ? '' : ' Upload files, or drop them here.'}`;
    ended(at === undefined ? empty : 'This folder was empty.', total);
  } catch (error) {
    if (signal.aborted || !showFailure(error)) return;
  }
  const nowMs = performance.now();
  followAtMs = nowMs + Math.max(FOLLOW_INTERVAL_MS, FOLLOW_PAUSE_FACTOR * (nowMs - startMs));
}

/**
 * Returns whether to try again later.
 * @param {unknown} error
 */
function showFailure(error) {
  const { code = '', status = 0 } = error instanceof Refusal ? error : {};
  if (code === 'ENOTDIR' && table.entries.length === 0 && !failed) {
    location.replace(fileUrl({ path: folder.slice(0, -1), at }));
    return false;
  }
  if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(code)) table.show([], folder);
  failed = true;
  if (code === 'ENOENT' && error instanceof Refusal) {
    say('');
    ended(whyAbsent(error), 0);
    return true;
  }
  const reason = code === 'EACCES' && at === undefined && !me.readOnly ? UNLISTED : messageOf(error);
  const isEmpty = table.entries.length === 0;
  say(isEmpty ? reason : `This list is old, from ${timeOf(listed.atUnixMs)}. ${reason}`);
  ended('', isEmpty ? 0 : listed.total);
  // The user has declined to log in.
  return status !== 401;
}

/** @param {Refusal} refusal */
function whyAbsent({ reason }) {
  if (at === undefined) return 'This folder does not exist. It may have been renamed, moved or deleted.';
  if (reason.startsWith('There is no such file')) return 'This folder did not exist at that time.';
  return 'History has not kept this folder for that time. Choose a later time, or a snapshot.';
}

/**
 * All entries of the folder, for “Select all”. After a failure, it says so and gives none.
 * @param {AbortSignal} signal
 */
async function allEntries(signal) {
  const only = `Only the ${table.entries.length.toLocaleString('en')} entries that are shown are selected.`;
  try {
    if (listed.total <= SELECTED_MAX) {
      const wanted = { order, count: Number.POSITIVE_INFINITY, kept: [], at, signal };
      return (await firstEntries(folder, wanted)).entries;
    }
    say(`${only} This folder is too large to select all. Select the folder itself in the one above.`);
  } catch (error) {
    if (!signal.aborted) say(`${only} ${messageOf(error)}`);
  }
  return [];
}

function follow() {
  const isShown = !document.hidden && !byId('files').hidden && searched === '' && at === undefined;
  changes.watch(isShown && !failed ? folder : undefined);
  if (isShown && changes.isStale && performance.now() >= followAtMs) load(table.kept);
}

/** @param {AbortSignal} signal */
async function find(signal) {
  const status = byId('search-status');
  byId('search-stop').hidden = false;
  /** @type {Entry[]} */
  const found = [];
  // The results of an earlier run stay until this one has ended.
  const growing = table.entries.length === 0;
  const show = () => {
    if (signal === current.signal) table.show(found.sort(comparison(order)), folder);
  };
  const showing = setInterval(() => growing && show(), 200);
  /** @type {import('./search.js').Progress} */
  let last = { looked: 0 };
  try {
    await search(folder, searched, signal, (line) => {
      if ('path' in line) found.push(line);
      else last = line;
      status.textContent = `Looked at ${last.looked.toLocaleString('en')} entries …`;
    });
  } catch (error) {
    if (!signal.aborted) say(messageOf(error));
  }
  clearInterval(showing);
  // A new search has begun.
  if (signal !== current.signal) return;
  show();
  const remarks = [
    `${counted(found.length, 'result')}.`,
    last.complete === undefined ? 'The search did not reach its end, so there may be more.' : '',
    last.complete === false ? 'There are more results. Search for a longer part of the name.' : '',
    last.denied ? `You may not look into ${counted(last.denied, 'folder')}.` : '',
  ];
  status.textContent = remarks.filter((text) => text !== '').join(' ');
  byId('search-stop').hidden = true;
  const isSure = last.complete === true && !last.denied;
  ended(isSure ? `Nothing below this folder has “${searched}” in its name.` : 'Nothing was found.', 0);
}

/**
 * @param {string} nothing what an empty table means
 * @param {number} total entries of the folder
 */
function ended(nothing, total) {
  const { length } = table.entries;
  byId('more').hidden = length >= total;
  byId('shown').textContent =
    length >= total ? '' : `${length.toLocaleString('en')} of ${total.toLocaleString('en')} entries`;
  byId('listing').hidden = true;
  byId('nothing').textContent = visible(nothing);
  byId('nothing').hidden = nothing === '' || length > 0 || !byId('message').hidden;
}

function showSelection() {
  const { selected } = table;
  const size = selected.reduce(
    (sum, one) => sum + (one.type === 'file' ? one.size : (one.usage?.apparentBytes ?? 0)),
    0,
  );
  const text =
    selected.length === 0 ? 'Nothing selected' : `${selected.length.toLocaleString('en')} selected`;
  // Some folders have no sums.
  const isKnown = selected.every(({ type, usage }) => type !== 'directory' || usage !== undefined);
  const sized = size === 0 ? text : `${text}, ${isKnown ? '' : 'over '}${bytes(size)}`;
  update(byId('selected-count'), table.isSelecting ? 'Selecting all …' : sized);
  const [one, some] = [selected.length === 1, selected.length > 0];
  const kept = some && selected.every((entry) => entry.kept !== false);
  const now = at === undefined;
  const changeable = now && !me.readOnly;
  byId('files').classList.toggle('selecting', some);
  const usable = {
    download: kept,
    versions: one && selected[0]?.type !== 'directory',
    restore: kept && !now,
    share: one && now && ['file', 'directory'].includes(selected[0]?.type ?? ''),
    rename: one && changeable,
    move: some && changeable,
    delete: some && changeable,
  };
  for (const [id, is] of Object.entries(usable))
    byId(id, HTMLButtonElement).disabled = !is || table.isSelecting;
}

/** The selected entries without a row may be gone after a change. */
async function afterChange() {
  if (table.selected.length > table.selection.rows.length) table.selection.only([]);
  await refresh();
}

function startActions() {
  const actions = {
    download: () => download(table.selected, folder, searched === '' && table.isAllSelected),
    versions: () => table.selected.slice(0, 1).map(showVersions),
    restore: async () => update(byId('then-said'), visible(await restoreAll(table.selected))),
    share: () => table.selected.slice(0, 1).map(share),
    deleted: () => showDeleted(folder),
    earlier: () => chooseTime(folder),
    rename: () => table.selected.slice(0, 1).map((entry) => rename(entry, refresh)),
    move: () => moveTo(table.selected, folder, afterChange),
    delete: () => remove(table.selected, afterChange),
  };
  for (const [id, act] of Object.entries(actions)) byId(id).addEventListener('click', act);
  // On a narrow screen, these buttons are a menu.
  const menu = byId('folder-actions');
  menu.addEventListener('click', () => menu.togglePopover?.(false), { capture: true });
  byId('entries').addEventListener('keydown', ({ key, target }) => {
    const id = { Delete: 'delete', F2: 'rename' }[key];
    const row = /** @type {Element} */ (target).closest('tr');
    if (id === undefined || row === null) return;
    if (table.selected.length === 0) table.selection.only([row]);
    byId(id).click();
  });
}

const heads = /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll('[data-sort]'));

function showOrder() {
  const direction = order.reverse ? 'descending' : 'ascending';
  for (const head of heads) {
    if (head.dataset.sort === order.column) head.setAttribute('aria-sort', direction);
    else head.removeAttribute('aria-sort');
  }
}

/** A click sorts by a column, and a second click reverses. Sizes and times begin with the largest. */
function startSorting() {
  for (const head of heads) {
    const column = head.dataset.sort ?? '';
    head.addEventListener('click', () => {
      order = {
        column,
        reverse: column === order.column ? !order.reverse : ['size', 'mtime'].includes(column),
      };
      showOrder();
      if (searched === '') refresh();
      else table.show(table.entries.sort(comparison(order)), folder);
    });
  }
}

export function startFiles() {
  table = new EntryTable(showSelection, allEntries);
  startActions();
  startSorting();
  startPreview();
  startPast(refresh);
  startUploads({ folder: () => folder, changed: () => load(table.kept) });
  byId('more').addEventListener('click', () => {
    count = table.entries.length + PAGE_ENTRIES;
    refresh();
  });
  byId('make-directory').addEventListener('click', () => makeDirectory(folder, refresh));
  byId('search').addEventListener('submit', (event) => {
    event.preventDefault();
    restart();
  });
  // The browser's button that empties the field.
  byId('search-input', HTMLInputElement).addEventListener('search', (event) => {
    if (/** @type {HTMLInputElement} */ (event.target).value === '') restart();
  });
  byId('search-stop').addEventListener('click', () => current.abort());
  // The timers of a hidden page run seldom.
  document.addEventListener('visibilitychange', follow);
  setInterval(follow, FOLLOW_INTERVAL_MS / 4);
}
