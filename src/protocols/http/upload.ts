import type { HttpRequest } from '../../ports/http.ts';
import type { DigestCheck } from './digest.ts';
import { GatewayError } from './errors.ts';

/**
 * The body of a request. Throws INCOMPLETE if the client disconnects before its end, and BAD_DIGEST
 * after the end if the body does not match its digest.
 */
export async function* checkedBody(
  { body }: HttpRequest,
  digest: DigestCheck,
): AsyncGenerator<Uint8Array, void> {
  const parts = body[Symbol.asyncIterator]();
  for (;;) {
    let next: IteratorResult<Uint8Array>;
    try {
      next = await parts.next();
    } catch (error) {
      throw new GatewayError('INCOMPLETE', `the body ended early: ${(error as Error).message}`);
    }
    if (next.done === true) break;
    digest.update(next.value);
    yield next.value;
  }
  digest.check();
}
