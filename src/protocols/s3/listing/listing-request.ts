import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { textOf } from '../../../client/files/file-info.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import { S3Error } from '../errors.ts';
import { encodeKey, queryBytes } from '../request/query-bytes.ts';
import { pageSize } from '../request/query-number.ts';
import type { KeyQuery } from './list-keys.ts';

/** What the requests of all listings have in common. */
export interface AskedListing extends Omit<KeyQuery, 'from'> {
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
    write: encoding === 'url' ? encodeKey : textOf,
    values,
  };
}
