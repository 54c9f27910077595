import { concatBytes } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import type { HttpRequest } from '../../ports/http.ts';
import { GatewayError } from './errors.ts';

/** The body of a request. Throws INCOMPLETE if the client disconnects before its end. */
export async function* checkedBody({ body }: HttpRequest): AsyncGenerator<Uint8Array, void> {
  try {
    // A caller that stops early ends this loop too. Only then can the server drop the rest.
    for await (const data of body) yield data;
  } catch (error) {
    // The login has ended, or could not be checked.
    if (error instanceof GatewayError || error instanceof FsError) throw error;
    throw new GatewayError('INCOMPLETE', `the body ended early: ${(error as Error).message}`);
  }
}

/** A whole body in memory. Throws `tooLarge()` as soon as it has more than `bytesMax`. */
export async function bytesUpTo(
  body: AsyncIterable<Uint8Array>,
  bytesMax: number,
  tooLarge: () => Error,
): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let length = 0;
  for await (const part of body) {
    length += part.length;
    if (length > bytesMax) throw tooLarge();
    parts.push(part);
  }
  return concatBytes(parts);
}
