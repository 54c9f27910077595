import type { HttpMethod, HttpRequest } from '../../ports/http.ts';
import { GatewayError } from './errors.ts';

const READING: ReadonlySet<HttpMethod> = new Set(['GET', 'HEAD']);
const IP_V4 = /^\d{1,3}(\.\d{1,3}){3}$/;

/** Among the known names, it stands for all. */
export const ANY_HOST = '*';

/** The host name of an authority, without its port. */
export function hostOf(authority: string): string {
  return authority.replace(/:\d*$/, '').toLowerCase();
}

/**
 * Protects the tree from pages of other origins, also if there is no login. Throws FORBIDDEN in two
 * cases:
 * - The host is neither an address nor a known name. An attacker could point a name of their own to
 *   this gateway, and their page would have the same origin (DNS rebinding).
 * - A page of another origin requests a change.
 */
export function checkOrigin(
  { method, headers }: Pick<HttpRequest, 'method' | 'headers'>,
  hosts: readonly string[],
): void {
  const authority = headers['host'] ?? '';
  const host = hostOf(authority);
  const known = host === 'localhost' || IP_V4.test(host) || host.startsWith('[') || hosts.includes(host);
  if (!known && !hosts.includes(ANY_HOST)) {
    throw new GatewayError('FORBIDDEN', `the host '${host}' is not allowed; add it to --http-hosts`);
  }
  if (READING.has(method)) return;
  const { origin } = headers;
  const site = headers['sec-fetch-site'];
  const foreign =
    (origin !== undefined && origin.replace(/^https?:\/\//, '').toLowerCase() !== authority.toLowerCase()) ||
    (site !== undefined && site !== 'same-origin' && site !== 'none');
  if (foreign) throw new GatewayError('FORBIDDEN', 'a page of another origin may not change files');
}
