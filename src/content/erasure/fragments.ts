import { assert } from '../../base/assert.ts';
import { concatBytes, equalBytes } from '../../base/bytes.ts';
import { FRAGMENT_HEAD_BYTES, pieceBytes } from '../../core/tiers/tier.ts';
import type { Code } from '../../gen/ringfs/v1/tiers.ts';
import { crc32 } from '../checksum.ts';
import { derivePieces } from './reed-solomon.ts';

/**
 * A form in fragments (FORMAT.md, "Tiers"). Each is:
 *
 *   "RFSP" | version, k, m, position (u8 each) | size of the form (u32) | CRC-32 (u32) | piece
 */

const MAGIC = Buffer.from('RFSP\x01', 'latin1');
const CHECKSUM_AT = 12;

export interface ParsedFragment extends Code {
  readonly position: number;
  /** Of the whole form. */
  readonly size: number;
  readonly piece: Uint8Array;
}

export const positionsBelow = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** All fragments, by position. */
export function fragmentsOf(form: Uint8Array, { data, parity }: Code): Uint8Array[] {
  const length = pieceBytes({ size: form.length, dataFragments: data });
  const known = positionsBelow(data).map((at): [number, Uint8Array] => {
    const piece = form.subarray(at * length, (at + 1) * length);
    return [
      at,
      piece.length === length ? piece : concatBytes([piece, new Uint8Array(length - piece.length)]),
    ];
  });
  const pieces = derivePieces(new Map(known), positionsBelow(data + parity));
  // The copies of the block go after this. So the parity must be seen to give the data back.
  const lost = positionsBelow(Math.min(data, parity));
  const again = derivePieces(new Map([...pieces.entries()].slice(lost.length, lost.length + data)), lost);
  assert(
    again.every((piece, at) => Buffer.compare(piece, pieces[at]!) === 0),
    'the parity gives the data back',
  );
  return pieces.map((piece, position) => {
    const fragment = Buffer.allocUnsafeSlow(FRAGMENT_HEAD_BYTES + length);
    fragment.set([...MAGIC, data, parity, position]);
    fragment.writeUInt32LE(form.length, 8);
    fragment.writeUInt32LE(crc32(fragment.subarray(0, CHECKSUM_AT), piece), CHECKSUM_AT);
    fragment.set(piece, FRAGMENT_HEAD_BYTES);
    return fragment;
  });
}

/** Undefined if it is damaged. */
export function parseFragment(bytes: Uint8Array): ParsedFragment | undefined {
  if (bytes.length <= FRAGMENT_HEAD_BYTES || !equalBytes(bytes.subarray(0, MAGIC.length), MAGIC)) {
    return undefined;
  }
  const head = new DataView(bytes.buffer, bytes.byteOffset, FRAGMENT_HEAD_BYTES);
  const piece = bytes.subarray(FRAGMENT_HEAD_BYTES);
  if (head.getUint32(CHECKSUM_AT, true) !== crc32(bytes.subarray(0, CHECKSUM_AT), piece)) return undefined;
  return { data: bytes[5]!, parity: bytes[6]!, position: bytes[7]!, size: head.getUint32(8, true), piece };
}

/** The form, from `k` pieces by position. */
export const joinPieces = (pieces: ReadonlyMap<number, Uint8Array>, size: number): Uint8Array =>
  Buffer.concat(derivePieces(pieces, positionsBelow(pieces.size)), size);
