import { FsError } from '../../base/errno.ts';
import { dateOf, roundedUp } from '../../base/instant.ts';
import type { HttpReply, HttpRequest } from '../../ports/http.ts';
import type { GatewayContext } from './context.ts';
import { GatewayError } from './errors.ts';
import { encodePath, parsePath } from './path.ts';

export type Handler = (context: GatewayContext, request: HttpRequest) => Promise<HttpReply>;

/** The parameter `at`. Throws BAD_REQUEST. */
export function atOf({ query }: HttpRequest): string | undefined {
  if (query['at'] !== '') return query['at'];
  throw new GatewayError('BAD_REQUEST', 'at must be a snapshot, a time, or a moment such as -2h or @1234');
}

/**
 * Lets a route that reads take `?at=`. Each request has a cache of its own, so it never shows what
 * has been purged since another one.
 */
export const alsoInPast =
  (handler: Handler): Handler =>
  async (context, request) => {
    const at = atOf(request);
    if (at === undefined) return await handler(context, request);
    const { names, directory } = parsePath(request.rest);
    const past = await context.history.open(at, names, request.signal);
    const below = names.slice(past.depth);
    const rest = `${encodePath(below).slice(1)}${directory && below.length > 0 ? '/' : ''}`;
    const reply = await handler(context.within(past, names.slice(0, past.depth)), { ...request, rest });
    const { name, time = { sec: 0, nsec: 0 } } = past.snapshot;
    const moment = { 'ringfs-at': name, 'ringfs-at-time': dateOf(roundedUp(time)).toISOString() };
    return { ...reply, headers: { ...reply.headers, ...moment } };
  };

/** A request that names a time must not act on the present. */
export const onlyInPresent =
  (handler: Handler): Handler =>
  async (context, request) => {
    if (request.query['at'] === undefined) return await handler(context, request);
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      throw new FsError('EROFS', 'the past cannot be changed');
    }
    throw new GatewayError('BAD_REQUEST', 'this address does not take at');
  };
