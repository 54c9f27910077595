import { NAME_BYTES_MAX } from '../../base/limits.ts';
import type { TreePath } from '../../client/files/tree-path.ts';
import { GatewayError } from './errors.ts';

const SLASH = 0x2f;
const DOT = 0x2e;
const PERCENT = 0x25;
/** Unreserved characters of RFC 3986, which are never encoded. */
const PLAIN: ReadonlySet<number> = new Set(
  [...'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~'].map((c) => c.charCodeAt(0)),
);

const refuse = (message: string): never => {
  throw new GatewayError('BAD_PATH', message);
};

/**
 * Parses `a/b%20c`, with or without a slash at the end. The empty path is the root. Names are
 * bytes, and need not be UTF-8. Throws GatewayError for ambiguous names: `.`, `..`, empty ones, and
 * names with slashes or zero bytes.
 */
export function parsePath(encoded: string): TreePath {
  if (encoded === '') return { names: [], directory: true };
  const parts = encoded.split('/');
  const directory = parts.at(-1) === '';
  if (directory) parts.pop();
  return { names: parts.map(decodeName), directory };
}

/** Like parsePath(), with or without a slash at the start. */
export const parseRooted = (encoded: string): TreePath =>
  parsePath(encoded.startsWith('/') ? encoded.slice(1) : encoded);

/** Decodes one name. Throws GatewayError. */
export function decodeName(encoded: string): Uint8Array {
  const out = new Uint8Array(encoded.length);
  let length = 0;
  for (let i = 0; i < encoded.length; i++) {
    let byte = encoded.charCodeAt(i);
    if (byte <= 0x20 || byte >= 0x7f) refuse('spaces and characters beyond ASCII must be percent-encoded');
    if (byte === PERCENT) {
      const digits = encoded.slice(i + 1, i + 3);
      if (!/^[0-9A-Fa-f]{2}$/.test(digits)) refuse('a percent sign needs two hexadecimal digits');
      byte = Number.parseInt(digits, 16);
      i += 2;
    }
    if (byte === SLASH) refuse('a name must not contain a slash');
    if (byte === 0) refuse('a name must not contain a zero byte');
    out[length++] = byte;
  }
  const name = out.slice(0, length);
  if (length === 0) refuse('the path has two slashes in a row');
  if (name.every((byte) => byte === DOT) && length <= 2) refuse('the names . and .. are not supported');
  if (length > NAME_BYTES_MAX) refuse(`a name is longer than ${NAME_BYTES_MAX} bytes`);
  return name;
}

/** The inverse of `decodeName`. */
export function encodeName(name: Uint8Array): string {
  let out = '';
  for (const byte of name) {
    out += PLAIN.has(byte)
      ? String.fromCharCode(byte)
      : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
  }
  return out;
}

/** `/a/b%20c`, `/` for the root. */
export const encodePath = (names: readonly Uint8Array[]): string => `/${names.map(encodeName).join('/')}`;
