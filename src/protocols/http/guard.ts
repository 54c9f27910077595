import type { HttpMethod, HttpRequest } from '../../ports/http.ts';
import { askedAuthority, hostOf, ownOrigin } from './browser-address.ts';
import { GatewayError } from './errors.ts';

type Asked = Pick<HttpRequest, 'method' | 'headers'>;

const READING: ReadonlySet<HttpMethod> = new Set(['GET', 'HEAD']);
const IP_V4 = /^\d{1,3}(\.\d{1,3}){3}$/;
const EXTENSION = /^(chrome|moz|safari-web)-extension:\/\/[\w-]+$/;

/** Among the known names, it stands for all. */
export const ANY_HOST = '*';

/**
 * Protects the tree from pages of other origins, also if there is no login. Throws FORBIDDEN in two
 * cases:
 * - The host is neither an address nor a known name. An attacker could point a name of their own to
 *   this gateway, and their page would have the same origin (DNS rebinding).
 * - A page of another origin requests a change.
 */
export function checkOrigin(request: Asked, hosts: readonly string[]): void {
  const { method, headers } = request;
  checkHost(hostOf(headers['host'] ?? ''), hosts);
  if (READING.has(method) || isOfExtension(request)) return;
  const { origin, 'sec-fetch-site': site = 'none' } = headers;
  if (origin === undefined && (site === 'same-origin' || site === 'none')) return;
  const own = ownOrigin(headers);
  if (own === undefined) {
    const seen = `the page is at '${origin ?? site}', and the request came for '${askedAuthority(headers)}'`;
    const advice = site === 'none' ? '; a proxy must pass on Host with its port' : '';
    throw new GatewayError('FORBIDDEN', `a page of another origin may not change files: ${seen}${advice}`);
  }
  // A proxy that replaces Host would hide the name of an attacker.
  checkHost(own.hostname, hosts);
}

function checkHost(host: string, hosts: readonly string[]): void {
  const known = host === 'localhost' || IP_V4.test(host) || host.startsWith('[') || hosts.includes(host);
  if (!known && !hosts.includes(ANY_HOST)) {
    throw new GatewayError('FORBIDDEN', `the host '${host}' is not allowed; add it to --http-hosts`);
  }
}

/**
 * No page can send the origin of a browser's extension. An extension needs the person's permission
 * for this host to send any change but a POST. It must not act with the cookie of the page.
 */
const isOfExtension = ({ method, headers }: Asked): boolean =>
  EXTENSION.test(headers['origin'] ?? '') &&
  method !== 'POST' &&
  (headers['authorization'] !== undefined || headers['cookie'] === undefined);
