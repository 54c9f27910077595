import { compressSync, uncompressSync } from 'snappy';
import { NO_POOL } from '../base/buffer-pool.ts';
import { concatBytes } from '../base/bytes.ts';
import { BLOCK_LEAF_BYTES, BLOCK_SIZE_BYTES_MAX } from '../base/limits.ts';
import { finish, type Steps } from '../base/steps.ts';
import type { GetBlock, PutBlock } from '../gen/ringfs/v1/block.ts';
import type { HashedBlock, StoredBlock, StoredContent } from '../ports/block-store.ts';
import { leafOf } from './block-hash.ts';

/**
 * The compressed form of a block, in which it is sent and stored:
 *
 *   end of each leaf, counted from the first leaf (u32, little-endian) | leaves
 *
 * Each leaf is compressed by itself with Snappy (format_description.txt), so that a part of a block
 * can be read without the rest. A leaf that would not get shorter stays as it is.
 */

/** The content of a block, with its compressed form if there is one. */
type Content = Pick<HashedBlock, 'data' | 'compressed'>;

const END_BYTES = 4;
/** Blocks that keep a larger part of their length are not compressed. */
const WORTHWHILE = 7 / 8;

const leavesIn = (length: number): number => Math.ceil(length / BLOCK_LEAF_BYTES);

/** Bytes in front of the leaves. */
export const endsBytes = (length: number): number => leavesIn(length) * END_BYTES;

/** Undefined if it does not pay. One leaf is tried first, so videos and archives cost nothing. */
export function* compressing(content: Uint8Array, buffers = NO_POOL): Steps<Uint8Array | undefined> {
  if (content.length === 0) return undefined;
  const count = leavesIn(content.length);
  const leaf = (n: number): Uint8Array => leafOf(content, n);
  const middle = (count - 1) >> 1;
  const sample = compressSync(leaf(middle));
  if (sample.length > WORTHWHILE * leaf(middle).length) return undefined;
  const ends = new DataView(new ArrayBuffer(count * END_BYTES));
  const leaves: Uint8Array[] = [];
  let end = 0;
  for (let n = 0; n < count; n++) {
    const short = n === middle ? sample : compressSync(leaf(n));
    const stored = short.length < leaf(n).length ? short : leaf(n);
    leaves.push(stored);
    end += stored.length;
    ends.setUint32(n * END_BYTES, end, true);
    yield;
  }
  if (ends.byteLength + end > WORTHWHILE * content.length) return undefined;
  return concatBytes([new Uint8Array(ends.buffer), ...leaves], buffers.take(ends.byteLength + end));
}

/** The content, and its compressed form if that pays. */
export function withCompressed(data: Uint8Array): Content {
  return { data, compressed: finish(compressing(data)) };
}

/** A put of this content. It tells the length only if the bytes are compressed. */
export function putRequest(
  { bytes, length }: StoredContent,
  rest: Omit<PutBlock, 'data' | 'length'>,
): { readonly $case: 'put'; readonly value: PutBlock } {
  return { $case: 'put', value: { ...rest, data: bytes, ...(bytes.length < length && { length }) } };
}

/** The most content that the reply can have. */
export const bytesAskedFor = ({ leaves }: GetBlock): number =>
  Math.min(BLOCK_SIZE_BYTES_MAX, (leaves?.count ?? Number.POSITIVE_INFINITY) * BLOCK_LEAF_BYTES);

/** The content of a request or a reply. */
export const receivedContent = ({ data, length }: Pick<PutBlock, 'data' | 'length'>): StoredContent => ({
  bytes: data,
  length: length ?? data.length,
});

/** The content in its original form. Undefined if it is damaged. */
export const decompressed = (stored: StoredContent): Uint8Array | undefined => finish(decompressing(stored));

/** `decompressed` in steps. */
export function* decompressing(
  { bytes, length }: StoredContent,
  buffers = NO_POOL,
): Steps<Uint8Array | undefined> {
  if (bytes.length === length) return bytes;
  const at = endsBytes(length);
  // No store could read a compressed form that is longer than the content.
  if (bytes.length < at || bytes.length > length) return undefined;
  const leaves = new CompressedLeaves(bytes.subarray(0, at), length);
  return yield* leaves.decompressing(0, leavesIn(length), bytes.subarray(at), buffers);
}

export function storedContent({ data, compressed }: Content): StoredContent {
  return { bytes: compressed ?? data, length: data.length };
}

export const storedBlock = (block: HashedBlock | StoredBlock): StoredBlock =>
  'bytes' in block ? block : { id: block.id, leafHashes: block.leafHashes, ...storedContent(block) };

/** Finds leaves of a compressed block, and decompresses them. */
export class CompressedLeaves {
  readonly #ends: DataView;
  readonly #length: number;

  /** `ends`: the first `endsBytes(length)` bytes of the compressed block. */
  constructor(ends: Uint8Array, length: number) {
    this.#ends = new DataView(ends.buffer, ends.byteOffset, ends.length);
    this.#length = length;
  }

  /** End of leaf `n` - 1, behind the ends. */
  start(n: number): number {
    return n === 0 ? 0 : this.#ends.getUint32((n - 1) * END_BYTES, true);
  }

  /** Content of the leaves from `first` to before `end`. Undefined if `stored` is damaged. */
  content(first: number, end: number, stored: Uint8Array): Uint8Array | undefined {
    return finish(this.decompressing(first, end, stored));
  }

  /** `content` in steps. */
  *decompressing(
    first: number,
    end: number,
    stored: Uint8Array,
    buffers = NO_POOL,
  ): Steps<Uint8Array | undefined> {
    const from = Math.min(first * BLOCK_LEAF_BYTES, this.#length);
    const out = buffers.take(Math.min(end * BLOCK_LEAF_BYTES, this.#length) - from);
    if (this.start(end) - this.start(first) !== stored.length) return undefined;
    for (let n = first, at = 0; n < end; n++, at += BLOCK_LEAF_BYTES) {
      const bytes = stored.subarray(this.start(n) - this.start(first), this.start(n + 1) - this.start(first));
      const leaf = decompressedLeaf(bytes, Math.min(BLOCK_LEAF_BYTES, out.length - at));
      if (leaf === undefined) return undefined;
      out.set(leaf, at);
      yield;
    }
    return out;
  }
}

function decompressedLeaf(stored: Uint8Array, length: number): Uint8Array | undefined {
  if (stored.length === length) return stored;
  // Snappy allocates as much as the first bytes ask for.
  if (lengthIn(stored) !== length) return undefined;
  try {
    return uncompressSync(stored) as Buffer;
  } catch {
    return undefined;
  }
}

/** The length of the content, with which Snappy begins, as a varint. */
function lengthIn(stored: Uint8Array): number {
  let length = 0;
  for (let i = 0; i < stored.length && i < 5; i++) {
    length += (stored[i]! & 0x7f) * 2 ** (7 * i);
    if (stored[i]! < 0x80) return length;
  }
  return -1;
}
