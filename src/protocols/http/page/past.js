// @ts-check
/** Dialogs about the past: the versions of a file, the deleted entries of a folder, and times. */
import {
  byId,
  bytes,
  cell,
  dateOf,
  decodeText,
  make,
  plainButton,
  question,
  remark,
  tableRow,
  visible,
} from './dom.js';
import { withIcon } from './icons.js';
import { openLayer } from './layers.js';
import { fileUrl, folderHash, UPLOADS, userName } from './listing.js';
import { preview } from './preview.js';
import { ask, messageOf, Refusal, request } from './requests.js';

/** @typedef {import('./listing.js').Entry} Entry */
/**
 * An item of `/v1/history` or `/v1/deleted`.
 * @typedef {{
 *   event: 'version' | 'deleted' | 'moved', type: string, time: string | null, at: string | null,
 *   snapshots: string[], current: boolean, entry: Omit<Entry, 'path'> | null,
 *   by: { client: string | null, key: string | null, uid: number | null }
 * }} Version
 * @typedef {Version & { name: string, encoded: string }} Deleted
 * @typedef {{ rows: HTMLElement[], note: string, more?: () => void, moved?: { text: string, show: () => void } }} Content
 */

/** Shows the folder again. */
let changed = async () => {};
/** Ends the request of the dialog. */
let loading = new AbortController();

/**
 * Opens the dialog, or fills it anew.
 * @param {string} title
 * @param {string[]} heads of the first two columns
 * @param {(signal: AbortSignal) => Promise<Content>} load
 */
async function show(title, [first = '', second = ''], load) {
  const dialog = byId('past', HTMLDialogElement);
  const [rows, note, more] = [byId('past-rows'), byId('past-note'), byId('past-more')];
  loading.abort();
  loading = new AbortController();
  const { signal } = loading;
  const moved = byId('past-moved');
  const isOther = byId('past-title').textContent !== visible(title);
  byId('past-title').textContent = visible(title);
  byId('past-first').textContent = first;
  byId('past-second').textContent = second;
  if (!dialog.open || isOther) {
    if (rows.contains(document.activeElement)) byId('past-close').focus();
    rows.replaceChildren();
    for (const element of [byId('past-table'), more, moved]) element.hidden = true;
    tell('');
  }
  note.textContent = 'Loading …';
  if (!dialog.open) openLayer(dialog);
  /** @type {Content} */
  const content = await load(signal).catch((error) => ({ rows: [], note: messageOf(error) }));
  if (signal.aborted) return;
  // The button that has the focus is about to go.
  if (rows.contains(document.activeElement)) byId('past-close').focus();
  rows.replaceChildren(...content.rows);
  note.textContent = visible(content.note);
  byId('past-table').hidden = content.rows.length === 0;
  more.hidden = content.more === undefined;
  more.onclick = content.more ?? null;
  moved.hidden = content.moved === undefined;
  moved.textContent = content.moved?.text ?? '';
  moved.onclick = content.moved?.show ?? null;
}

/** @param {string} text */
function tell(text, isFailure = false) {
  byId('past-said').textContent = visible(text);
  byId('past-said').className = isFailure ? 'bad' : 'good';
}

/**
 * Asks before it leaves out files that history has not kept. Undefined if the user declines.
 * @param {string} url with a query
 * @returns {Promise<{ replaced: string | null, skipped: { count: number }, earlier?: string, partial?: true,
 *   settings?: { kind: string, path: string, problem?: string }[] } | undefined>}
 */
async function bringBack(url, isFolder = false) {
  try {
    return await ask(url, { method: 'POST' });
  } catch (error) {
    if (!isFolder || !(error instanceof Refusal) || error.code !== 'ENODATA') throw error;
    const title = 'Some files were not kept';
    if (!(await question({ title, text: error.message, confirm: 'Bring back the others' }))) return undefined;
    return await ask(`${url}&skipMissing`, { method: 'POST' });
  }
}

/**
 * Puts an entry of the past in its place. Resolves with what has happened, for people.
 * @param {Entry} entry
 */
export async function restore({ path, name, type, at = '' }) {
  const url = `/v1/restore${path}?at=${encodeURIComponent(at)}`;
  const done = await bringBack(url, type === 'directory').catch(async (error) => {
    if (!(error instanceof Refusal) || error.code !== 'EEXIST') throw error;
    const text = `“${name}” exists. The present one stays beside the old one, under another name.`;
    if (!(await question({ title: 'Restore?', text, confirm: 'Restore' }))) return undefined;
    return await bringBack(`${url}&replace&keepExtension`, type === 'directory');
  });
  if (done === undefined) return '';
  // In a full quota, the replaced entry keeps its name and goes to another folder.
  const last = done.replaced?.split('/').at(-1);
  const aside = last === name ? done.replaced : last;
  return `Restored “${name}”.${aside === undefined ? '' : ` What had its name is now “${aside}”.`}${lostSettings(done)}`;
}

/** @param {{ settings?: { kind: string, path: string, problem?: string }[] }} done */
function lostSettings({ settings = [] }) {
  return settings
    .filter(({ problem }) => problem !== undefined)
    .map(({ kind, path, problem }) => ` The ${kind} of “${path}” no longer applies: ${problem}.`)
    .join('');
}

/**
 * A button for a change. The dialog and the folder are loaded again after it.
 * @param {string} text
 * @param {string} what for a screen reader
 * @param {() => Promise<string>} work
 * @param {() => Promise<void>} reload
 */
function changeButton(text, what, work, reload) {
  const click = async () => {
    button.disabled = true;
    await work().then(tell, (error) => tell(messageOf(error), true));
    await Promise.all([byId('past', HTMLDialogElement).open && reload(), changed()]);
  };
  const button = plainButton(text, what, click);
  button.classList.add('changing');
  return button;
}

/**
 * The version as an entry that can be read.
 * @param {Version} version
 * @param {string} path
 * @returns {Entry[]}
 */
function readable({ entry, at, current }, path) {
  if (entry === null || (at === null && !current)) return [];
  return [{ ...entry, path, at: current ? undefined : (at ?? undefined) }];
}

/**
 * @param {Entry} entry
 * @param {Entry[]} all among which the preview goes
 * @param {string} what for a screen reader
 */
function lookButtons(entry, all, what) {
  const plain = (/** @type {string} */ text) => ({ class: 'plain', 'aria-label': `${text} ${what}` });
  if (entry.type === 'directory') {
    return [make('a', { ...plain('Open'), href: folderHash(`${entry.path}/`, entry.at) }, 'Open')];
  }
  if (entry.type !== 'file') return [];
  return [
    plainButton('Preview', what, () => preview(all, entry)),
    make('a', { ...plain('Download'), href: fileUrl(entry, 'download') }, 'Download'),
  ];
}

/**
 * Where a change was made, for people. Processes have names such as `host:123:/mnt`.
 * @param {string} client
 */
function placeOf(client) {
  const [, machine, kind = ''] = /^([^:]*):\d+:(.*)$/s.exec(client) ?? [];
  if (machine === undefined) return client;
  return kind.startsWith('gateway') ? 'through the gateway' : `on ${machine}`;
}

/**
 * @param {Version} version
 * @param {(Node | string)[]} head
 * @param {(Node | string)[]} second
 * @param {Node[]} actions
 */
function rowOf({ entry, by: { client, key, uid } }, head, second, actions) {
  const who = [...new Set([key, uid === null ? null : userName(uid)])]
    .filter((part) => part !== null)
    .join(' as ');
  return tableRow(
    make('th', { scope: 'row' }, ...head),
    make('td', {}, ...second),
    cell('number', entry?.type === 'file' ? bytes(entry.size) : '–'),
    cell('who', who, remark(placeOf(client ?? ''))),
    cell('acts', ...actions),
  );
}

const timeOf = (/** @type {Version} */ { time }) => (time === null ? 'unknown time' : dateOf(time));
const notKept = () => remark('not kept');

/** @param {Pick<Entry, 'path' | 'name'>} file */
export function showVersions(file) {
  const reload = () => showVersions(file);
  return show(`Versions of “${file.name}”`, ['When', 'What'], async (signal) => {
    /** @type {{ versions: Version[], complete: boolean }} */
    const { versions, complete } = await ask(`/v1/history${file.path}`, { signal });
    const entries = versions.map((one) => (one.event === 'version' ? readable(one, file.path) : []));
    const rows = versions.map((version, i) => {
      const { event, current, snapshots } = version;
      const what = `the version of ${timeOf(version)}`;
      const actions = (entries[i] ?? []).flatMap((entry) => [
        ...lookButtons(entry, entries.flat(), what),
        ...(current ? [] : [changeButton('Restore', what, () => restore(entry), reload)]),
      ]);
      const kinds = { version: current ? 'Present' : 'Version', deleted: 'Deleted', moved: 'Moved away' };
      const pinned = snapshots.length === 0 ? [] : [remark(`in ${snapshots.join(', ')}`)];
      const isGap = event === 'version' && actions.length === 0;
      return rowOf(version, [timeOf(version)], [kinds[event], ...pinned], isGap ? [notKept()] : actions);
    });
    const none = rows.length === 0 ? 'Neither history nor a snapshot knows this file.' : '';
    return { rows, note: complete ? none : `These are the newest ${rows.length}.` };
  });
}

/**
 * Entries that were only renamed or moved have a list of their own, without Undelete.
 * @param {string} folder
 * @param {{ after?: string, isAgain?: boolean, isMoved?: boolean }} [wanted] `after` is the `next` of the
 *   page before, and `isAgain` is set after an undeletion
 * @returns {Promise<void>}
 */
export function showDeleted(folder, wanted = {}) {
  const { after, isAgain = false, isMoved = false } = wanted;
  const reload = () => showDeleted(folder, { ...wanted, isAgain: true });
  const title = `${isMoved ? 'Renamed or moved' : 'Deleted'} from ${decodeText(folder)}`;
  return show(title, ['Name', isMoved ? 'When' : 'Deleted'], async (signal) => {
    const query = after === undefined ? '' : `?after=${encodeURIComponent(after)}`;
    /** @type {{ deleted: Deleted[], next: string | null }} */
    const { deleted: page, next } = await ask(`/v1/deleted${folder}${query}`, { signal });
    const lost = page.filter(({ encoded }) => !UPLOADS.test(`${folder}${encoded}`));
    const deleted = lost.filter(({ event }) => (event === 'moved') === isMoved);
    const entries = deleted.map((one) => readable(one, `${folder}${one.encoded}`));
    const all = entries.flat();
    const rows = deleted.map((one, i) => {
      const { name, type, encoded } = one;
      const path = `${folder}${encoded}`;
      const undelete = async () => {
        const done = await bringBack(`/v1/undelete${path}?`, type === 'directory');
        if (done === undefined) return '';
        const more = ' More was deleted from it shortly before, and is not back.';
        return `“${name}” is back.${done.earlier === undefined && done.partial !== true ? '' : more}${lostSettings(done)}`;
      };
      const versions = plainButton('Versions', `of ${name}`, () => showVersions({ path, name }));
      const actions = [
        ...(entries[i]?.flatMap((entry) => lookButtons(entry, all, name)) ?? []),
        ...(type === 'directory' ? [] : [versions]),
        ...(isMoved
          ? []
          : [entries[i]?.length === 1 ? changeButton('Undelete', name, undelete, reload) : notKept()]),
      ];
      return rowOf(one, [withIcon({ name, type }, make('span', {}, name))], [timeOf(one)], actions);
    });
    const none = isAgain
      ? 'Nothing else was deleted here.'
      : 'History knows of nothing that was deleted here.';
    const isWhole = after === undefined && next === null;
    const others = lost.length - deleted.length;
    const text = isMoved
      ? 'Show the deleted ones'
      : `Show ${others} that ${others === 1 ? 'was' : 'were'} renamed or moved`;
    const toOthers = { text, show: () => showDeleted(folder, { after, isMoved: !isMoved }) };
    return {
      rows,
      note: rows.length > 0 ? '' : isWhole ? none : 'This part of the list has none.',
      more: next === null ? undefined : () => showDeleted(folder, { after: next, isMoved }),
      moved: isMoved || others > 0 ? toOthers : undefined,
    };
  });
}

/** Lets the user choose a time or a snapshot. @param {string} folder */
export async function chooseTime(folder) {
  const input = byId('when-input', HTMLInputElement);
  const local = (/** @type {number} */ ms) =>
    new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
  input.value = local(Date.now() - 10 * 60_000);
  byId('when-form').onsubmit = () => {
    location.hash = folderHash(folder, new Date(input.value).toISOString());
  };
  byId('when-snapshots').replaceChildren();
  openLayer(byId('when', HTMLDialogElement));
  try {
    /** @type {{ snapshots: { name: string, time: string }[], complete: boolean }} */
    const { snapshots, complete } = await ask(`/v1/snapshots${folder}`);
    const items = snapshots.map(({ name, time }) =>
      make('li', {}, make('a', { href: folderHash(folder, name) }, name), remark(dateOf(time))),
    );
    if (items.length === 0) return;
    const text = complete ? 'Or a snapshot:' : `Or one of the newest ${items.length} snapshots:`;
    byId('when-snapshots').replaceChildren(make('p', {}, text), make('ul', {}, ...items));
  } catch (error) {
    byId('when-snapshots').replaceChildren(
      make('p', {}, `The snapshots cannot be listed. ${messageOf(error)}`),
    );
  }
}

/**
 * Says above the list which time it shows.
 * @param {string} folder
 * @param {string | undefined} at
 */
export async function showTime(folder, at) {
  byId('files').classList.toggle('in-past', at !== undefined);
  if (at === undefined) return;
  byId('then-leave', HTMLAnchorElement).href = folderHash(folder);
  const text = byId('then-text');
  const isTime = /^\d{4}-.*Z$/.test(at) && !Number.isNaN(Date.parse(at));
  // A moment of history has a number for its name.
  const isMoment = at.startsWith('@');
  const start = 'This is the folder as it was';
  const said = visible(isMoment ? `${start} earlier` : `${start} at ${isTime ? dateOf(at) : at}`);
  text.textContent = said;
  if (isTime) return;
  const url = `/v1/stat${folder}?at=${encodeURIComponent(at)}`;
  const time = (await request(url, { method: 'HEAD' }).catch(() => undefined))?.headers.get('ringfs-at-time');
  if (time && text.textContent === said)
    text.textContent = `${isMoment ? `${start} at` : `${said},`} ${dateOf(time)}`;
}

/** @param {() => Promise<void>} reload */
export function startPast(reload) {
  changed = reload;
  const dialogs = [byId('past', HTMLDialogElement), byId('when', HTMLDialogElement)];
  const close = () => {
    for (const dialog of dialogs) dialog.close();
  };
  for (const id of ['past-close', 'when-cancel']) byId(id).addEventListener('click', close);
  addEventListener('hashchange', close);
  byId('past').addEventListener('close', () => loading.abort());
}
