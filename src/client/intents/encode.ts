import { BinaryWriter } from '@bufbuild/protobuf/wire';

/** A generated message type. */
export interface Codec<T> {
  encode(value: T, writer?: BinaryWriter): BinaryWriter;
  decode(bytes: Uint8Array): T;
}

type Integer = string | number | bigint;

const isUint32 = (value: Integer): value is number => typeof value === 'number' && value >>> 0 === value;

/** A varint has the same bytes for each width. The methods for 64 bits would allocate a BigInt. */
class SmallNumberWriter extends BinaryWriter {
  override uint64(value: Integer): this {
    return isUint32(value) ? this.uint32(value) : super.uint64(value);
  }

  override int64(value: Integer): this {
    return isUint32(value) ? this.uint32(value) : super.int64(value);
  }
}

/** A new writer would allocate a buffer for each message, which costs more than all the rest. */
let idleWriter: BinaryWriter | undefined;

/** The same bytes as `codec.encode(value).finish()`, for the messages that each change causes. */
export function encode<T>(codec: Codec<T>, value: T): Uint8Array {
  const writer = idleWriter ?? new SmallNumberWriter();
  // After an error, the writer has a part of the message.
  idleWriter = undefined;
  const message = codec.encode(value, writer).finish();
  idleWriter = writer;
  return message;
}
