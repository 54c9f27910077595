import { fromBinary, toBinary } from '../../base/bytes.ts';
import { NAME_BYTES_MAX } from '../../base/limits.ts';
import { ReplyError } from './resp/reply.ts';

/**
 * The file name of a key. Names cannot have a slash or a zero byte, so these and the percent sign
 * become %XX. So does the first dot of the keys `.` and `..`. The empty key is a single percent
 * sign. Throws ReplyError if the name would be too long.
 */
export function nameOfKey(key: Uint8Array): Uint8Array {
  let plain = key.length > 0 && key[0] !== DOT;
  for (let i = 0; plain && i < key.length; i++) plain = !isEscaped(key[i] as number);
  const name = plain ? key : fromBinary(escapeKey(toBinary(key)));
  if (name.length > NAME_BYTES_MAX) {
    throw new ReplyError(
      `ERR the key takes ${name.length} bytes as a file name, and ${NAME_BYTES_MAX} are possible; use a shorter key`,
    );
  }
  return name;
}

/** Undefined if the name is none that `nameOfKey` returns. Such a file is no key. */
export function keyOfName(name: Uint8Array): Uint8Array | undefined {
  if (!name.includes(PERCENT)) return name;
  const text = toBinary(name);
  const key =
    text === '%'
      ? ''
      : text.replaceAll(/%([0-9A-F]{2})/g, (_all, hex: string) => String.fromCharCode(parseInt(hex, 16)));
  return escapeKey(key) === text ? fromBinary(key) : undefined;
}

const DOT = 0x2e;
const PERCENT = 0x25;
const isEscaped = (byte: number): boolean => byte === 0x2f || byte === 0 || byte === PERCENT;

function escapeKey(key: string): string {
  if (key === '') return '%';
  if (key === '.' || key === '..') return `%2E${key.slice(1)}`;
  return key.replaceAll(
    /[/%\0]/g,
    (letter) => `%${letter.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`,
  );
}
