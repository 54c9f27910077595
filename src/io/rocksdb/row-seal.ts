import { crc32 } from '../../content/checksum.ts';

/**
 * Seals: a checksum in each value. It is the CRC-32 of key and content, little-endian, behind the
 * content. RocksDB's own checksums cover blocks of its files. A seal also covers memory and the way
 * to the disk, and finds a value under the wrong key.
 */
const SEAL_BYTES = 4;

export function sealRow(key: Uint8Array, content: Uint8Array): Uint8Array {
  // From the pool of Node.js. Memory of its own would cost more than the checksum.
  const out = Buffer.allocUnsafe(content.length + SEAL_BYTES);
  out.set(content);
  out.writeUInt32LE(crc32(key, content), content.length);
  return out;
}

/**
 * The content of a row, as a plain view. Undefined if it is not what was written under this key.
 */
export function unsealRow(key: Uint8Array, row: Uint8Array): Uint8Array | undefined {
  const length = row.length - SEAL_BYTES;
  if (length < 0) return undefined;
  const content = new Uint8Array(row.buffer, row.byteOffset, length);
  const seal =
    (row[length]! | (row[length + 1]! << 8) | (row[length + 2]! << 16) | (row[length + 3]! << 24)) >>> 0;
  return seal === crc32(key, content) ? content : undefined;
}
