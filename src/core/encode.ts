/**
 * Encodes the protobuf messages that each change causes. The bytes are those of the generated
 * `encode(value).finish()`, which grows a new buffer for each message.
 */

import { type BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import { KIB } from '../base/limits.ts';

/** A generated message type. */
export interface Codec<T> {
  encode(value: T, writer?: BinaryWriter): BinaryWriter;
  decode(input: BinaryReader | Uint8Array): T;
}

/** The writer of a larger message is not used again, because it would keep its buffer. */
const REUSED_BYTES_MAX = 64 * KIB;

type Integer = string | number | bigint;

const isUint32 = (value: Integer): value is number => typeof value === 'number' && value >>> 0 === value;

/** A varint has the same bytes for each width. The methods for 64 bits would allocate a BigInt. */
class SmallNumberWriter extends BinaryWriter {
  saturates = false;

  override uint64(value: Integer): this {
    if (isUint32(value)) return this.uint32(value);
    return super.uint64(this.saturates ? Math.min(Number(value), Number.MAX_SAFE_INTEGER) : value);
  }

  override int64(value: Integer): this {
    return isUint32(value) ? this.uint32(value) : super.int64(value);
  }
}

/** There is one for each level at which messages are encoded inside others. */
const idleWriters: SmallNumberWriter[] = [];

/** The bytes that `write` writes. With `saturates`, a uint64 above 2^53 - 1 becomes 2^53 - 1. */
export function encodeWith(write: (writer: BinaryWriter) => void, saturates = false): Uint8Array {
  // If `write` throws, the writer keeps a part of the message, and is not used again.
  const writer = idleWriters.pop() ?? new SmallNumberWriter();
  writer.saturates = saturates;
  write(writer);
  const bytes = writer.finish();
  if (bytes.length <= REUSED_BYTES_MAX) idleWriters.push(writer);
  return bytes;
}

export const encode = <T>(codec: Pick<Codec<T>, 'encode'>, value: T): Uint8Array =>
  encodeWith((writer) => codec.encode(value, writer));
