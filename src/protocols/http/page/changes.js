// @ts-check
import { decodeText, encodeText, folderOf, make, question, say, visible } from './dom.js';
import { archiveUrl, fileUrl } from './listing.js';
import { restore } from './past.js';
import { ask, DENIED, messageOf } from './requests.js';

/** @typedef {import('./listing.js').Entry} Entry */

/** A longer address is refused by the gateway. */
const ADDRESS_CHARACTERS_MAX = 30_000;
/** Folders that are suggested for a path. */
const SUGGESTIONS_MAX = 200;

/**
 * Does `work` for one entry after the other. Goes on after a failure, and shows the first one.
 * @param {Entry[]} entries
 * @param {(entry: Entry) => Promise<unknown>} work
 * @param {() => Promise<void>} reload
 */
async function forEach(entries, work, reload) {
  /** @type {string[]} */
  const failures = [];
  for (const entry of entries) {
    await work(entry).catch((error) => failures.push(`${entry.name}: ${messageOf(error)}`));
  }
  await reload();
  const more = failures.length > 1 ? ` (and ${failures.length - 1} more)` : '';
  if (failures[0] !== undefined) say(`${failures[0]}${more}`);
}

/** @param {Entry[]} entries */
const named = (entries) =>
  entries.length === 1 ? `“${entries[0]?.name}”` : `These ${entries.length} entries`;

/**
 * @param {string} folder
 * @param {() => Promise<void>} reload
 */
export async function makeDirectory(folder, reload) {
  const name = await question({ title: 'New folder', confirm: 'Create', name: '' });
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
  const name = await question({ title: 'Rename', text, confirm: 'Rename', name: entry.name });
  if (typeof name !== 'string' || name === entry.name) return;
  await forEach([entry], ({ path }) => move(path, `${folderOf(path)}${encodeText(name)}`), reload);
}

/**
 * @param {Entry[]} entries
 * @param {string} folder
 * @param {() => Promise<void>} reload
 */
export async function moveTo(entries, folder, reload) {
  const title = entries.length === 1 ? `Move ${named(entries)}` : `Move ${entries.length} entries`;
  const options = await foldersNear(folder);
  const name = decodeText(folder);
  const wanted = await question({ title, confirm: 'Move', name, label: 'To the folder', options });
  if (typeof wanted !== 'string') return;
  const names = wanted.split('/').filter((each) => each !== '');
  const to = ['', ...names.map(encodeText), ''].join('/');
  await forEach(entries, ({ path, encoded }) => move(path, `${to}${encoded}`), reload);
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
  return [...above, ...below.map(({ encoded }) => `${folder}${encoded}/`)].map(decodeText);
}

/**
 * @param {Entry[]} entries
 * @param {() => Promise<void>} reload
 */
export async function remove(entries, reload) {
  const folders = entries.some(({ type }) => type === 'directory');
  const text = `${named(entries)} will be gone${folders ? ', with everything in the folders' : ''}.`;
  if (!(await question({ title: 'Delete?', text, confirm: 'Delete', danger: true }))) return;
  const removeOne = async (/** @type {Entry} */ { path, type }) => {
    // One request deletes a limited number of entries.
    for (let done = false; !done; ) {
      const all = type === 'directory' ? '?recursive' : '';
      done = (await ask(`/v1/files${path}${all}`, { method: 'DELETE' }))?.done ?? true;
    }
  };
  await forEach(entries, removeOne, reload);
}

/**
 * Puts entries of the past in their places. Resolves with what has happened, for people.
 * @param {Entry[]} entries
 */
export async function restoreAll(entries) {
  /** @type {string[]} */
  const done = [];
  await forEach(
    entries,
    async (entry) => done.push(await restore(entry)),
    async () => say(''),
  );
  const restored = done.filter((text) => text !== '');
  return restored.length > 1 ? `Restored ${restored.length} entries.` : restored.join('');
}

/**
 * Saves one file as it is, and anything else as a ZIP file.
 * @param {Entry[]} entries
 * @param {string} folder
 */
export async function download(entries, folder) {
  const [first] = entries;
  if (first === undefined) return;
  const paths = entries.map(({ path }) => `path=${encodeURIComponent(path.slice(folder.length))}`);
  const single = entries.length === 1 ? first.type : '';
  let href = archiveUrl({ path: folder, at: first.at }, ...paths);
  if (single === 'file') href = fileUrl(first, 'download');
  if (single === 'directory') href = archiveUrl(first);
  if (href.length > ADDRESS_CHARACTERS_MAX) {
    say('These are too many entries for one download. Select fewer, or the folder that has them.');
    return;
  }
  // A browser would only report a failed download.
  const probe = single === 'file' ? href : `/v1/list${single === 'directory' ? first.path : folder}?limit=1`;
  const answer = first.at === undefined ? await fetch(probe, { method: 'HEAD' }).catch(() => {}) : undefined;
  if (answer?.status === 403) say(DENIED);
  else make('a', { href, download: true }).click();
}
