import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { textOf } from '../../../client/files/file-info.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import { encodeName } from '../../http/path.ts';
import { S3Error } from '../errors.ts';
import { queryBytes } from '../request/query-bytes.ts';
import { pageSize } from '../request/query-number.ts';
import { SLASH } from './directory-keys.ts';

/** What the requests of all listings have in common. */
export interface AskedListing {
  readonly prefix: Uint8Array;
  readonly delimiter: Uint8Array;
  readonly itemsMax: number;
  /** The key as the answer has it. */
  readonly write: (key: Uint8Array) => string;
  readonly values: ReadonlyMap<string, Uint8Array>;
}

/** `limit` is the name of the parameter for the size of the page. Throws InvalidArgument. */
export function askedListing({ search, query }: HttpRequest, limit: string): AskedListing {
  // Keys are bytes, and need not be UTF-8.
  const values = new Map(queryBytes(search).map(([name, value]) => [name.toString(), value]));
  const encoding = query['encoding-type'];
  if (encoding !== undefined && encoding !== 'url') {
    throw new S3Error('InvalidArgument', 'encoding-type must be url');
  }
  return {
    prefix: values.get('prefix') ?? EMPTY_BYTES,
    delimiter: values.get('delimiter') ?? EMPTY_BYTES,
    itemsMax: pageSize(query, limit),
    write: encoding === 'url' ? urlEncoded : textOf,
    values,
  };
}

/** Percent-encoded, but for slashes. */
function urlEncoded(key: Uint8Array): string {
  const parts: string[] = [];
  for (let start = 0; start <= key.length; ) {
    const slash = key.indexOf(SLASH, start);
    const end = slash < 0 ? key.length : slash;
    parts.push(encodeName(key.subarray(start, end)));
    start = end + 1;
  }
  return parts.join('/');
}
