import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Timers } from '../../ports/clock.ts';
import { GATEWAY_LINGER_BYTES_MAX, GATEWAY_LINGER_MS } from '../limits.ts';

/** RFC 9112, 9.3. */
const asksForClose = ({ httpVersion, headers: { connection = '' } }: IncomingMessage): boolean =>
  /\bclose\b/i.test(connection) || (httpVersion === '1.0' && !/\bkeep-alive\b/i.test(connection));

/**
 * Reads and drops the rest of a body whose reply is sent early. If the connection were closed at
 * once, the client would see that and not the reply (RFC 9112, 9.6). Time and bytes are limited.
 * Call it before the headers are sent.
 */
export function lingerAfter(response: ServerResponse, timers: Timers): void {
  const { req: request } = response;
  const { socket } = request;
  const isLast = asksForClose(request);
  // After any other reply to such a request, Node.js closes the connection at once.
  if (isLast) response.setHeader('connection', 'keep-alive');
  const close = (): void => {
    if (isLast) socket.end();
  };
  response.once('finish', () => {
    if (request.destroyed) return close();
    const limit = timers.after(GATEWAY_LINGER_MS, () => socket.destroy());
    let left = GATEWAY_LINGER_BYTES_MAX;
    request.on('data', (data: Uint8Array) => {
      left -= data.length;
      if (left < 0) socket.destroy();
    });
    request.on('error', () => undefined);
    request.once('close', () => limit.cancel());
    request.once('end', () => {
      limit.cancel();
      close();
    });
    request.resume();
  });
}
