import type { HttpReply, HttpRequest } from '../../ports/http.ts';
import { type FileState, type IsCurrent, isNotModified, lastModified, rangeApplies } from './conditions.ts';
import { GatewayError } from './errors.ts';
import type { DatesOfPath } from './given-dates.ts';
import { type ByteRange, rangeOf } from './range.ts';

export interface ContentReply {
  /** Without the body. */
  readonly reply: HttpReply;
  /** The bytes to send, if any. */
  readonly range: ByteRange | undefined;
}

/**
 * Status and headers of an answer with the content of a file, or with a range of it. `common` are
 * headers of every answer, `described` only of one with content. `isCurrent` judges a date
 * that is not among `dates`. Throws PRECONDITION_FAILED, BAD_RANGE.
 */
export function contentReply(
  headers: HttpRequest['headers'],
  file: FileState & { readonly size: number },
  common: Readonly<Record<string, string>>,
  described: Readonly<Record<string, string>>,
  dates: DatesOfPath,
  isCurrent: IsCurrent = () => false,
): ContentReply {
  const always = { ...common, etag: file.etag, 'last-modified': lastModified(file) };
  const isKept = isNotModified(headers, file, (sec) => dates.standsFor(sec, file) ?? isCurrent(sec, file));
  dates.note(file);
  if (isKept) return { reply: { status: 304, headers: always }, range: undefined };
  const { size } = file;
  const wanted = rangeApplies(headers, file) ? rangeOf(headers['range'], size) : 'all';
  if (wanted === 'none') {
    throw new GatewayError('BAD_RANGE', `the file has ${size} bytes`, { 'content-range': `bytes */${size}` });
  }
  const range = wanted === 'all' ? { first: 0, last: size - 1 } : wanted;
  const reply = {
    status: wanted === 'all' ? 200 : 206,
    headers: {
      ...always,
      'accept-ranges': 'bytes',
      'content-length': String(range.last + 1 - range.first),
      ...(wanted === 'all' ? {} : { 'content-range': `bytes ${range.first}-${range.last}/${size}` }),
      ...described,
    },
  };
  return { reply, range: size === 0 ? undefined : range };
}
