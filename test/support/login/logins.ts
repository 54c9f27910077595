import assert from 'node:assert/strict';
import { TOKEN_CLIENTS_PAUSE_MS } from '../../../src/daemon/limits.ts';
import type { Asking, PeopleSite, Reply } from '../processes/people-site.ts';
import { until } from '../processes/test-cluster.ts';
import { passwordOf } from './open-ldap.ts';

/** The value of the cookie that a reply sets. */
export const cookieIn = ({ headers }: Reply): string =>
  /=([^;]*)/.exec(`${headers['set-cookie']}`)?.[1] ?? '';

export const messageIn = ({ text }: Reply): string => JSON.parse(text).error.message;

let addresses = 0;

/** Each attempt comes from another address behind a proxy, unless `asking` names one. */
export function tryPassword(site: PeopleSite, login: object, asking: Asking = {}): Promise<Reply> {
  addresses++;
  const from = {
    'x-forwarded-for': `10.0.${addresses >> 8}.${addresses & 255}`,
    'x-forwarded-proto': 'https',
  };
  const headers = { ...from, ...asking.headers };
  return site.ask('/v1/login/password', { method: 'POST', body: JSON.stringify(login), ...asking, headers });
}

/** The token of a new session. */
export async function sessionOf(
  site: PeopleSite,
  name: string,
  password: string = passwordOf(name),
): Promise<string> {
  const reply = await tryPassword(site, { name, password });
  assert.equal(reply.status, 200, reply.text);
  return cookieIn(reply);
}

/** Runs `ringfs login`, and waits until the first gateway has the new settings. */
export async function setLogin(site: PeopleSite, ...args: string[]): Promise<string> {
  const printed = await site.ok('login', ...args);
  const storedMs = performance.now();
  await until(
    'the gateway has read the settings again',
    () => performance.now() - storedMs > TOKEN_CLIENTS_PAUSE_MS,
  );
  return printed;
}
