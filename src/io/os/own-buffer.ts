import { KIB } from '../../base/limits.ts';
import { isEnabled } from '../unstable/switches.ts';

/** No chunk of HTTP/2 and no pool of Node.js is as large. Such content has its own buffer. */
const OWN_BUFFER_BYTES_MIN = 128 * KIB;
/** The other fields of a message with a block, or the head of a record and its alignment. */
const ENVELOPE_BYTES_MAX = 16 * KIB;

/** Node.js 20 lacks the method. */
type Transferable = ArrayBufferLike & { transfer?: (length: number) => ArrayBuffer };

/** Whether the buffer of `content` has nothing but the one message or record that it came in. */
export function hasOwnBuffer({ length, buffer }: Uint8Array): boolean {
  return length >= OWN_BUFFER_BYTES_MIN && buffer.byteLength <= length + ENVELOPE_BYTES_MAX;
}

/**
 * Frees the message or record of which `content` is the largest field. All views of it become
 * empty. No read, write or send of them may be in progress.
 *
 * Otherwise a block lives through two collections of the young generation, and then only a
 * collection of the whole heap frees it.
 */
export function freeBuffer(content: Uint8Array): void {
  if (hasOwnBuffer(content) && isEnabled('early-free')) (content.buffer as Transferable).transfer?.(0);
}
