// @ts-check
/** The entries of a folder in the order that the user has chosen. */
import { ask } from './requests.js';

/**
 * An entry of `/v1/list` or `/v1/search`. `path` is percent-encoded. `at` names the past that it is
 * of. If that version was not `kept`, it has only its name and its type.
 * @typedef {{
 *   path: string, name: string, encoded: string, type: string, size: number,
 *   mode: string, mtime: string, uid: number, owner?: string,
 *   usage?: { apparentBytes: number, files: number }, target?: string, at?: string | undefined, kept?: false
 * }} Entry
 * @typedef {{ column: string, reverse: boolean }} Order
 */

/** The most that the gateway gives at a time. */
const REQUEST_ENTRIES = 1_024;
/** A kept entry that has moved further down than this is given up. Usually it was deleted. */
const SHIFT_ENTRIES_MAX = 2_048;
/** Parts of uploads that have not ended (docs/reference/gateway.md). They are no files yet. */
export const UPLOADS = /^\/\.uploads$|\/\.uploads-\d+$/;

/** The owners that listings have named. Searches and history tell only numbers. @type {Map<number, string>} */
const userNames = new Map();
export const userName = (/** @type {number} */ uid) => userNames.get(uid) ?? `user ${uid}`;

/** @param {(string | undefined)[]} parameters */
const queryOf = (...parameters) => {
  const given = parameters.filter((parameter) => parameter !== undefined);
  return given.length === 0 ? '' : `?${given.join('&')}`;
};
const atOf = (/** @type {string | undefined} */ at) => at && `at=${encodeURIComponent(at)}`;

/**
 * @param {Pick<Entry, 'path' | 'at'>} entry
 * @param {string} [parameter]
 */
export const fileUrl = ({ path, at }, parameter) => `/v1/files${path}${queryOf(atOf(at), parameter)}`;

/**
 * @param {Pick<Entry, 'path' | 'at'>} folder
 * @param {string[]} parameters
 */
export const archiveUrl = ({ path, at }, ...parameters) =>
  `/v1/archive${path}${queryOf(atOf(at), ...parameters)}`;

/**
 * The address of a folder within the page.
 * @param {string} folder
 * @param {string} [at]
 */
export const folderHash = (folder, at) => `#${folder}${queryOf(atOf(at))}`;

/**
 * The first `count` entries. The gateway sorts, because only it sees all entries of a large folder.
 * Further ones are included if new entries have pushed one of the paths `kept` beyond `count`.
 * `realPath` is set if the folder's path has a symbolic link.
 * @param {string} folder
 * @param {{ order: Order, count: number, kept: string[], at: string | undefined, signal: AbortSignal }} wanted
 * @returns {Promise<{ entries: Entry[], total: number, realPath: string | undefined }>}
 */
export async function firstEntries(folder, { order, count, kept, at, signal }) {
  /** An entry that changes between two requests can come twice. @type {Map<string, Entry>} */
  const found = new Map();
  const query = new URLSearchParams({ sort: order.column, reverse: String(order.reverse), details: '' });
  if (at !== undefined) query.set('at', at);
  for (let limit = Math.min(count, REQUEST_ENTRIES); ; limit = REQUEST_ENTRIES) {
    query.set('limit', String(limit));
    /** @type {{ entries: Entry[], next: string | null, total: number, realPath?: string }} */
    const { entries, next, total, realPath } = await ask(`/v1/list${folder}?${query}`, { signal });
    for (const entry of entries) {
      const path = `${folder}${entry.encoded}`;
      found.set(path, { ...entry, path, at });
      if (entry.owner !== undefined) userNames.set(entry.uid, entry.owner);
    }
    const lacksKept = found.size < count + SHIFT_ENTRIES_MAX && kept.some((path) => !found.has(path));
    if (next !== null && (found.size < count || lacksKept)) {
      query.set('after', next);
      continue;
    }
    const keep = new Set(kept);
    const end = Math.max(count, [...found.keys()].findLastIndex((path) => keep.has(path)) + 1);
    const all = next === null ? found.size : total;
    const shown = [...found.values()].slice(0, end).filter(({ path }) => !UPLOADS.test(path));
    return { entries: shown, total: all - Math.min(end, found.size) + shown.length, realPath };
  }
}

const collator = new Intl.Collator('en', { numeric: true });

/**
 * The gateway's order, for the results of a search, which arrive unsorted.
 * @param {Order} order
 * @returns {(a: Entry, b: Entry) => number}
 */
export function comparison({ column, reverse }) {
  const group = (/** @type {Entry} */ { type }) => (type === 'directory' ? 0 : 1);
  const value = (/** @type {Entry} */ { size, mtime, mode }) =>
    ({ size, mtime: Date.parse(mtime), mode: Number(mode) })[column] ?? 0;
  return (a, b) =>
    group(a) - group(b) || (reverse ? -1 : 1) * (value(a) - value(b) || collator.compare(a.name, b.name));
}
