import { KIB } from '../../base/limits.ts';

/** No chunk of HTTP/2 is as large. So such a message was copied into a buffer of its own. */
const OWN_BUFFER_BYTES_MIN = 128 * KIB;
/** The other fields of a message with a block. */
const ENVELOPE_BYTES_MAX = 1 * KIB;

/** Node.js 20 lacks the method. */
type Transferable = ArrayBufferLike & { transfer?: (length: number) => ArrayBuffer };

/**
 * Frees the received message of which `content` is the largest field. All views of it become empty.
 * No read, write or send of them may be in progress.
 *
 * Otherwise a block lives through two collections of the young generation, and then only a
 * collection of the whole heap frees it.
 */
export function freeMessage(content: Uint8Array): void {
  const buffer: Transferable = content.buffer;
  if (content.length < OWN_BUFFER_BYTES_MIN || buffer.byteLength > content.length + ENVELOPE_BYTES_MAX) {
    return;
  }
  buffer.transfer?.(0);
}
