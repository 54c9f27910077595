// @ts-check
/** Refuses an upload that cannot fit, before any of it is sent. */
import { bytes, folderOf } from './dom.js';
import { ask, Refusal } from './requests.js';

/**
 * The parts of `GET /v1/quota/PATH` that decide.
 * @typedef {{ quotas: import('./room.js').Quota[], freeBytes: number, freeFiles: number | null }} Room
 * @typedef {{ size: number, replacedBytes: number | undefined, arrivedBytes: number }} Need
 */

/** Many small files share one answer for this long. A refusal always has a new one. */
const ROOM_AGE_MS_MAX = 3_000;
/** A larger file needs room in its owner's quota beside the file that it replaces. */
const AT_ONCE_BYTES_MAX = 256 * 1024;

export class NoRoom extends Error {}

/** The uploads that were let in and have not ended. @type {Set<{ size: number, ended: Promise<void> }>} */
const sending = new Set();
/** Sums of all that was let in since the page was loaded. */
const admitted = { bytes: 0, files: 0 };
/** The last answer, with the part of `admitted` that it includes.
 * @type {{ folder: string, atMs: number, room: Room, counted: typeof admitted } | undefined} */
let known;

/**
 * The room in a folder, or in the nearest one above that exists. Undefined if the gateway cannot
 * tell. The upload then finds out.
 * @param {string} folder
 * @param {AbortSignal} signal
 * @returns {Promise<Room | undefined>}
 */
async function roomIn(folder, signal) {
  try {
    return await ask(`/v1/quota${folder}?inherit`, { signal });
  } catch (error) {
    if (!(error instanceof Refusal) || error.status === 401) throw error;
    return error.code === 'ENOENT' && folder !== '/'
      ? roomIn(folderOf(folder.slice(0, -1)), signal)
      : undefined;
  }
}

/**
 * Why a file does not fit. Empty if it does.
 * @param {Room} room
 * @param {Need} need
 * @param {typeof admitted} taken by other uploads, and not yet in `room`
 */
function lackOf({ quotas, freeBytes, freeFiles }, { size, replacedBytes, arrivedBytes }, taken) {
  if (replacedBytes === undefined && freeFiles !== null && freeFiles - taken.files < 1) {
    return 'It does not fit: the limit on the number of files is reached.';
  }
  const own = quotas.find(({ type }) => type === 'user');
  const ownFree = typeof own?.bytes === 'number' ? Math.max(0, own.bytes - own.usedBytes) : undefined;
  const limits = [{ needs: size - arrivedBytes - (replacedBytes ?? 0), free: freeBytes }];
  if (ownFree !== undefined && size > AT_ONCE_BYTES_MAX)
    limits.push({ needs: size - arrivedBytes, free: ownFree });
  const short = limits.find(({ needs, free }) => needs > Math.max(0, free - taken.bytes));
  return short ? `It does not fit: it needs ${bytes(short.needs)}, and ${bytes(short.free)} are free.` : '';
}

/**
 * Runs `send` if the file fits. A file that fits only without the running uploads waits for their
 * end. Throws NoRoom.
 * @param {string} path percent-encoded
 * @param {Need} need
 * @param {AbortSignal} signal
 * @param {() => Promise<void>} send
 */
export async function ifItFits(path, need, signal, send) {
  const folder = folderOf(path);
  const lackIn = (/** @type {NonNullable<typeof known>} */ { room, counted }) =>
    lackOf(room, need, { bytes: admitted.bytes - counted.bytes, files: admitted.files - counted.files });
  let last = known?.folder === folder && performance.now() - known.atMs < ROOM_AGE_MS_MAX ? known : undefined;
  while (last === undefined || lackIn(last) !== '') {
    const running = [...sending];
    const runningBytes = running.reduce((sum, { size }) => sum + size, 0);
    const counted = { bytes: admitted.bytes - runningBytes, files: admitted.files - running.length };
    const room = await roomIn(folder, signal);
    if (room === undefined) break;
    last = { folder, atMs: performance.now(), room, counted };
    known = last;
    const alone = lackOf(room, need, { bytes: 0, files: 0 });
    if (alone !== '') throw new NoRoom(alone);
    if (lackIn(last) !== '' && sending.size > 0) await anyEnd(signal);
  }
  admitted.bytes += need.size;
  admitted.files++;
  const work = send();
  const upload = { size: need.size, ended: work.catch(() => {}) };
  sending.add(upload);
  await work.finally(() => sending.delete(upload));
}

/** @param {AbortSignal} signal */
const anyEnd = (signal) =>
  Promise.race([
    ...[...sending].map(({ ended }) => ended),
    new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true })),
  ]);
