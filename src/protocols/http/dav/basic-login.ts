import type { HttpRequest } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import { GatewayError } from '../errors.ts';

/** Checks the token of a request. Throws UNAUTHENTICATED, FORBIDDEN. */
export type ContextOf = (request: HttpRequest) => Promise<GatewayContext>;

const AUTHORIZATION = /^(Basic|Bearer) +(\S+)$/i;
const CHALLENGE = { 'www-authenticate': 'Basic realm="RingFS", charset="UTF-8"' };

export const askForLogin = (reason: string): GatewayError =>
  new GatewayError('UNAUTHENTICATED', reason, CHALLENGE);

/**
 * The name of Basic does not count. The token names its client, and a directory may know her by
 * another name.
 */
export function tokenOf({ headers }: HttpRequest): string | undefined {
  const [, scheme = '', value] = AUTHORIZATION.exec(headers['authorization'] ?? '') ?? [];
  if (value === undefined) return undefined;
  if (scheme.toLowerCase() === 'bearer') return value;
  const [, ...password] = Buffer.from(value, 'base64').toString().split(':');
  return password.join(':').trim();
}

/**
 * The context of a request with HTTP Basic (a token as the password) or with
 * a bearer token. A browser repeats Basic credentials by itself, so no other route accepts them.
 * Throws UNAUTHENTICATED, FORBIDDEN.
 */
export async function logIn(contextOf: ContextOf, request: HttpRequest): Promise<GatewayContext> {
  const token = tokenOf(request);
  const headers = { authorization: token && `Bearer ${token}` };
  const reads = request.method === 'PROPFIND' || request.method === 'OPTIONS';
  return await contextOf({ ...request, headers, method: reads ? 'GET' : request.method }).catch(
    (thrown: unknown) => {
      throw thrown instanceof GatewayError && thrown.code === 'UNAUTHENTICATED'
        ? askForLogin(thrown.message)
        : thrown;
    },
  );
}
