// @ts-check
import { me } from './account.js';
import {
  byId,
  bytes,
  counted,
  decodeText,
  encodeText,
  folderOf,
  make,
  nameIn,
  plainButton,
  question,
  say,
} from './dom.js';
import { chosen, dropped } from './picked.js';
import { ask, messageOf, Refusal } from './requests.js';
import { unfinished, uploadFile } from './upload-file.js';
import { NoRoom } from './upload-room.js';

/** Files that are sent at the same time. A browser opens six connections, and the page needs some. */
const AT_ONCE = 3;

/**
 * @typedef {{
 *   path: string, file: File, replace: boolean, sent: number, stop: AbortController
 * }} Upload
 */

/** @type {Upload[]} */
let waiting = [];
/** @type {Set<Upload>} */
const running = new Set();
/** Uploads whose names are taken. @type {Upload[]} */
let taken = [];
/** Uploads whose names have a file of the same size and time. @type {Upload[]} */
let alike = [];
/** Of the uploads since the list was last empty. */
let sums = { files: 0, bytes: 0, doneFiles: 0, doneBytes: 0, startMs: 0 };
/** Called when files have arrived. */
let changed = () => {};

/**
 * Uploads files and folders into `folder`.
 * @param {string} folder
 * @param {import('./picked.js').Picked[]} picked
 */
async function add(folder, picked) {
  if (running.size === 0) sums = { files: 0, bytes: 0, doneFiles: 0, doneBytes: 0, startMs: Date.now() };
  const pathOf = (/** @type {string[]} */ names) => `${folder}${names.map(encodeText).join('/')}`;
  const files = picked.flatMap(({ names, file }) => (file ? [{ path: pathOf(names), file }] : []));
  for (const { path, file } of files) {
    waiting.push({ path, file, replace: false, sent: 0, stop: new AbortController() });
    sums.files++;
    sums.bytes += file.size;
  }
  fill();
  // Files make their folders. Only an empty one is made by itself.
  const made = new Set(
    picked.flatMap(({ names, file }) => (file ? names.map((_, end) => pathOf(names.slice(0, end))) : [])),
  );
  for (const { names, file } of picked) {
    const path = pathOf(names);
    if (file !== undefined || made.has(path)) continue;
    await ask(`/v1/mkdir${path}?parents&inherit`, { method: 'POST' }).catch((error) =>
      showFailure(path, error),
    );
  }
  if (files.length === 0) changed();
}

/** Starts as many uploads as may run. */
function fill() {
  while (running.size < AT_ONCE) {
    const next = waiting.shift();
    if (next === undefined) break;
    running.add(next);
    run(next);
  }
  showTotal();
}

/** @param {Upload} upload */
async function run(upload) {
  const { path, file, replace, stop } = upload;
  const { signal } = stop;
  const name = nameIn(path);
  const bar = make('progress', { max: '1', value: '0', 'aria-label': `Upload of ${name}` });
  const figure = make('span', {}, bytes(file.size));
  const cancel = plainButton('Cancel', name, () => stop.abort());
  const row = make('li', {}, make('span', { class: 'cut', title: name }, name), bar, figure, cancel);
  byId('transfers-list').append(row);
  const onBytes = (/** @type {number} */ sent) => {
    upload.sent = sent;
    bar.value = file.size === 0 ? 1 : sent / file.size;
    figure.textContent = `${Math.floor(bar.value * 100)} % of ${bytes(file.size)}`;
    showTotal();
  };
  const onWait = (/** @type {string} */ reason) => {
    figure.textContent = reason;
  };
  try {
    const outcome = await uploadFile(path, file, { replace, signal, onBytes, onWait });
    if (outcome === 'taken') taken.push(upload);
    if (outcome === 'alike') alike.push(upload);
  } catch (error) {
    if (!signal.aborted) showFailure(path, error, () => again(upload));
    const left = unfinished.list().find((one) => one.path === path);
    // Parts count for the quota of their owner, who cannot see them.
    const isOver =
      signal.aborted || error instanceof NoRoom || (error instanceof Refusal && error.code === 'EDQUOT');
    if (isOver && left !== undefined) await unfinished.discard(left.id).catch(() => undefined);
  }
  row.remove();
  running.delete(upload);
  sums.doneFiles++;
  sums.doneBytes += file.size;
  fill();
  if (running.size === 0) await finish();
}

/** @param {Upload} upload */
function again({ path, file, replace }) {
  waiting.push({ path, file, replace, sent: 0, stop: new AbortController() });
  sums.files++;
  sums.bytes += file.size;
  fill();
}

/**
 * A folder that is uploaded again need not be sent again. But size and time do not prove that the
 * content is equal, so the user decides.
 * @param {Upload[]} these
 */
function showAlike(these) {
  const [first] = these;
  if (first === undefined) return;
  const isOne = these.length === 1;
  const what = isOne ? first.path : counted(these.length, 'file');
  const text = isOne
    ? 'Not sent: a file of this name, size and time is there already.'
    : 'Not sent: files of these names, sizes and times are there already.';
  const replace = () => {
    for (const upload of these) again({ ...upload, replace: true });
  };
  const row = note(what, text, [
    plainButton('Replace anyway', what, replace),
    plainButton('Dismiss', what, () => {}),
  ]);
  if (isOne) return;
  const names = make('ul', { tabindex: '0', 'aria-label': 'Files that were not sent' });
  for (const { path } of these) names.append(make('li', {}, decodeText(path)));
  row.append(make('details', {}, make('summary', {}, 'Which files?'), names));
}

/** Shows the new files, and asks once for all names that are taken. */
async function finish() {
  changed();
  showAlike(alike);
  alike = [];
  const these = taken;
  taken = [];
  if (these.length === 0) return;
  const names = these.slice(0, 5).map(({ path }) => `“${nameIn(path)}”`);
  const more = these.length > names.length ? ` and ${these.length - names.length} more` : '';
  const text = `These names exist with other content: ${names.join(', ')}${more}.`;
  if (!(await question({ title: 'Replace?', text, confirm: 'Replace', danger: true }))) return;
  for (const upload of these) again({ ...upload, replace: true });
}

function cancelAll() {
  waiting = [];
  taken = [];
  for (const { stop } of running) stop.abort();
}

function showTotal() {
  const { files, bytes: total, doneFiles, doneBytes, startMs } = sums;
  const sent = [...running].reduce((sum, upload) => sum + upload.sent, doneBytes);
  const active = running.size > 0;
  byId('transfers-total').hidden = !active;
  showList();
  if (!active) return;
  const share = total === 0 ? doneFiles / files : sent / total;
  byId('transfers-bar', HTMLProgressElement).value = share;
  const seconds = ((Date.now() - startMs) / 1000) * (1 / share - 1);
  const left = share > 0.02 && seconds > 5 ? `, ${timeLeft(seconds)} left` : '';
  byId('transfers-text').textContent =
    `${doneFiles} of ${files} files, ${bytes(sent)} of ${bytes(total)}${left}`;
}

/** @param {number} seconds */
const timeLeft = (seconds) =>
  seconds < 90 ? `${Math.ceil(seconds / 5) * 5} s` : `${Math.ceil(seconds / 60)} min`;

function showList() {
  const { children } = byId('transfers-list');
  byId('transfers').hidden = running.size === 0 && children.length === 0;
}

/**
 * A line that stays until the user has read it.
 * @param {string} path
 * @param {string} text
 * @param {HTMLElement[]} buttons
 */
function note(path, text, buttons) {
  const name = make('span', { class: 'cut', title: decodeText(path) }, nameIn(path));
  const row = make('li', { class: 'noted' }, name, make('span', {}, text), make('span', {}, ...buttons));
  for (const one of buttons) one.addEventListener('click', () => row.remove());
  for (const one of buttons) one.addEventListener('click', showList);
  byId('transfers-list').append(row);
  showList();
  return row;
}

/**
 * @param {string} path
 * @param {unknown} error
 * @param {() => void} [retry]
 */
function showFailure(path, error, retry) {
  const buttons = retry === undefined ? [] : [plainButton('Try again', path, retry)];
  note(path, messageOf(error), [...buttons, plainButton('Dismiss', path, () => {})]);
}

/** Names the uploads that a reload has interrupted. The browser cannot read their files by itself. */
function showUnfinished() {
  for (const { id, path } of unfinished.list()) {
    const discard = () => unfinished.discard(id).catch((error) => showFailure(path, error));
    const folder = decodeText(folderOf(path));
    const text = `was interrupted. Upload it to ${folder} again, and it goes on.`;
    note(path, text, [plainButton('Discard', path, discard), plainButton('Later', path, () => {})]);
  }
}

/**
 * @param {{ folder: () => string, changed: () => void }} view
 */
export function startUploads(view) {
  changed = view.changed;
  for (const kind of ['files', 'folder']) {
    const input = byId(`upload-${kind}-input`, HTMLInputElement);
    byId(`upload-${kind}`).addEventListener('click', () => input.click());
    input.addEventListener('change', () => {
      add(view.folder(), chosen(input));
      input.value = '';
    });
  }
  byId('transfers-cancel').addEventListener('click', cancelAll);
  const section = byId('files');
  const isFixed = () => me.readOnly || section.classList.contains('in-past');
  section.addEventListener('dragover', (event) => {
    if (event.dataTransfer?.types.includes('Files') !== true) return;
    event.preventDefault();
    if (isFixed()) event.dataTransfer.dropEffect = 'none';
    else section.classList.add('dropping');
  });
  section.addEventListener('dragleave', () => section.classList.remove('dropping'));
  section.addEventListener('drop', async (event) => {
    event.preventDefault();
    section.classList.remove('dropping');
    if (isFixed() || event.dataTransfer === null) return;
    const folder = view.folder();
    /** @type {string[]} */
    const unread = [];
    const picked = await dropped(event.dataTransfer, (names) => unread.push(names.join('/')));
    if (unread.length > 0)
      say('The browser cannot read these files or folders, so they are not uploaded:', unread);
    await add(folder, picked);
  });
  addEventListener('beforeunload', (event) => {
    if (running.size > 0 && !me.isLeaving) event.preventDefault();
  });
  showUnfinished();
}
