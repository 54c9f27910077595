import type { Ino } from '../../base/ids.ts';
import type { Instant } from '../../base/instant.ts';
import type { Identity } from '../../core/access/person.ts';
import type { Principal } from '../../core/rules/access.ts';
import type { HttpReply, HttpRequest } from '../../ports/http.ts';
import { browserAddress } from './browser-address.ts';
import { GatewayError } from './errors.ts';
import { empty } from './replies.ts';

/** Rights of the client that owns a token. */
export interface TokenRights {
  readonly name: string;
  readonly readOnly: boolean;
  /** Owner of new files. Undefined: that of the gateway. */
  readonly owner: { readonly uid: number; readonly gid: number } | undefined;
  /** The user whose permissions it has. Undefined: it is root. */
  readonly identity: Identity | undefined;
  /** The directory at which its paths begin. Undefined: that of the gateway. */
  readonly root: Ino | undefined;
  /** With `root`: when the client was added. It is told no earlier change. */
  readonly added?: Instant | undefined;
  /** With `root`: its path in the tree of the cluster, for people. */
  readonly path?: string | undefined;
  /**
   * Tell the token from the other keys and tokens of the client. All sessions of a person have one
   * `keyId`, which is none of her credentials. So her links outlive a session.
   */
  readonly keyId?: string | undefined;
  readonly label?: string | undefined;
  /** Only after a login by LDAP or OpenID Connect. An administrator keeps her file permissions. */
  readonly session?: { readonly id: string; readonly isAdministrator: boolean } | undefined;
}

/** Whether a login may manage the cluster. Undefined is the visitor of a gateway without logins. */
export function isAdministrator(login: TokenRights | undefined): boolean {
  if (login === undefined) return true;
  if (login.readOnly || login.root !== undefined) return false;
  return login.session?.isAdministrator ?? (login.owner ?? login.identity) === undefined;
}

/** The answer of GET /v1/login. `hasLinks`: the gateway serves links. */
export const describeLogin = (login: TokenRights, hasLinks: boolean, home: string | undefined): object => ({
  name: login.name,
  readOnly: login.readOnly,
  path: login.path ?? '/',
  home,
  owner: login.owner === undefined ? null : { uid: login.owner.uid, gid: login.owner.gid },
  administrator: isAdministrator(login),
  label: login.label ?? '',
  mayLink: hasLinks && !login.readOnly,
});

/** Knows the tokens of clients. */
export interface Tokens {
  /** Undefined if the token is wrong, or if its client was revoked. Throws FsError EAGAIN. */
  find(token: string): Promise<TokenRights | undefined>;
  /** The client that a token was made for, also if it was revoked. Undefined for a wrong token. */
  ownerOf?(token: string): Principal | undefined;
}

const COOKIE = 'ringfs-token';
const COOKIE_SECONDS = 12 * 3600;
const BEARER = /^Bearer +([^\s]+)$/i;
/** Only these characters are in the gateway's cookies, so they need no quotes. */
const COOKIES = /(?:^|;\s*)([\w-]+)=([\w.-]+)/g;

export function cookieOf(headers: HttpRequest['headers'], wanted: string): string | undefined {
  for (const [, name, value] of headers['cookie']?.matchAll(COOKIES) ?? []) if (name === wanted) return value;
  return undefined;
}

/** Programs send the token in each request, and browsers as a cookie after a login. */
export function tokenOf(headers: HttpRequest['headers']): string | undefined {
  const { authorization } = headers;
  if (authorization !== undefined) return BEARER.exec(authorization)?.[1];
  return cookieOf(headers, COOKIE);
}

export const hasToken = ({ headers }: HttpRequest): boolean => tokenOf(headers) !== undefined;

/** The sender of a request, for the audit log. */
export const senderOf = (tokens: Tokens, { headers }: HttpRequest): Principal | undefined =>
  tokens.ownerOf?.(tokenOf(headers) ?? '');

/** The rights of the client that sends `request`. Throws UNAUTHENTICATED, FORBIDDEN. */
export async function rightsOf(tokens: Tokens, request: HttpRequest): Promise<TokenRights> {
  const token = tokenOf(request.headers);
  const rights = token === undefined ? undefined : await tokens.find(token);
  if (rights === undefined) {
    const reason = token === undefined ? 'log in with a token' : 'this token is not valid, or was revoked';
    throw new GatewayError('UNAUTHENTICATED', reason, { 'www-authenticate': 'Bearer' });
  }
  if (rights.readOnly && request.method !== 'GET' && request.method !== 'HEAD') {
    throw new GatewayError('FORBIDDEN', `client ${rights.name} may only read`);
  }
  return rights;
}

interface Cookie {
  readonly name: string;
  readonly value: string;
  readonly path: string;
  readonly sameSite: 'Strict' | 'Lax';
  readonly seconds: number;
  readonly isSecure: boolean;
}

/** The header for a cookie that scripts cannot read. */
export const setCookie = ({
  name,
  value,
  path,
  sameSite,
  seconds,
  isSecure,
}: Cookie): Record<string, string> => ({
  'set-cookie': `${name}=${value}; Path=${path}; HttpOnly; SameSite=${sameSite}; Max-Age=${seconds}${isSecure ? '; Secure' : ''}`,
});

/** Requests of other sites do not carry it. */
export const tokenCookie = (token: string, seconds: number, isSecure: boolean): Record<string, string> =>
  setCookie({ name: COOKIE, value: token, path: '/', sameSite: 'Strict', seconds, isSecure });

/** Gives a browser its valid token as a cookie. */
export const logIn = (request: HttpRequest, encrypted: boolean): HttpReply =>
  empty(
    204,
    tokenCookie(tokenOf(request.headers) ?? '', COOKIE_SECONDS, browserAddress(request, encrypted).isHttps),
  );

/** The browser also drops the files that it has cached from gateways of earlier releases. */
export const logOut = (): HttpReply =>
  empty(204, { ...tokenCookie('', 0, false), 'clear-site-data': '"cache"' });
