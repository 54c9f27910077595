import type { HttpReply, HttpStream } from '../../ports/http.ts';
import { GATEWAY_WHOLE_BODY_BYTES_MAX } from '../limits.ts';

/** A reply whose body may be in memory. */
export interface Answer extends Omit<HttpReply, 'body'> {
  readonly body?: HttpReply['body'] | Buffer;
}

/**
 * Reads a streamed body whose stated length is small, and passes it to `close`. Throws what the
 * body throws, so that the client gets an error in place of a part of the content.
 */
export async function withWholeBody(reply: HttpReply, close: (body: HttpStream) => void): Promise<Answer> {
  const { body, headers } = reply;
  const length = Number(headers?.['content-length']);
  if (typeof body !== 'object' || !(length <= GATEWAY_WHOLE_BODY_BYTES_MAX)) return reply;
  const parts: Uint8Array[] = [];
  try {
    for await (const data of body) parts.push(data);
  } finally {
    close(body);
  }
  const whole = Buffer.concat(parts);
  // fastify would correct the header, and so hide the missing bytes.
  if (whole.length !== length) throw new Error(`the body has ${whole.length} bytes in place of ${length}`);
  return { ...reply, body: whole };
}
