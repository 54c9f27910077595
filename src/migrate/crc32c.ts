import { Crc32c } from '@aws-sdk/checksums/crc';

/** The checksum of the old release in segments and rows: CRC-32C of all `parts`. */
async function crc32c(parts: readonly Uint8Array[]): Promise<number> {
  const sum = new Crc32c();
  for (const part of parts) sum.update(part);
  return Buffer.from(await sum.digest()).readUInt32BE();
}

/** `bytes` without their last four, if these are the checksum of `prefix` and the others. */
export async function withoutChecksum(
  prefix: Uint8Array,
  bytes: Uint8Array,
): Promise<Uint8Array | undefined> {
  const length = bytes.length - 4;
  if (length < 0) return undefined;
  const content = bytes.subarray(0, length);
  const stored = new DataView(bytes.buffer, bytes.byteOffset).getUint32(length, true);
  return stored === (await crc32c([prefix, content])) ? content : undefined;
}
