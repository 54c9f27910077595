// @ts-check
/** Who is logged in, and what the page offers her. */
import { byId, say, visible } from './dom.js';
import { returnToPlace } from './login.js';
import { logIn, onLogin, peek, request } from './requests.js';

/**
 * The answer of `GET /v1/login`.
 * @typedef {{
 *   name: string, readOnly: boolean, path: string, owner: object | null, administrator: boolean,
 *   mayLink: boolean, home?: string
 * }} Login
 */

const RETRY_MS = 2_000;

/** The values are those of a gateway without a login. */
export const me = {
  name: '',
  hasOwnFolder: false,
  /** Her home, percent-encoded, if she has the whole tree. */
  home: '',
  isLeaving: false,
  administrator: true,
  seesCluster: true,
  readOnly: false,
  hasLinks: false,
};

/** Resolves when the rights of the visitor are known. It asks for a login if the gateway wants one. */
export async function startAccount() {
  returnToPlace();
  const login = await firstLogin();
  if (login === undefined) return;
  startLogOut();
  showLogin(login);
  // After a login has ended, another person may log in. She must not see the old views, and the
  // waiting requests must not act on her files.
  onLogin(async () => {
    const next = await peek('/v1/login');
    if (next?.name === login.name) return;
    leave();
    await new Promise(() => {});
  });
}

/** Hides what the page shows, and begins anew. */
function leave() {
  me.isLeaving = true;
  document.body.style.display = 'none';
  location.replace('/');
}

/** A logout ends all pages of this browser: those in other tabs, and those that Back restores. */
function startLogOut() {
  const logouts = new BroadcastChannel('ringfs-logout');
  logouts.addEventListener('message', leave);
  byId('log-out').addEventListener('click', async () => {
    const response = await request('/v1/login', { method: 'DELETE' }).catch(() => undefined);
    if (!response?.ok) return say('The gateway does not answer, so you are still logged in.');
    logouts.postMessage('');
    leave();
  });
  // The back/forward cache keeps a page with all that it shows, and the login may end meanwhile.
  addEventListener('pagehide', () => {
    document.body.style.display = 'none';
  });
  addEventListener('pageshow', ({ persisted }) => {
    if (persisted) location.reload();
  });
}

/** Undefined if the gateway has no login. @returns {Promise<Login | undefined>} */
async function firstLogin() {
  const button = byId('log-in');
  for (;;) {
    const response = await request('/v1/login').catch(() => undefined);
    if (response?.status === 404) return undefined;
    if (response?.ok) return await response.json();
    if (response?.status !== 401) {
      const answer = await response?.json().catch(() => undefined);
      say(answer?.error?.message ?? 'The gateway does not answer.');
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    } else if (!(await logIn())) {
      button.hidden = false;
      await new Promise((resolve) => button.addEventListener('click', resolve, { once: true }));
      button.hidden = true;
    }
  }
}

/** @param {Login} login */
function showLogin({ name, readOnly, path, owner, administrator, mayLink, home = '' }) {
  // A name that may read everything is one for monitoring.
  const seesCluster = administrator || (path === '/' && owner === null);
  const hasOwnFolder = path !== '/';
  Object.assign(me, { name, hasOwnFolder, home, administrator, seesCluster, readOnly, hasLinks: mayLink });
  document.body.classList.toggle('read-only', readOnly);
  byId('go-home').addEventListener('click', () => location.assign(`#${home}/`));
  byId('go-home').hidden = home === '';
  byId('share').hidden = !mayLink;
  byId('account').hidden = false;
  byId('avatar').textContent = name.slice(0, 1).toUpperCase();
  byId('login-name').textContent = visible(name);
  byId('login-rights').textContent = administrator ? 'Administrator' : readOnly ? 'May only read' : '';
}
