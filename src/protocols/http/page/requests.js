// @ts-check
/** Requests to the gateway, and the login that it may ask for. */
import { byId, markOld } from './dom.js';
import { askForLogin } from './login.js';
import { limitSilence, NO_ANSWER, Silence } from './silence.js';

export const DENIED = 'You do not have permission to do this. Ask the owner of the file or folder.';
const CLUSTER_SILENT = 'The servers do not answer at the moment.';
const FAILED = 'Something has failed in the file system. An administrator finds the cause in the log.';

/**
 * For these codes, the gateway's message is written for operators and programs.
 * @type {Record<string, string | undefined>}
 */
const WORDS = {
  EACCES: DENIED,
  EPERM: DENIED,
  EAGAIN: 'The servers cannot do this at the moment. Try again soon.',
  EINTR: 'The work was interrupted. Try again.',
  EIO: FAILED,
  EPROTO: FAILED,
  EBADF: FAILED,
  ESTALE: 'It was removed meanwhile.',
  ENOTDIR: 'A part of the path is not a folder.',
  EISDIR: 'A folder has this name.',
  ENOSPC: 'The cluster has no space left.',
  BAD_PATH: 'This name is not possible.',
  BUSY: 'The gateway is busy. Try again soon.',
};

/**
 * For an answer without a message: that to HEAD, or that of a proxy.
 * @type {Record<number, string | undefined>}
 */
const WORDS_BY_STATUS = {
  401: 'You are not logged in.',
  403: DENIED,
  404: 'There is no such file or folder.',
  413: 'A proxy before the gateway refuses this size. An administrator can raise its limit.',
  502: NO_ANSWER,
  503: 'The gateway cannot do this at the moment. Try again soon.',
  504: NO_ANSWER,
};

/** A message of the gateway as a sentence, without names of errno. @param {string} text */
export function sentence(text) {
  const plain = text.replace(/\bE[A-Z2]{2,}: /g, '').replace('file or directory', 'file or folder');
  return `${plain.charAt(0).toUpperCase()}${plain.slice(1)}${/[.?]$/.test(plain) ? '' : '.'}`;
}

/** A request that the gateway has refused. `message` is for people, and `code` for the page. */
export class Refusal extends Error {
  /**
   * @param {number} status
   * @param {{ error?: { code: string, message: string } } | undefined} answer
   * @param {boolean} [isChange]
   */
  constructor(status, answer, isChange = false) {
    const { code = String(status), message } = answer?.error ?? {};
    const reason = message ? sentence(message) : (WORDS_BY_STATUS[status] ?? FAILED);
    const words = code === 'ETIMEDOUT' ? CLUSTER_SILENT : (WORDS[code] ?? reason);
    super(status === 504 && isChange ? `${words} The change may or may not have been made.` : words);
    this.status = status;
    this.code = code;
    /** The gateway's own message, for a route whose messages are all written for people. */
    this.reason = reason;
  }
}

/** @param {unknown} error */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));

const isChanging = (/** @type {RequestInit} */ { method = 'GET' }) => method !== 'GET' && method !== 'HEAD';

/**
 * `fetch` with a time limit. All requests of the page but uploads go through it. It resolves when
 * the whole body has arrived. `onPiece` gets the body of a good answer while it arrives, and the
 * response then has none. Throws Silence, or the reason of `signal`.
 * @param {string} path
 * @param {RequestInit & { onPiece?: (piece: Uint8Array) => void }} [options]
 * @returns {Promise<Response>}
 */
export async function request(path, { onPiece, signal, ...options } = {}) {
  signal?.throwIfAborted();
  const stop = new AbortController();
  const end = () => stop.abort();
  signal?.addEventListener('abort', end);
  const limit = limitSilence(isChanging(options) ? 'change' : 'read', end);
  try {
    const response = await fetch(path, { ...options, signal: stop.signal });
    const reader = response.body?.getReader();
    const pieces = [];
    for (;;) {
      if (response.status !== 502 && response.status !== 504) limit.heard();
      const { value } = (await reader?.read()) ?? {};
      if (value === undefined) return new Response(pieces.length === 0 ? null : new Blob(pieces), response);
      if (onPiece !== undefined && response.ok) onPiece(value);
      else pieces.push(value);
    }
  } catch {
    signal?.throwIfAborted();
    throw new Silence(isChanging(options));
  } finally {
    limit.done();
    signal?.removeEventListener('abort', end);
  }
}

/**
 * `request` that asks for a login if the gateway wants one. Throws Refusal, Silence.
 * @param {string} path
 * @param {Parameters<typeof request>[1]} [options]
 * @returns {Promise<Response>}
 */
export async function demand(path, options = {}) {
  const response = await request(path, options);
  if (response.ok) return response;
  if (response.status === 401 && (await logIn())) return demand(path, options);
  throw new Refusal(response.status, await response.json().catch(() => undefined), isChanging(options));
}

/**
 * Requests JSON. Throws Refusal, Silence.
 * @param {string} path
 * @param {RequestInit} [options]
 * @returns {Promise<any>}
 */
export async function ask(path, options) {
  const response = await demand(path, options);
  return response.headers.get('content-type')?.startsWith('application/json') ? response.json() : undefined;
}

/**
 * Requests JSON without asking for a login. Undefined after any failure.
 * @param {string} path
 * @param {RequestInit} [options]
 * @returns {Promise<any>}
 */
export const peek = (path, options) =>
  request(path, options)
    .then((response) => (response.ok ? response.json() : undefined))
    .catch(() => undefined);

/** Figures are old when they have missed their renewal by this long. */
const LATE_MS = 8_000;

/**
 * Keeps a view up to date while it is shown, and marks its figures while they are old. The result
 * asks at once. `stampOf` is for answers that the gateway keeps: they are new if their stamp is.
 * `onOld` takes back what the view must not claim with old figures.
 * @template T
 * @param {{
 *   id: string, intervalMs: number, isPaused?: () => boolean, stampOf?: (answer: T) => unknown,
 *   onOld?: () => void
 * }} view
 * @param {() => Promise<T>} load
 * @param {(answer: T) => void} show
 */
export function polling({ id, intervalMs, isPaused, stampOf, onOld }, load, show) {
  const section = byId(id);
  let asking = false;
  /** When the shown figures arrived. @type {number | undefined} */
  let shownMs;
  /** @type {unknown} */
  let stamp;
  let failure = '';
  const showAge = () => {
    const isLate = shownMs !== undefined && Date.now() - shownMs > intervalMs + LATE_MS;
    const waiting = isLate ? 'The page waits for newer ones.' : shownMs === undefined ? 'Loading …' : '';
    markOld(section, isPaused?.() ? 'The view is paused.' : failure || waiting, shownMs);
    if ((isLate || failure !== '') && !isPaused?.()) onOld?.();
  };
  const refresh = async () => {
    if (section.hidden || document.hidden) return;
    showAge();
    if (isPaused?.() || asking) return;
    asking = true;
    try {
      const answer = await load();
      if (section.hidden) return;
      if (stampOf === undefined || stampOf(answer) !== stamp) shownMs = Date.now();
      stamp = stampOf?.(answer);
      failure = '';
      show(answer);
    } catch (error) {
      failure = messageOf(error);
    } finally {
      asking = false;
      showAge();
    }
  };
  document.addEventListener('visibilitychange', refresh);
  setInterval(refresh, intervalMs);
  return refresh;
}

/** @type {Promise<boolean> | undefined} */
let login;

let afterLogin = async () => {};

/** @param {() => Promise<void>} check runs after a login, before the refused requests are repeated */
export function onLogin(check) {
  afterLogin = check;
}

/** Opens the dialog of the login. Requests that need one at the same time share it. */
export function logIn() {
  login ??= askForLogin(sendLogin, sentence)
    .then(async (isIn) => {
      if (isIn) await afterLogin();
      return isIn;
    })
    .finally(() => {
      login = undefined;
    });
  return login;
}

/** @type {import('./login.js').Send} */
async function sendLogin(path, options) {
  const response = await request(path, options);
  const answer = await response.json().catch(() => undefined);
  if (response.ok) return answer;
  throw new Refusal(response.status, answer);
}
