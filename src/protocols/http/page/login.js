// @ts-check
/** The dialog of the login. It offers the ways that the cluster has. */
import { byId, visible } from './dom.js';

/**
 * The answer of `GET /v1/login/ways`.
 * @typedef {{ password: boolean, provider: string | null, problem?: string }} Ways
 */

/**
 * Resolves with the JSON of a good answer. Rejects with an error whose message is for people.
 * @typedef {(path: string, options?: RequestInit) => Promise<any>} Send
 */

/** Lets this browser in while strangers fail with the same name. It is no login. */
const DEVICE = 'ringfs-device';
/** The place in the page to which a person returns from her provider. */
const PLACE = 'ringfs-place';
const NO_TOKEN = 'This is not a token. A token begins with rft1. and has no spaces.';
const NEEDS_HTTPS = 'A login with your account needs HTTPS. Open this page at an address with https://.';

/**
 * A browser may forbid its storage, and the login works without it.
 * @template T
 * @param {() => T} use
 */
function stored(use) {
  try {
    return use();
  } catch {
    return undefined;
  }
}

/** Call it before the page reads its address. */
export function returnToPlace() {
  const place = stored(() => sessionStorage.getItem(PLACE));
  stored(() => sessionStorage.removeItem(PLACE));
  if (place && location.hash === '') history.replaceState(null, '', place);
}

/** Mail and chat programs add quotes, line breaks and unseen characters. @param {string} pasted */
const tokenIn = (pasted) =>
  pasted.replace(/[\s\p{Cf}]/gu, '').replace(/^[\p{Pi}\p{Pf}"'`„‚<]+|[\p{Pi}\p{Pf}"'`>.]+$/gu, '');

/** @param {string} text */
function tell(text) {
  byId('login-said').textContent = visible(text);
}

const input = (/** @type {string} */ id) => byId(`login-${id}`, HTMLInputElement);

/** @param {Ways} ways @param {boolean} wantsToken */
function offer({ password, provider }, wantsToken) {
  const hasAccounts = isSecureContext && (password || provider !== null);
  const showsToken = wantsToken || !hasAccounts;
  byId('login-provider').textContent = `Log in with ${visible(provider ?? '')}`;
  byId('login-provider').hidden = showsToken || provider === null;
  byId('login-provider').className = password ? '' : 'primary';
  byId('login-or').hidden = showsToken || provider === null || !password;
  for (const [id, isShown] of Object.entries({
    'by-password': password && !showsToken,
    'by-token': showsToken,
  })) {
    Object.assign(byId(`login-${id}`), { hidden: !isShown, disabled: !isShown });
  }
  byId('login-submit').hidden = !showsToken && !password;
  byId('login-other').textContent = showsToken ? 'Back' : 'Use a token';
  byId('login-other').hidden = !hasAccounts;
  (showsToken ? input('token') : password ? input('user') : byId('login-provider')).focus();
}

/** @param {Send} send */
async function submit(send) {
  if (!byId('login-by-token').hidden) {
    const token = tokenIn(input('token').value);
    // Other characters cannot be sent in a header.
    if (!/^[!-~]+$/.test(token)) throw new Error(NO_TOKEN);
    await send('/v1/login', { method: 'POST', headers: { authorization: `Bearer ${token}` } });
    return;
  }
  const login = { name: input('user').value, password: input('password').value };
  const body = JSON.stringify({ ...login, device: stored(() => localStorage.getItem(DEVICE)) });
  const { device } = await send('/v1/login/password', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  });
  stored(() => localStorage.setItem(DEVICE, device));
}

/** @param {Send} send */
async function goToProvider(send) {
  const { url } = await send('/v1/login/oidc', { method: 'POST' });
  stored(() => sessionStorage.setItem(PLACE, location.hash));
  location.assign(url);
}

/**
 * Stays open until the person is logged in, or cancels. Resolves with whether she is logged in.
 * @param {Send} send
 * @param {(text: string) => string} sentence
 * @returns {Promise<boolean>}
 */
export async function askForLogin(send, sentence) {
  /** @type {Ways} */
  const ways = await send('/v1/login/ways').catch(({ message }) => ({
    password: false,
    provider: null,
    problem: message,
  }));
  const dialog = byId('login', HTMLDialogElement);
  const done = new AbortController();
  let [isIn, isBusy] = [false, false];
  /** @param {string} id @param {string} type @param {() => unknown} work */
  const on = (id, type, work) => {
    const listener = async (/** @type {Event} */ event) => {
      event.preventDefault();
      if (isBusy) return;
      isBusy = true;
      tell('');
      dialog.ariaBusy = 'true';
      try {
        await work();
      } catch (error) {
        tell(/** @type {Error} */ (error).message);
        input(byId('login-by-token').hidden ? 'password' : 'token').select();
      } finally {
        isBusy = false;
        dialog.ariaBusy = null;
      }
    };
    byId(id).addEventListener(type, listener, { signal: done.signal });
  };
  on('login-form', 'submit', async () => {
    await submit(send);
    isIn = true;
    dialog.close();
  });
  on('login-provider', 'click', () => goToProvider(send));
  on('login-other', 'click', () => offer(ways, Boolean(byId('login-by-token').hidden)));
  byId('login-cancel').addEventListener('click', () => dialog.close(), { signal: done.signal });
  const lacksHttps = !isSecureContext && (ways.password || ways.provider !== null);
  tell(ways.problem === undefined ? (lacksHttps ? NEEDS_HTTPS : '') : sentence(ways.problem));
  dialog.showModal();
  offer(ways, false);
  await new Promise((resolve) => dialog.addEventListener('close', resolve, { once: true }));
  done.abort();
  byId('login-form', HTMLFormElement).reset();
  return isIn;
}
