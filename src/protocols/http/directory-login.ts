import { isLoopback } from '../../base/address.ts';
import { FsError } from '../../base/errno.ts';
import { KIB } from '../../base/limits.ts';
import type { HttpReply, HttpRequest, HttpRoute } from '../../ports/http.ts';
import { browserAddress } from './browser-address.ts';
import { failureOf, GatewayError } from './errors.ts';
import { cookieOf, setCookie, tokenCookie } from './login.ts';
import { empty, json, SANDBOX_HEADERS } from './replies.ts';
import { bytesUpTo } from './upload.ts';

/** The routes of a login by password, or through an OpenID provider. */

export interface NewSession {
  readonly token: string;
  readonly seconds: number;
}

export interface PasswordLogin {
  readonly name: string;
  readonly password: string;
  /** From an earlier login in this browser. */
  readonly device: string | undefined;
}

/** The browser goes to `url`, and keeps `memo` until it comes back. */
export interface Detour {
  readonly url: string;
  readonly memo: string;
}

/** `from` is the address of the browser. Calls throw GatewayError, and FsError EAGAIN. */
export interface DirectoryLogins {
  /** `provider` is the label of its button. */
  ways(): Promise<{ readonly password: boolean; readonly provider: string | null }>;
  withPassword(login: PasswordLogin, from: string): Promise<NewSession & { readonly device: string }>;
  toProvider(redirectUri: string, from: string): Promise<Detour>;
  /** Undefined if no login has begun with `memo`. `isSecure`: it has begun on a page with HTTPS. */
  fromProvider(
    memo: string,
    search: string,
    from: string,
  ): Promise<((NewSession | Detour) & { readonly isSecure: boolean }) | undefined>;
  /** Does nothing unless the token is that of a session. */
  endSession(token: string, from: string): Promise<void>;
}

export const PROVIDER_PATH = '/v1/login/oidc';
/** The time that a person has at the provider. */
export const DETOUR_SECONDS = 15 * 60;
const MEMO_COOKIE = 'ringfs-login';
const PROBLEM_COOKIE = 'ringfs-login-problem';
const BODY_BYTES_MAX = 8 * KIB;
const NAME_LENGTH_MAX = 256;

/**
 * The address of the browser. Only a proxy on this machine is believed, and only with the address
 * that it has added itself.
 */
export function senderAddress({ remote, headers }: HttpRequest): string {
  const forwarded = /(?:^|[\s,])([\da-f:.]{2,45})$/i.exec(headers['x-forwarded-for'] ?? '')?.[1];
  return isLocal(remote) && forwarded !== undefined ? forwarded : remote;
}

const isLocal = (remote: string): boolean => isLoopback(remote.replace(/^::ffff:/, ''));

/**
 * Throws FORBIDDEN unless the browser uses HTTPS or loopback. A client that lies about that only
 * exposes its own password.
 */
function checkPrivate(request: HttpRequest, encrypted: boolean): void {
  const { origin, isHttps } = browserAddress(request, encrypted);
  // Without `Origin`, the host may be the one that a proxy has asked for.
  const isTold = request.headers['origin'] !== undefined;
  if (isHttps || (isTold ? isLoopback(new URL(origin).host) : isLocal(senderAddress(request)))) return;
  throw new GatewayError('FORBIDDEN', 'this login needs HTTPS; open the page at an address with https://');
}

/** Throws BAD_REQUEST, TOO_LARGE. No error repeats a part of the body. */
async function passwordLoginOf({ body }: HttpRequest): Promise<PasswordLogin> {
  const tooLarge = (): Error => new GatewayError('TOO_LARGE', 'the name or the password is too long');
  const bytes = Buffer.from(await bytesUpTo(body, BODY_BYTES_MAX, tooLarge));
  const { name, password, device } = Object(parsed(bytes.toString()));
  if (typeof name === 'string' && typeof password === 'string' && name.length <= NAME_LENGTH_MAX) {
    return { name: name.trim(), password, device: typeof device === 'string' ? device : undefined };
  }
  const wanted = `a name of at most ${NAME_LENGTH_MAX} characters and a password`;
  throw new GatewayError('BAD_REQUEST', `the body must be JSON with ${wanted}`);
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** The browser comes back from another site, and would then send no cookie with SameSite=Strict. */
const detourCookie = (
  name: string,
  value: string,
  seconds: number,
  isSecure: boolean,
): Record<string, string> =>
  setCookie({ name, value, path: '/v1/login', sameSite: 'Lax', seconds, isSecure });

export function directoryRoutes(logins: DirectoryLogins | undefined, encrypted: boolean): HttpRoute[] {
  const ways = async (request: HttpRequest): Promise<HttpReply> => {
    const offered = (await logins?.ways()) ?? { password: false, provider: null };
    const problem = cookieOf(request.headers, PROBLEM_COOKIE);
    if (problem === undefined) return json(200, offered);
    const body = { ...offered, problem: Buffer.from(problem, 'base64url').toString() };
    return json(200, body, detourCookie(PROBLEM_COOKIE, '', 0, false));
  };
  const routes: HttpRoute[] = [{ path: '/v1/login/ways', methods: ['GET'], handle: ways }];
  if (logins === undefined) return routes;
  const withPassword = async (request: HttpRequest): Promise<HttpReply> => {
    checkPrivate(request, encrypted);
    const { device, token, seconds } = await logins.withPassword(
      await passwordLoginOf(request),
      senderAddress(request),
    );
    return json(200, { device }, tokenCookie(token, seconds, browserAddress(request, encrypted).isHttps));
  };
  const toProvider = async (request: HttpRequest): Promise<HttpReply> => {
    const { origin, isHttps } = browserAddress(request, encrypted);
    checkPrivate(request, encrypted);
    const { url, memo } = await logins.toProvider(`${origin}${PROVIDER_PATH}`, senderAddress(request));
    return json(200, { url }, detourCookie(MEMO_COOKIE, memo, DETOUR_SECONDS, isHttps));
  };
  return [
    ...routes,
    { path: '/v1/login/password', methods: ['POST'], handle: withPassword },
    { path: PROVIDER_PATH, methods: ['POST'], handle: toProvider },
    { path: PROVIDER_PATH, methods: ['GET'], handle: (request) => fromProvider(logins, request) },
  ];
}

/**
 * The request for `/` that follows has no session cookie, because another site has begun it. The
 * page needs none, and its own requests have it.
 */
async function fromProvider(logins: DirectoryLogins, request: HttpRequest): Promise<HttpReply> {
  const redirect = (location: string, cookie: object): HttpReply =>
    empty(303, { location, 'referrer-policy': 'no-referrer', ...cookie });
  try {
    const memo = cookieOf(request.headers, MEMO_COOKIE) ?? '';
    const next = await logins.fromProvider(memo, request.search, senderAddress(request));
    if (next === undefined) return NOT_BEGUN;
    if ('url' in next) {
      return redirect(next.url, detourCookie(MEMO_COOKIE, next.memo, DETOUR_SECONDS, next.isSecure));
    }
    return redirect('/', tokenCookie(next.token, next.seconds, next.isSecure));
  } catch (error) {
    if (!(error instanceof GatewayError || error instanceof FsError)) throw error;
    // In the address, anybody could make the page show a text.
    const problem = Buffer.from(failureOf(error).message).toString('base64url');
    return redirect('/', detourCookie(PROBLEM_COOKIE, problem, 60, false));
  }
}

/** The browser stays at this address, which `ringfs login test --browser` asks for. */
const NOT_BEGUN: HttpReply = {
  status: 400,
  headers: {
    ...SANDBOX_HEADERS,
    'content-type': 'text/html; charset=utf-8',
    'cache-control': 'no-store',
    'referrer-policy': 'no-referrer',
  },
  body: `<!doctype html><html lang="en"><meta name="viewport" content="width=device-width"><title>RingFS</title>
<p>This login has taken too long, or has not begun in this browser. <a href="/">Log in again</a>.</p>
<p>If you are testing the login with a command, give it the address of this page.</p></html>\n`,
};
