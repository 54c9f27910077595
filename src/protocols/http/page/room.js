// @ts-check
/** The quotas of the visitor in the shown folder, or else the free space. */
import { me } from './account.js';
import { byId, bytes, counted, make, nameIn, note, timeOf, update } from './dom.js';
import { request } from './requests.js';

/**
 * @typedef {{ bytes: number | null, files: number | null, usedBytes: number, usedFiles: number }} Limits
 * @typedef {Limits & { type: string, path: string | null }} Quota
 * @typedef {{ quotas: Quota[], usedBytes: number | null, freeBytes: number }} Room
 */

const NEARLY_FULL = 0.9;
/** The space changes by the work of others, also in folders that the page does not watch. */
const INTERVAL_MS = 10_000;

/** Ends the last request. */
let loading = new AbortController();
let wanted = '/';
let isAsking = false;
/** @type {{ folder: string, atUnixMs: number, room: Room } | undefined} */
let shown;

/**
 * The used share of the limit that is nearest. Undefined without limits.
 * @param {Limits} quota
 */
export function fullness(quota) {
  const shareOf = (/** @type {number} */ used, /** @type {number | null} */ limit) =>
    limit === null ? -1 : limit === 0 ? 1 : used / limit;
  const [ofBytes, ofFiles] = [shareOf(quota.usedBytes, quota.bytes), shareOf(quota.usedFiles, quota.files)];
  if (Math.max(ofBytes, ofFiles) < 0) return undefined;
  const share = Math.max(ofBytes, ofFiles);
  const text =
    ofBytes >= ofFiles
      ? `${bytes(quota.usedBytes)} of ${bytes(quota.bytes ?? 0)}`
      : `${quota.usedFiles.toLocaleString('en')} of ${counted(quota.files ?? 0, 'file')}`;
  return { share, text, warning: share >= 1 ? 'full' : share >= NEARLY_FULL ? 'nearly full' : '' };
}

/**
 * A bar. A text beside it must tell the same, so screen readers skip it.
 * @param {number} share
 * @param {string} [warning] as `fullness` gives it
 */
export function gauge(share, warning = '') {
  const fill = make('span');
  fill.style.width = `${Math.min(100, share * 100).toFixed(1)}%`;
  const state = warning === '' ? '' : warning === 'full' ? 'bad' : 'warn';
  return make('span', { class: `gauge ${state}`, 'aria-hidden': 'true' }, fill);
}

/**
 * @param {{ title: string, share: number, text: string, warning?: string }} figures
 * @param {string} age empty for new figures
 */
function part({ title, share, text, warning = '' }, age) {
  const name = make('strong', {}, warning === '' ? title : `${title}: ${warning}`);
  return make('div', {}, name, gauge(share, warning), ...note(`${text}${age}`));
}

/** @param {Quota} quota */
function titleOf({ type, path }) {
  if (type === 'user') return 'Your quota';
  if (path === '/') return me.hasOwnFolder ? 'Quota of your folder' : 'Quota of all files';
  return `Quota of ${nameIn(path ?? '')}`;
}

/** @param {string} folder percent-encoded */
export async function showRoom(folder) {
  loading.abort();
  loading = new AbortController();
  const { signal } = loading;
  wanted = folder;
  isAsking = true;
  // The listing reports failures, and asks for a login.
  const response = await request(`/v1/quota${folder}`, { signal }).catch(() => undefined);
  const room = response?.ok ? await response.json().catch(() => undefined) : undefined;
  if (signal.aborted) return;
  isAsking = false;
  const isOutage = response === undefined || response.status >= 500;
  if (room !== undefined) shown = { folder, atUnixMs: Date.now(), room };
  else if (!isOutage || shown?.folder !== folder) shown = undefined;
  if (shown === undefined) update(byId('room'));
  else show(shown.room, room === undefined ? ` (old, from ${timeOf(shown.atUnixMs)})` : '');
}

export function startRoom() {
  const renew = () => document.hidden || isAsking || showRoom(wanted);
  document.addEventListener('visibilitychange', renew);
  setInterval(renew, INTERVAL_MS);
}

/**
 * @param {Room} room
 * @param {string} age
 */
function show({ quotas, usedBytes, freeBytes }, age) {
  const parts = quotas
    .map((quota) => ({ title: titleOf(quota), share: 0, text: '', ...fullness(quota) }))
    .sort((a, b) => b.share - a.share);
  // The disks, or a quota that she may not see, can have less room than her own quotas.
  const rests = quotas.map((quota) => (quota.bytes ?? Number.POSITIVE_INFINITY) - quota.usedBytes);
  if (freeBytes < NEARLY_FULL * Math.min(...rests)) {
    const title = usedBytes === null ? 'Space' : `${bytes(usedBytes)} used`;
    const share = (usedBytes ?? 0) / Math.max(1, (usedBytes ?? 0) + freeBytes);
    const space = { title, text: `${bytes(freeBytes)} free`, share, warning: freeBytes === 0 ? 'full' : '' };
    parts.splice(share > (parts[0]?.share ?? 0) ? 0 : parts.length, 0, space);
  }
  update(byId('room'), ...parts.map((figures) => part(figures, age)));
}
