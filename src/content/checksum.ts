import { crc32 as zlibCrc32 } from 'node:zlib';

const GATHERED_BYTES_MAX = 255;
const gathered = new Uint8Array(GATHERED_BYTES_MAX);
const GATHERED_VIEWS = Array.from({ length: GATHERED_BYTES_MAX + 1 }, (_, length) =>
  gathered.subarray(0, length),
);

/** The checksum of records and rows on disk: the CRC-32 of all `parts`, one after another. */
export function crc32(...parts: readonly Uint8Array[]): number {
  let length = 0;
  for (const part of parts) length += part.length;
  if (length > 0 && length <= GATHERED_BYTES_MAX) {
    // V8 would move a short array out of its heap for the call, which costs more than a copy.
    let at = 0;
    for (const part of parts) {
      gathered.set(part, at);
      at += part.length;
    }
    return zlibCrc32(GATHERED_VIEWS[length]!);
  }
  let sum = 0;
  // For some empty arrays, Node.js 20 returns 0 in place of the sum so far.
  for (const part of parts) if (part.length > 0) sum = zlibCrc32(part, sum);
  return sum;
}
