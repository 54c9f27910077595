import { equalBytes } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { BLOCK_LEAF_BYTES, BLOCK_SIZE_BYTES_MAX } from '../base/limits.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { ByteRange } from '../ports/object-store.ts';
import { decodeBlockSync } from './block-coding.ts';
import { leafHashesBytes, matchesLeaves, provesBlock } from './block-hash.ts';
import { CompressedLeaves, endsBytes } from './compressed-block.ts';

/**
 * A block outside the ring (FORMAT.md, "Tiers"):
 *
 *   "RFSB" | version (u32) | length (u32) | stored length (u32) | leaf hashes | stored content
 *
 * It needs no checksum, because the id of the block proves all of it.
 */

const MAGIC = Buffer.from('RFSB\x01\0\0\0', 'latin1');
export const FORM_START_BYTES = 16;

export function formOf({ data, compressed = data, leafHashes }: HashedBlock): Uint8Array {
  const start = Buffer.alloc(FORM_START_BYTES);
  start.set(MAGIC);
  start.writeUInt32LE(data.length, 8);
  start.writeUInt32LE(compressed.length, 12);
  return Buffer.concat([start, leafHashes, compressed]);
}

function lengthsIn(form: Uint8Array): { readonly length: number; readonly stored: number } | undefined {
  if (form.length < FORM_START_BYTES || !equalBytes(form.subarray(0, MAGIC.length), MAGIC)) return undefined;
  const start = new DataView(form.buffer, form.byteOffset, FORM_START_BYTES);
  const [length, stored] = [start.getUint32(8, true), start.getUint32(12, true)];
  return stored <= length && length <= BLOCK_SIZE_BYTES_MAX ? { length, stored } : undefined;
}

/** The whole form with which `bytes` begin. Its block may be another than was written. */
function firstForm(bytes: Uint8Array): { readonly block: HashedBlock; readonly size: number } | undefined {
  const lengths = lengthsIn(bytes);
  if (lengths === undefined) return undefined;
  const at = FORM_START_BYTES + leafHashesBytes(lengths.length);
  const size = at + lengths.stored;
  if (bytes.length < size) return undefined;
  const block = decodeBlockSync({ bytes: bytes.subarray(at, size), length: lengths.length });
  return block && equalBytes(block.leafHashes, bytes.subarray(FORM_START_BYTES, at))
    ? { block, size }
    : undefined;
}

/** Undefined unless the form is that of this block. */
export function blockOfForm(id: BlockId, form: Uint8Array): HashedBlock | undefined {
  const first = firstForm(form);
  return first?.size === form.length && first.block.id === id ? first.block : undefined;
}

/** Finds forms that lie one after another. After a damaged one, it looks for the next start. */
export function* formsIn(
  joined: Uint8Array,
): Generator<{ readonly id: BlockId; readonly offset: number; readonly size: number }, void> {
  const bytes = Buffer.from(joined.buffer, joined.byteOffset, joined.length);
  for (let offset = bytes.indexOf(MAGIC); offset >= 0; ) {
    const form = firstForm(bytes.subarray(offset));
    if (form !== undefined) yield { id: form.block.id, offset, size: form.size };
    offset = bytes.indexOf(MAGIC, offset + (form?.size ?? 1));
  }
}

/**
 * Bytes at the start of a form that tell where its leaves are. Some are leaves, without
 * compression.
 */
export const formHeadBytes = (length: number): number =>
  FORM_START_BYTES + leafHashesBytes(length) + endsBytes(length);

/** Finds and checks leaves in the form of a block that has several. */
export class FormHead {
  readonly leafHashes: Uint8Array;
  readonly #length: number;
  readonly #compressed: CompressedLeaves | undefined;

  private constructor(head: Uint8Array, length: number, isCompressed: boolean) {
    const endsAt = FORM_START_BYTES + leafHashesBytes(length);
    this.leafHashes = head.subarray(FORM_START_BYTES, endsAt);
    this.#length = length;
    this.#compressed = isCompressed ? new CompressedLeaves(head.subarray(endsAt), length) : undefined;
  }

  /** Undefined unless these are the first `formHeadBytes` of the form of this block. */
  static parse(id: BlockId, bytes: Uint8Array): FormHead | undefined {
    const lengths = lengthsIn(bytes);
    if (lengths === undefined || bytes.length !== formHeadBytes(lengths.length)) return undefined;
    // A copy, so that it does not keep a larger buffer alive.
    const head = new FormHead(new Uint8Array(bytes), lengths.length, lengths.stored < lengths.length);
    return provesBlock(id, lengths.length, head.leafHashes) ? head : undefined;
  }

  /** Where the leaves from `first` to before `end` lie. The hashes do not prove it. */
  rangeOf(first: number, end: number): ByteRange {
    const at = FORM_START_BYTES + this.leafHashes.length + (this.#compressed ? endsBytes(this.#length) : 0);
    const start = (leaf: number): number =>
      this.#compressed?.start(leaf) ?? Math.min(leaf * BLOCK_LEAF_BYTES, this.#length);
    return { offset: at + start(first), length: start(end) - start(first) };
  }

  /** The content of these leaves, from the bytes of their range. Undefined if it is damaged. */
  content(first: number, end: number, bytes: Uint8Array): Uint8Array | undefined {
    if (bytes.length !== this.rangeOf(first, end).length) return undefined;
    const data = this.#compressed === undefined ? bytes : this.#compressed.content(first, end, bytes);
    return data && matchesLeaves(this.leafHashes, first, data) ? data : undefined;
  }
}
