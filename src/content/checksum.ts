import { crc32 as zlibCrc32 } from 'node:zlib';

/** The checksum of records and rows on disk: the CRC-32 of all `parts`, one after another. */
export function crc32(...parts: readonly Uint8Array[]): number {
  let sum = 0;
  // For some empty arrays, Node.js 20 returns 0 in place of the sum so far.
  for (const part of parts) if (part.length > 0) sum = zlibCrc32(part, sum);
  return sum;
}
