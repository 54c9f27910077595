import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import type { Codec } from '../../core/encode.ts';

/** A client sends this header with a stream if it understands reports of progress. */
export const PROGRESS_HEADER = 'ringfs-progress';

/** A generated message type, with what a stream needs to know of it. */
export interface MessageCodec<T> extends Codec<T> {
  /**
   * Writes the message without its last bytes, and returns these. Returns undefined, and writes
   * nothing, if the message is left to `encode`.
   */
  readonly encodeHead?: (message: T, writer: BinaryWriter) => Uint8Array | undefined;
  /** Only streams of such messages get a growing window, and `ReplyMemory`. */
  readonly carriesBlocks?: true;
}

/** Returns a view of the encoded bytes, not a copy. */
export function serializer<T>(codec: MessageCodec<T>): (message: T) => Buffer {
  return (message) => {
    const bytes = codec.encode(message).finish();
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  };
}

export function deserializer<T>(codec: MessageCodec<T>): (bytes: Buffer) => T {
  return (bytes) => codec.decode(bytes);
}
