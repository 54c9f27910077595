import type { HttpRequest } from '../../ports/http.ts';

type Headers = HttpRequest['headers'];

/** The address of the gateway as the client sees it. Behind a proxy, it is that of the proxy. */
export interface BrowserAddress {
  /** Scheme, host and port without a last slash, such as `https://files.example.org`. */
  readonly origin: string;
  readonly isHttps: boolean;
}

/** The host name of an authority, without its port. */
export function hostOf(authority: string): string {
  return authority.replace(/:\d*$/, '').toLowerCase();
}

/** Each proxy of a chain may append a value. The first one has seen the client. */
const firstOf = (list: string | undefined): string | undefined =>
  list?.split(',', 1)[0]?.trim().toLowerCase() || undefined;

/** Undefined unless the text is a scheme of HTTP with an authority, and nothing else. */
function parseOrigin(text: string | undefined): URL | undefined {
  const isBare = text !== undefined && /^https?:\/\/[^/\\?#@\s]+$/i.test(text);
  return isBare && URL.canParse(text) ? new URL(text) : undefined;
}

/** The authority that the client has asked for, as far as the proxies have passed it on. */
export function askedAuthority(headers: Headers): string {
  const authority = firstOf(headers['x-forwarded-host']) ?? headers['host']?.toLowerCase() ?? '';
  const port = firstOf(headers['x-forwarded-port']);
  return port === undefined || authority !== hostOf(authority) ? authority : `${authority}:${port}`;
}

/**
 * The header `Origin`, if the request comes from a page of the address that it is sent to.
 *
 * No page can forge `Sec-Fetch-Site`, and no proxy changes it. Old browsers lack it, and so do all
 * on plain HTTP. Then host and port must be those of the request. The scheme is not compared,
 * because a proxy need not tell it.
 */
export function ownOrigin(headers: Headers): URL | undefined {
  const origin = parseOrigin(headers['origin']);
  const site = headers['sec-fetch-site'];
  if (origin === undefined || site === 'same-origin') return origin;
  if (site !== undefined && site !== 'none') return undefined;
  const matches = (authority = ''): boolean =>
    parseOrigin(`${origin.protocol}//${authority}`)?.host === origin.host;
  return matches(headers['host']) || matches(askedAuthority(headers)) ? origin : undefined;
}

/**
 * The scheme and address that the browser uses. `encrypted`: the gateway itself speaks TLS.
 *
 * `Origin` is exact, but browsers omit it for a GET. The headers of a proxy then count, which lack
 * the port after nginx's `Host $host`. So ask with a POST if the port matters.
 *
 * A client can choose all these headers. So the result may shape the answer to that client alone,
 * and must never grant a right.
 */
export function browserAddress(
  { headers }: Pick<HttpRequest, 'headers'>,
  encrypted: boolean,
): BrowserAddress {
  const told = firstOf(headers['x-forwarded-proto']);
  const scheme = (told === undefined ? encrypted : told === 'https') ? 'https' : 'http';
  const url =
    ownOrigin(headers) ??
    parseOrigin(`${scheme}://${askedAuthority(headers)}`) ??
    parseOrigin(`${scheme}://${headers['host'] ?? ''}`) ??
    new URL(`${scheme}://localhost`);
  return { origin: url.origin, isHttps: url.protocol === 'https:' };
}
