import type { FileHandle } from 'node:fs/promises';
import { BLOCK_LEAF_BYTES, BLOCK_LEAVES_MAX, BLOCK_SIZE_BYTES_MAX } from '../../base/limits.ts';
import { leafHashesBytes } from '../../content/block-hash.ts';
import type { Leaves } from '../../ports/block-store.ts';
import type { CachedLeaves } from '../../ports/leaf-cache.ts';

/**
 * A file with leaves of one block (FORMAT.md, "Cache of a mount"). Leaf i lies at
 * `HEAD_BYTES + i * BLOCK_LEAF_BYTES`, and missing ones are holes.
 */
const HEAD_BYTES = 4096;
const MAGIC = 0x46454c52; // "RLEF"
const PRESENT_AT = 8;
const HASHES_AT = 16;
const ALL = (1n << BigInt(BLOCK_LEAVES_MAX)) - 1n;

interface Head {
  readonly length: number;
  /** Bit i is set if the file has leaf i. */
  readonly present: bigint;
  readonly leafHashes: Uint8Array;
}

function bits(first: number, count: number): bigint {
  return (((1n << BigInt(count)) - 1n) << BigInt(first)) & ALL;
}

async function readHead(file: FileHandle): Promise<Head | undefined> {
  const head = Buffer.allocUnsafeSlow(HEAD_BYTES);
  const { bytesRead } = await file.read(head, 0, HEAD_BYTES, 0);
  if (bytesRead !== HEAD_BYTES || head.readUInt32LE(0) !== MAGIC) return undefined;
  const length = head.readUInt32LE(4);
  if (length > BLOCK_SIZE_BYTES_MAX) return undefined;
  return {
    length,
    present: head.readBigUInt64LE(PRESENT_AT),
    leafHashes: head.subarray(HASHES_AT, HASHES_AT + leafHashesBytes(length)),
  };
}

/** Undefined if one of the leaves is missing. */
export async function readLeafFile(
  file: FileHandle,
  first: number,
  count: number,
): Promise<Leaves | undefined> {
  const head = await readHead(file);
  if (head === undefined) return undefined;
  const { length, leafHashes } = head;
  const end = Math.min(first + count, Math.max(1, Math.ceil(length / BLOCK_LEAF_BYTES)));
  const wanted = bits(first, Math.max(0, end - first));
  if ((head.present & wanted) !== wanted) return undefined;
  const from = first * BLOCK_LEAF_BYTES;
  const data = Buffer.allocUnsafeSlow(Math.max(0, Math.min(length, end * BLOCK_LEAF_BYTES) - from));
  const { bytesRead } = await file.read(data, 0, data.length, HEAD_BYTES + from);
  return bytesRead === data.length ? { length, leafHashes, data } : undefined;
}

/**
 * Adds leaves. The head is written last, so it never names a leaf that was not written. Two
 * processes may write at the same time: then the head may lack a leaf, which is only fetched again.
 */
export async function writeLeafFile(file: FileHandle, leaves: CachedLeaves): Promise<void> {
  const { first, length, leafHashes, data } = leaves;
  const known = await readHead(file);
  await file.write(data, 0, data.length, HEAD_BYTES + first * BLOCK_LEAF_BYTES);
  const count = Math.max(1, Math.ceil(data.length / BLOCK_LEAF_BYTES));
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt32LE(MAGIC, 0);
  head.writeUInt32LE(length, 4);
  head.writeBigUInt64LE((known?.present ?? 0n) | bits(first, count), PRESENT_AT);
  head.set(leafHashes, HASHES_AT);
  await file.write(head, 0, HEAD_BYTES, 0);
}
