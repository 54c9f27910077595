import { fourDigitDateOf } from '../../base/instant.ts';
import { versionOf } from '../../client/files/file-info.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { HttpRequest } from '../../ports/http.ts';
import { GatewayError } from './errors.ts';

/** A strong tag: the version of the content. */
export const etagOf = (attr: Pick<Attr, 'ino' | 'dataVersion'>): string => `"${versionOf(attr)}"`;

export const lastModified = (attr: Pick<Attr, 'mtimeSec'>): string =>
  fourDigitDateOf(attr.mtimeSec).toUTCString();

/** What conditions of a request look at. */
export interface FileState {
  /** A strong tag, in quotes. */
  readonly etag: string;
  readonly mtimeSec: number;
  /** Unlike `mtimeSec`, no restore, rename or upload sets it back. */
  readonly ctimeSec: number;
}

export const stateOf = (attr: Attr, etag: string = etagOf(attr)): FileState => ({
  etag,
  mtimeSec: attr.mtimeSec,
  ctimeSec: attr.ctimeSec,
});

/** Whether a file may have changed after a time. Its own `Last-Modified` always passes. */
const isChangedAfter = (sec: number, { mtimeSec, ctimeSec }: FileState): boolean =>
  sec !== mtimeSec && Math.max(mtimeSec, ctimeSec) > sec;

/** Whether the copy that a client has from the time `sec` is this version. */
export type IsCurrent = (sec: number, file: FileState) => boolean;

/** For S3, whose clients also ask with times that they were never given. */
export const isUnchangedSince: IsCurrent = (sec, file) => Math.max(file.mtimeSec, file.ctimeSec) <= sec;

type Headers = HttpRequest['headers'];

/**
 * True if a list of tags, or `*`, matches this tag. `weak`: tags with W/ match, too (RFC 9110,
 * 8.8.3.2).
 */
function names(list: string, etag: string, weak: boolean): boolean {
  if (list.trim() === '*') return true;
  const tags = list.match(/(?:W\/)?"[^"]*"/g) ?? [];
  return tags.some((tag) => tag === etag || (weak && tag === `W/${etag}`));
}

/** Seconds of an HTTP date. Undefined if the date is invalid; its header is then ignored. */
function secondsOf(date: string | undefined): number | undefined {
  if (date === undefined) return undefined;
  const ms = Date.parse(date);
  return Number.isNaN(ms) ? undefined : Math.floor(ms / 1000);
}

const failed = (message: string): never => {
  throw new GatewayError('PRECONDITION_FAILED', message);
};

/**
 * For a read: true if the client already has this version (RFC 9110, 13.2.2). Throws
 * PRECONDITION_FAILED.
 */
export function isNotModified(headers: Headers, file: FileState, isCurrent: IsCurrent): boolean {
  const { 'if-match': ifMatch, 'if-none-match': ifNoneMatch } = headers;
  if (ifMatch !== undefined) {
    if (!names(ifMatch, file.etag, false)) failed('the file does not match If-Match');
  } else {
    const limit = secondsOf(headers['if-unmodified-since']);
    if (limit !== undefined && isChangedAfter(limit, file)) failed('the file was modified since');
  }
  if (ifNoneMatch !== undefined) return names(ifNoneMatch, file.etag, true);
  const since = secondsOf(headers['if-modified-since']);
  return since !== undefined && isCurrent(since, file);
}

/**
 * True if `Range` applies. With `If-Range`, the file must be unchanged. A date in `If-Range` is no
 * strong validator: two changes in one second look the same (RFC 9110, 13.1.5).
 */
export const rangeApplies = ({ 'if-range': ifRange }: Headers, file: FileState): boolean =>
  ifRange === undefined || ifRange === file.etag;

/**
 * Checks the conditions of a change. `file` is undefined if there is none. Throws
 * PRECONDITION_FAILED.
 */
export function checkChange(headers: Headers, file: FileState | undefined): void {
  const { 'if-match': ifMatch, 'if-none-match': ifNoneMatch } = headers;
  if (ifMatch !== undefined && (file === undefined || !names(ifMatch, file.etag, false))) {
    failed(file === undefined ? 'there is no file' : 'the file does not match If-Match');
  }
  if (ifNoneMatch !== undefined && file !== undefined && names(ifNoneMatch, file.etag, true)) {
    failed('the file exists already');
  }
  const limit = ifMatch === undefined ? secondsOf(headers['if-unmodified-since']) : undefined;
  if (limit !== undefined && file !== undefined && isChangedAfter(limit, file)) {
    failed('the file was modified since');
  }
}

/** True if a change depends on the current state of the file. */
export const isConditional = (headers: Headers): boolean =>
  (headers['if-match'] ?? headers['if-none-match'] ?? headers['if-unmodified-since']) !== undefined;

/** `checkChange` for a file whose tag is its version. */
export const checkFile = (headers: Headers, attr: Attr | undefined): void =>
  checkChange(headers, attr && stateOf(attr));
