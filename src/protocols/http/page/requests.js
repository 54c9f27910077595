// @ts-check
/** Requests to the gateway, and the login that it may ask for. */
import { byId, question, say } from './dom.js';

export const DENIED = 'You do not have permission to do this. Ask the owner of the file or folder.';

/** A request that the gateway has refused, with the gateway's message. */
export class Refusal extends Error {
  /**
   * @param {number} status
   * @param {{ error?: { code: string, message: string } } | undefined} answer
   */
  constructor(status, answer) {
    const { code = String(status), message = 'unexpected answer from the gateway' } = answer?.error ?? {};
    super(code === 'EACCES' || code === 'EPERM' ? DENIED : `${message} (${code})`);
    this.status = status;
    this.code = code;
  }
}

/** @param {unknown} error */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/**
 * Requests JSON. Throws Refusal.
 * @param {string} path
 * @param {RequestInit} [options]
 * @returns {Promise<any>}
 */
export async function ask(path, options = {}) {
  const response = await fetch(path, options);
  if (response.status === 401 && (await logIn())) return ask(path, options);
  const type = response.headers.get('content-type') ?? '';
  const answer = type.startsWith('application/json') ? await response.json() : undefined;
  if (response.ok) return answer;
  throw new Refusal(response.status, answer);
}

/**
 * Requests JSON without asking for a login. Undefined after any failure.
 * @param {string} path
 * @param {RequestInit} [options]
 * @returns {Promise<any>}
 */
export const peek = (path, options) =>
  fetch(path, options)
    .then((response) => (response.ok ? response.json() : undefined))
    .catch(() => undefined);

/**
 * Keeps a view up to date while it is shown. The result asks at once.
 * @template T
 * @param {{ id: string, intervalMs: number, isPaused?: () => boolean }} view
 * @param {() => Promise<T>} load
 * @param {(answer: T) => void} show
 */
export function polling({ id, intervalMs, isPaused }, load, show) {
  const section = byId(id);
  let asking = false;
  const refresh = async () => {
    if (section.hidden || isPaused?.() || asking || document.hidden) return;
    asking = true;
    try {
      const answer = await load();
      if (section.hidden) return;
      say('');
      show(answer);
    } catch (error) {
      if (!section.hidden) say(messageOf(error));
    } finally {
      asking = false;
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

/** Asks for a token. Requests that need one at the same time share the question. */
export function logIn() {
  login ??= askForToken().finally(() => {
    login = undefined;
  });
  return login;
}

/** Resolves with whether the user is logged in. */
async function askForToken() {
  let text = 'Paste your token. An administrator can make one with: ringfs client token NAME';
  for (;;) {
    const token = await question({ title: 'Log in', text, confirm: 'Log in', name: '', secret: true });
    if (typeof token !== 'string') return false;
    const headers = { authorization: `Bearer ${token.trim()}` };
    const { ok } = await fetch('/v1/login', { method: 'POST', headers });
    if (ok) {
      await afterLogin();
      return true;
    }
    text = 'This token is not valid, or was revoked.';
  }
}
