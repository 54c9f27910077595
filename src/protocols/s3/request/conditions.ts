import { unless } from '../../../base/errno.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import { checkChange, isConditional, stateOf } from '../../http/conditions.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { etagFrom, storedContent } from '../objects/content.ts';

type Headers = HttpRequest['headers'];

/** Clients of S3 may leave out the quotes of a tag. */
const quoted = (tags: string | undefined): string | undefined =>
  tags === undefined || tags.includes('"') || tags.trim() === '*' ? tags : `"${tags.trim()}"`;

export const quotedConditions = (headers: Headers): Headers => ({
  ...headers,
  'if-match': quoted(headers['if-match']),
  'if-none-match': quoted(headers['if-none-match']),
});

/**
 * The check of a change that depends on the current object. Undefined if the request has no
 * conditions. The check throws PreconditionFailed, and NoSuchKey if an object must exist.
 */
export function changeCheck(
  call: S3Call,
  headers: Headers = call.http.headers,
): ((old: Attr | undefined) => Promise<void>) | undefined {
  const conditions = quotedConditions(headers);
  if (!isConditional(conditions)) return undefined;
  return async (old) => {
    if (old === undefined) {
      if (conditions['if-match'] !== undefined) {
        throw new S3Error('NoSuchKey', 'there is no object that could match If-Match');
      }
      return;
    }
    // If the file was replaced meanwhile, the commit notices that and checks again.
    const stored = await storedContent(call.tree.meta, old, call.http.signal).catch(unless('ESTALE'));
    checkChange(conditions, stateOf(old, etagFrom(old, stored ?? {})));
  };
}
