import { textOf } from '../../client/files/file-info.ts';
import type { HttpReply, HttpStream } from '../../ports/http.ts';
import { failureOf, GatewayError } from './errors.ts';
import { encodeName } from './path.ts';
import type { Slot } from './slots.ts';

/**
 * Headers for content from the tree. Any user can have written it. So it must not act as a page of
 * this origin, nor be taken for another type.
 */
export const SANDBOX_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy':
    "sandbox; default-src 'none'; img-src 'self'; media-src 'self'; style-src 'unsafe-inline'",
  'x-content-type-options': 'nosniff',
};

export const CONTENT_HEADERS: Readonly<Record<string, string>> = {
  ...SANDBOX_HEADERS,
  'cross-origin-resource-policy': 'same-origin',
  // With no-cache, a browser would show its stored copy on Back, also after a logout.
  'cache-control': 'no-store',
};

export function json(
  status: number,
  value: unknown,
  headers: Readonly<Record<string, string>> = {},
): HttpReply {
  return {
    status,
    headers: {
      'content-type': 'application/json; charset=utf-8',
      'x-content-type-options': 'nosniff',
      'cache-control': 'no-store',
      ...headers,
    },
    body: `${JSON.stringify(value)}\n`,
  };
}

export const empty = (status: number, headers: Readonly<Record<string, string>> = {}): HttpReply => ({
  status,
  headers: { 'cache-control': 'no-store', ...headers },
});

/** An answer of unknown length. It keeps `place` until it is sent, or the client disconnects. */
export function streamed(
  place: Slot,
  headers: Readonly<Record<string, string>>,
  body: AsyncIterable<Uint8Array>,
): HttpReply {
  const stream: HttpStream = {
    [Symbol.asyncIterator]: () => body[Symbol.asyncIterator](),
    close: () => Promise.resolve(place[Symbol.dispose]()),
  };
  // nginx would hold back the progress of a search.
  const common = {
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    'x-accel-buffering': 'no',
  };
  return { status: 200, headers: { ...common, ...headers }, body: stream };
}

export function failureReply(thrown: unknown, path: string | undefined): HttpReply {
  const { status, code, message, headers } = failureOf(thrown);
  return json(status, { error: { code, message, path: path ?? null } }, headers);
}

/** A whole number in the query. Throws BAD_REQUEST. */
export function numberOf(text: string | undefined, what: string, fallback: number, max: number): number {
  if (text === undefined) return fallback;
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= 1 && value <= max) return value;
  throw new GatewayError('BAD_REQUEST', `${what} must be a whole number from 1 to ${max}`);
}

/** A parameter without a value, such as `?parents`. Throws BAD_REQUEST. */
export function flagOf(text: string | undefined, what: string): boolean {
  if (text === undefined || text === 'false' || text === '0') return false;
  if (text === '' || text === 'true' || text === '1') return true;
  throw new GatewayError('BAD_REQUEST', `${what} must have no value`);
}

/** Lets a browser save the file under its name (RFC 6266), as far as the name is text. */
export function disposition(name: Uint8Array): string {
  const text = textOf(name);
  const plain = text.replace(/[^\x20-\x7e]|["\\%]/g, '_');
  return `attachment; filename="${plain}"; filename*=UTF-8''${encodeName(new TextEncoder().encode(text))}`;
}
