import type { HttpRequest } from '../../../ports/http.ts';
import { S3Error } from '../errors.ts';
import { S3_KEYS_PER_PAGE_MAX } from '../limits.ts';

/** A parameter from 1 to `max`. Throws InvalidArgument, also if it is missing. */
export function queryNumber({ query }: Pick<HttpRequest, 'query'>, name: string, max: number): number {
  const text = query[name] ?? '';
  const number = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (number >= 1 && number <= max) return number;
  throw new S3Error('InvalidArgument', `${name} must be from 1 to ${max}`);
}

/** A parameter or header that may be missing or empty. Throws InvalidArgument. */
export function wholeNumber(values: HttpRequest['query'], name: string, otherwise: number): number {
  const text = values[name] ?? '';
  if (text === '') return otherwise;
  if (/^\d{1,10}$/.test(text)) return Number(text);
  throw new S3Error('InvalidArgument', `${name} must be a whole number`);
}

/** The number of items on a page of a listing. Throws InvalidArgument. */
export const pageSize = (values: HttpRequest['query'], name: string): number =>
  Math.min(wholeNumber(values, name, S3_KEYS_PER_PAGE_MAX), S3_KEYS_PER_PAGE_MAX);
