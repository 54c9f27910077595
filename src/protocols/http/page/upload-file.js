// @ts-check
import { me } from './account.js';
import { ask, Refusal } from './requests.js';
import { limitSilence, Silence } from './silence.js';
import { ifItFits } from './upload-room.js';

const MIB = 2 ** 20;
/** Larger files are sent in parts of this size. A broken connection loses one part at most. */
const PART_BYTES = 16 * MIB;
/** The gateway takes no more. */
const PARTS_MAX = 10_000;
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 30_000;
/** The login has ended, or the cluster does not answer at the moment. */
const PASSING = new Set([401, 502, 503, 504]);

/**
 * @typedef {{
 *   replace: boolean,
 *   signal: AbortSignal,
 *   onBytes: (sent: number) => void,
 *   onWait: (reason: string) => void
 * }} Options
 * @typedef {{ offset: number, size: number }} Part
 * @typedef {{ type: string, size: number, mtime: string, etag?: string }} Stat
 * `taken`: the name has other content. `alike`: it has a file of this size and time.
 * @typedef {'done' | 'taken' | 'alike'} Outcome
 */

/**
 * Uploads a file, and repeats what a broken connection has lost until `signal` is aborted. Throws
 * Refusal, NoRoom.
 *
 * A repeated attempt begins with a look at what has arrived. So it does not matter whether the
 * connection or the whole page was lost.
 * @param {string} path percent-encoded
 * @param {File} file
 * @param {Options} options
 * @returns {Promise<Outcome>}
 */
export async function uploadFile(path, file, options) {
  const { signal, onWait } = options;
  /** What had the name before the first byte was sent. @type {{ before?: { etag: string | undefined } }} */
  const sent = {};
  for (let wait = RETRY_MS; ; wait = Math.min(2 * wait, RETRY_MS_MAX)) {
    try {
      return await attempt(path, file, options, sent);
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof Refusal && error.code === 'PRECONDITION_FAILED') return 'taken';
      if (!(error instanceof Silence || (error instanceof Refusal && PASSING.has(error.status)))) throw error;
      await checkReadable(file);
      onWait(error instanceof Refusal ? error.message : 'waiting for the connection');
      await pause(wait, signal);
    }
  }
}

/**
 * @param {string} path
 * @param {File} file
 * @param {Options} options
 * @param {{ before?: { etag: string | undefined } }} sent
 * @returns {Promise<Outcome>}
 */
async function attempt(path, file, { replace, signal, onBytes }, sent) {
  const there = await found(path, signal);
  const isAlike =
    there?.type === 'file' && there.size === file.size && Date.parse(there.mtime) === file.lastModified;
  // Only the answer to the last attempt was lost.
  if (isAlike && sent.before !== undefined && sent.before.etag !== there.etag) return 'done';
  if (there?.type === 'directory') throw new Error('A folder has this name.');
  if (there !== undefined && !replace) return isAlike ? 'alike' : 'taken';
  const modified = file.lastModified > 0 ? `&modified=${file.lastModified}` : '';
  const url = `/v1/files${path}?parents&inherit${modified}`;
  /** @type {Record<string, string>} */
  const headers = replace ? {} : { 'if-none-match': '*' };
  // The size of a symbolic link is not that of the file which is replaced.
  const replacedBytes = there && (there.type === 'file' ? there.size : file.size);
  const need = { size: file.size, replacedBytes, arrivedBytes: 0 };
  sent.before ??= { etag: there?.etag };
  if (file.size <= PART_BYTES) {
    await ifItFits(path, need, signal, () => send(url, file, { headers, signal, onBytes }));
    return 'done';
  }
  await checkWritable(path, signal);
  const id = unfinished.idOf(path, file);
  /** @type {{ parts: Part[] }} */
  const { parts } = await ask(`/v1/uploads/${id}`, { signal });
  const arrivedBytes = parts.reduce((sum, { size }) => sum + size, 0);
  await ifItFits(path, { ...need, arrivedBytes }, signal, async () => {
    await sendParts(id, file, parts, { signal, onBytes });
    await ask(`${url}&upload=${id}&size=${file.size}`, { method: 'PUT', headers, signal });
  });
  unfinished.remove(id);
  return 'done';
}

/**
 * @param {string} path
 * @param {AbortSignal} signal
 * @returns {Promise<Stat | undefined>}
 */
async function found(path, signal) {
  try {
    return await ask(`/v1/stat${path}`, { signal });
  } catch (error) {
    if (error instanceof Refusal && error.status === 404) return undefined;
    throw error;
  }
}

/**
 * A part does not name its file, so a missing permission would show only after the last one. This
 * request fails in any case, because its upload has no parts.
 * @param {string} path
 * @param {AbortSignal} signal
 */
async function checkWritable(path, signal) {
  await ask(`/v1/files${path}?upload=${newId()}`, { method: 'PUT', signal }).catch((error) => {
    if (error instanceof Refusal && error.status === 403) throw error;
  });
}

const newId = () =>
  [...crypto.getRandomValues(new Uint8Array(16))].map((byte) => byte.toString(16).padStart(2, '0')).join('');

/**
 * Sends the parts that the gateway does not have yet.
 * @param {string} id
 * @param {File} file
 * @param {Part[]} parts those that it has
 * @param {Pick<Options, 'signal' | 'onBytes'>} options
 */
async function sendParts(id, file, parts, { signal, onBytes }) {
  const arrived = new Map(parts.map(({ offset, size }) => [offset, size]));
  const step = PART_BYTES * Math.ceil(file.size / PARTS_MAX / PART_BYTES);
  for (let offset = 0; offset < file.size; offset += step) {
    const part = file.slice(offset, offset + step);
    if (arrived.get(offset) !== part.size) {
      const onPart = (/** @type {number} */ sent) => onBytes(offset + sent);
      await send(`/v1/uploads/${id}/${offset}`, part, { headers: {}, signal, onBytes: onPart });
    }
    onBytes(offset + part.size);
  }
}

/**
 * Uses XMLHttpRequest, because fetch does not report progress.
 * @param {string} url
 * @param {Blob} body
 * @param {{ headers: Record<string, string>, signal: AbortSignal, onBytes: (sent: number) => void }} options
 * @returns {Promise<void>}
 */
function send(url, body, { headers, signal, onBytes }) {
  signal.throwIfAborted();
  const request = new XMLHttpRequest();
  const abort = () => request.abort();
  signal.addEventListener('abort', abort);
  const limit = limitSilence('transfer', abort);
  return new Promise((resolve, reject) => {
    request.upload.addEventListener('progress', ({ loaded }) => onBytes(loaded));
    request.upload.addEventListener('progress', limit.heard);
    request.addEventListener('loadend', limit.done);
    request.addEventListener('load', () => {
      if (request.status < 300) resolve();
      else reject(new Refusal(request.status, parsed(request.responseText)));
    });
    request.addEventListener('error', () => reject(new Silence()));
    request.addEventListener('abort', () => reject(new Silence()));
    request.addEventListener('loadend', () => signal.removeEventListener('abort', abort));
    request.open('PUT', url);
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
    request.send(body);
  });
}

/** @param {string} text */
function parsed(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/**
 * A failed read of the local file looks like a broken connection.
 * @param {File} file
 */
async function checkReadable(file) {
  await file
    .slice(0, 1)
    .arrayBuffer()
    .catch(() => {
      throw new Error('The file was changed or removed on this device.');
    });
}

/**
 * @param {number} ms
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
const pause = (ms, signal) =>
  new Promise((resolve, reject) => {
    const timer = setTimeout(done, ms);
    function done() {
      clearTimeout(timer);
      removeEventListener('online', done);
      signal.removeEventListener('abort', done);
      if (signal.aborted) reject(signal.reason);
      else resolve();
    }
    addEventListener('online', done);
    signal.addEventListener('abort', done);
  });

/**
 * Uploads in parts that have not ended. The browser remembers them, so that they can go on after a
 * reload.
 */
export const unfinished = {
  /** Several people may share a browser. */
  get KEY() {
    return me.name === '' ? 'ringfs-uploads' : `ringfs-uploads:${me.name}`;
  },

  /** @returns {{ id: string, path: string, size: number, modified: number }[]} */
  list() {
    return parsed(localStorage.getItem(this.KEY) ?? '') ?? [];
  },

  /**
   * @param {string} path
   * @param {File} file
   */
  idOf(path, { size, lastModified: modified }) {
    const all = this.list();
    const old = all.find((one) => one.path === path && one.size === size && one.modified === modified);
    if (old !== undefined) return old.id;
    const id = newId();
    localStorage.setItem(this.KEY, JSON.stringify([...all, { id, path, size, modified }]));
    return id;
  },

  /** @param {string} id */
  remove(id) {
    localStorage.setItem(this.KEY, JSON.stringify(this.list().filter((one) => one.id !== id)));
  },

  /**
   * Also removes the parts that have arrived.
   * @param {string} id
   */
  async discard(id) {
    await ask(`/v1/uploads/${id}`, { method: 'DELETE' });
    this.remove(id);
  },
};
