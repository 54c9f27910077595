import { Crc32c } from '@aws-sdk/checksums/crc';

/** `bytes` without their last four, if these are the CRC-32C of `prefix` and the others. */
export async function withoutChecksum(
  prefix: Uint8Array,
  bytes: Uint8Array,
): Promise<Uint8Array | undefined> {
  const length = bytes.length - 4;
  if (length < 0) return undefined;
  const content = bytes.subarray(0, length);
  const stored = new DataView(bytes.buffer, bytes.byteOffset).getUint32(length, true);
  const sum = new Crc32c();
  for (const part of [prefix, content]) sum.update(part);
  return stored === Buffer.from(await sum.digest()).readUInt32BE() ? content : undefined;
}
