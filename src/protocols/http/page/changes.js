// @ts-check
import { byId, decodeText, encodeText, folderOf, make, question, say, visible } from './dom.js';
import { archiveUrl, fileUrl } from './listing.js';
import { askUntilGood, problemOfName, typedFolder } from './names.js';
import { restore } from './past.js';
import { ask, demand, messageOf, Refusal } from './requests.js';
import { Silence } from './silence.js';

/** @typedef {import('./listing.js').Entry} Entry */

/** A longer address is refused by the gateway. */
const ADDRESS_CHARACTERS_MAX = 30_000;
/** Folders that are suggested for a path. */
const SUGGESTIONS_MAX = 200;
/** Quick actions show no progress. */
const PROGRESS_DELAY_MS = 500;

const number = (/** @type {number} */ count) => count.toLocaleString('en');

/** After such a failure, each further entry would wait and fail in the same way. */
const isOutage = (/** @type {unknown} */ error) =>
  error instanceof Silence || (error instanceof Refusal && [401, 502, 504].includes(error.status));

/** The end of the newest action. Actions share the line that shows the progress. */
let worked = Promise.resolve();

/**
 * Does `work` for one entry after the other, until the user stops it. Goes on after a failure, and
 * names each one.
 * @param {string} doing such as `Deleting`
 * @param {Entry[]} entries
 * @param {(entry: Entry, stop: AbortSignal) => Promise<unknown>} work
 * @param {() => Promise<void>} reload
 */
function forEach(doing, entries, work, reload) {
  worked = worked.then(async () => {
    const stop = new AbortController();
    byId('work-stop').onclick = () => stop.abort();
    const showing = setTimeout(() => byId('work').removeAttribute('hidden'), PROGRESS_DELAY_MS);
    /** @type {string[]} */
    const failures = [];
    let tried = 0;
    for (const entry of entries) {
      if (stop.signal.aborted) break;
      byId('work-text').textContent = `${doing} ${number(++tried)} of ${number(entries.length)} …`;
      await work(entry, stop.signal).catch((error) => {
        failures.push(`“${entry.name}”: ${messageOf(error)}`);
        if (isOutage(error)) stop.abort();
      });
    }
    clearTimeout(showing);
    byId('work').hidden = true;
    await reload();
    const left = entries.length - tried;
    const rest =
      left === 0
        ? ''
        : `It was stopped, and ${number(left)} of ${number(entries.length)} entries are untouched.`;
    const failed =
      failures.length > 1
        ? `${doing} has failed for ${number(failures.length)} entries.`
        : (failures[0] ?? '');
    if (failed !== '' || rest !== '') say(`${failed} ${rest}`.trim(), failures.length > 1 ? failures : []);
  });
  return worked;
}

/** @param {Entry[]} entries */
const named = (entries) =>
  entries.length === 1 ? `“${entries[0]?.name}”` : `These ${number(entries.length)} entries`;

/**
 * @param {string} folder
 * @param {() => Promise<void>} reload
 */
export async function makeDirectory(folder, reload) {
  const name = await askUntilGood({ title: 'New folder', confirm: 'Create', name: '' }, problemOfName);
  if (typeof name !== 'string') return;
  try {
    await ask(`/v1/mkdir${folder}${encodeText(name)}?inherit`, { method: 'POST' });
    await reload();
  } catch (error) {
    say(messageOf(error));
  }
}

/**
 * @param {string} from
 * @param {string} to
 */
const move = (from, to) =>
  ask('/v1/rename', { method: 'POST', body: JSON.stringify({ from, to, noReplace: true }) });

/**
 * @param {Entry} entry
 * @param {() => Promise<void>} reload
 */
export async function rename(entry, reload) {
  // The field shows hidden characters with their effect.
  const text = visible(entry.name) === entry.name ? '' : `The name has hidden characters: ${entry.name}`;
  const name = await askUntilGood(
    { title: 'Rename', text, confirm: 'Rename', name: entry.name },
    problemOfName,
  );
  if (typeof name !== 'string' || name === entry.name) return;
  await forEach(
    'Renaming',
    [entry],
    ({ path }) => move(path, `${folderOf(path)}${encodeText(name)}`),
    reload,
  );
}

/**
 * @param {Entry[]} entries
 * @param {string} folder
 * @param {() => Promise<void>} reload
 */
export async function moveTo(entries, folder, reload) {
  const title = entries.length === 1 ? `Move ${named(entries)}` : `Move ${number(entries.length)} entries`;
  // The text of a name that is no UTF-8 does not lead back to it.
  const near = new Map([folder, ...(await foldersNear(folder))].map((path) => [decodeText(path), path]));
  const pathOf = (/** @type {string} */ typed) => near.get(typed) ?? typedFolder(typed, folder);
  const text =
    'Type the name of a folder in this one, or a whole path such as /projects/2027. A whole path begins at “All files”.';
  const options = [...near.keys()].slice(1);
  const wanted = await askUntilGood(
    { title, text, confirm: 'Move', name: decodeText(folder), label: 'To the folder', options },
    (typed) => problemOfTarget(pathOf(typed), entries),
  );
  if (wanted === undefined) return;
  const to = pathOf(wanted);
  const moving = entries.filter(({ path }) => !isSame(folderOf(path), to));
  await forEach('Moving', moving, ({ path, encoded }) => move(path, `${to}${encoded}`), reload);
}

/** The page and the gateway write the digits of an encoded byte in different cases. */
const canonical = (/** @type {string} */ path) => path.replace(/%../g, (byte) => byte.toUpperCase());
const isSame = (/** @type {string} */ a, /** @type {string} */ b) => canonical(a) === canonical(b);

/**
 * Why the entries cannot go to the folder `to`. Empty if they can.
 * @param {string} to
 * @param {Entry[]} entries
 */
async function problemOfTarget(to, entries) {
  if (entries.every(({ path }) => isSame(folderOf(path), to))) return 'Choose another folder than this one.';
  const above = entries.find(({ path }) => canonical(to).startsWith(canonical(`${path}/`)));
  if (above !== undefined) return `“${above.name}” cannot be moved into itself.`;
  try {
    await ask(`/v1/stat${to}`);
    return '';
  } catch (error) {
    const isAbsent = error instanceof Refusal && ['ENOENT', 'ENOTDIR'].includes(error.code);
    return isAbsent ? `There is no folder “${decodeText(to)}”.` : messageOf(error);
  }
}

/**
 * The folders in this one, and those above it.
 * @param {string} folder
 */
async function foldersNear(folder) {
  const names = folder.split('/').slice(1, -1);
  const above = names.map((_, length) => ['', ...names.slice(0, length), ''].join('/'));
  /** @type {{ entries: Entry[] }} */
  const { entries } = await ask(`/v1/list${folder}?sort=name&limit=${SUGGESTIONS_MAX}`).catch(() => ({
    entries: [],
  }));
  const below = entries.filter(({ type }) => type === 'directory');
  return [...above, ...below.map(({ encoded }) => `${folder}${encoded}/`)];
}

/**
 * @param {Entry[]} entries
 * @param {() => Promise<void>} reload
 */
export async function remove(entries, reload) {
  const folders = entries.some(({ type }) => type === 'directory');
  const text = `${named(entries)} will be gone${folders ? ', with everything in the folders' : ''}.`;
  if (!(await question({ title: 'Delete?', text, confirm: 'Delete', danger: true }))) return;
  const removeOne = async (/** @type {Entry} */ { path, type }, /** @type {AbortSignal} */ stop) => {
    // One request deletes a limited number of entries.
    for (let done = false; !done; ) {
      if (stop.aborted) throw new Error('It was stopped, so only a part is deleted.');
      const all = type === 'directory' ? '?recursive' : '';
      done = (await ask(`/v1/files${path}${all}`, { method: 'DELETE' }))?.done ?? true;
    }
  };
  await forEach('Deleting', entries, removeOne, reload);
}

/**
 * Puts entries of the past in their places. Resolves with what has happened, for people.
 * @param {Entry[]} entries
 */
export async function restoreAll(entries) {
  /** @type {string[]} */
  const done = [];
  await forEach(
    'Restoring',
    entries,
    async (entry) => done.push(await restore(entry)),
    async () => say(''),
  );
  const restored = done.filter((text) => text !== '');
  if (entries.length === 1) return restored.join('');
  // Further sentences tell of replaced entries and of lost settings.
  const remarkable = restored.filter((text) => text.includes('”. '));
  return [`Restored ${number(restored.length)} of ${number(entries.length)} entries.`, ...remarkable].join(
    ' ',
  );
}

/**
 * Saves one file as it is, and anything else as a ZIP file.
 * @param {Entry[]} entries
 * @param {string} folder
 * @param {boolean} isAll these are all entries of the folder
 */
export async function download(entries, folder, isAll) {
  const [first] = entries;
  if (first === undefined) return;
  const paths = entries.map(({ path }) => `path=${encodeURIComponent(path.slice(folder.length))}`);
  const single = entries.length === 1 ? first.type : '';
  let href = archiveUrl({ path: folder, at: first.at }, ...paths);
  if (single === 'file') href = fileUrl(first, 'download');
  if (single === 'directory') href = archiveUrl(first);
  if (href.length > ADDRESS_CHARACTERS_MAX && isAll) href = archiveUrl({ path: folder, at: first.at });
  if (href.length > ADDRESS_CHARACTERS_MAX) {
    say('These are too many entries for one download. Select fewer, or the folder that has them.');
    return;
  }
  // A browser would only report a failed download.
  const probe = single === 'file' ? href : `/v1/list${single === 'directory' ? first.path : folder}?limit=1`;
  try {
    if (first.at === undefined) await demand(probe, { method: 'HEAD' });
  } catch (error) {
    return say(messageOf(error));
  }
  make('a', { href, download: true }).click();
}
