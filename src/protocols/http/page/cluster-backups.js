// @ts-check
/** The last backups, for administrators. */
import { me } from './account.js';
import { number, showRows } from './cluster-tables.js';
import { byId, bytes, cell, dateOf, make, note, spanOf, tableRow, warning } from './dom.js';
import { peek } from './requests.js';

/**
 * `lastBackups` is null below cluster level 6. `nowMs` is the time of the cluster.
 * @typedef {{ path: string, timeMs: number, files: number, bytes: number }} Backup
 * @typedef {{ lastBackups: Backup[] | null, nowMs: number }} Backups
 */

const BACKUPS_LEVEL = 6;
const INTERVAL_MS = 10_000;
/** A nightly backup has then failed twice. */
const OLD_MS = 48 * 3_600_000;

/** Undefined while the gateway cannot tell. @type {Backups | undefined} */
let known;
let askAtMs = 0;
let isFirst = true;

/** Asks again if that is due. */
export async function watchBackups() {
  if (!me.administrator || performance.now() < askAtMs) return;
  askAtMs = Number.POSITIVE_INFINITY;
  known = await peek('/v1/backups');
  askAtMs = performance.now() + INTERVAL_MS;
  isFirst = false;
  const backups = known?.lastBackups ?? [];
  byId('backups-part').hidden = backups.length === 0;
  showRows('backups', backups.map(rowOf));
}

/**
 * What an administrator should do about the backups.
 * @returns {import('./cluster.js').Finding[]}
 */
export function backupFindings() {
  if (!me.administrator || known?.lastBackups === null) return [];
  const found = (
    /** @type {string} */ what,
    advice = 'Let the cluster make them: ringfs backup schedule PLACE',
  ) => [{ state: /** @type {const} */ ('warning'), what, advice }];
  if (isFirst) return found('Looking for the last backup …', '');
  if (known === undefined) return found('The servers have not told when the last backup was made.', '');
  const whole = known.lastBackups.find(({ path }) => path === '/');
  if (whole === undefined) return found('No backup of all files is known.');
  const ageMs = known.nowMs - whole.timeMs;
  if (ageMs <= OLD_MS) return [];
  return found(`The last backup of all files is ${spanOf(ageMs)} old.`, 'See why: ringfs backup schedules');
}

/** @param {Backup} backup */
function ageOf({ timeMs }) {
  const ageMs = (known?.nowMs ?? 0) - timeMs;
  const text = ageMs < 60_000 ? 'just now' : `${spanOf(ageMs)} ago`;
  return ageMs > OLD_MS ? warning(text) : text;
}

/** @param {Backup} backup */
const rowOf = (backup) =>
  tableRow(
    make('th', { scope: 'row', class: 'long' }, backup.path),
    cell('long', ageOf(backup), ...note(dateOf(backup.timeMs))),
    number(backup.files.toLocaleString('en')),
    number(bytes(backup.bytes)),
  );

/**
 * @param {number | undefined} level of the cluster
 * @returns {[string, ...(Node | string)[]][]}
 */
export function backupTile(level = BACKUPS_LEVEL) {
  if (!me.administrator) return [];
  const title = 'Last backup';
  if (level < BACKUPS_LEVEL) return [[title, 'unknown', ...note('needs: ringfs cluster upgrade')]];
  if (!known?.lastBackups) return [[title, 'unknown']];
  const [top] = known.lastBackups;
  if (top === undefined) {
    return [[title, warning('none'), ...note('ringfs backup create')]];
  }
  return [[title, ageOf(top), ...note(top.path === '/' ? 'of all files' : `only of ${top.path}`)]];
}
