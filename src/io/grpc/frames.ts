import { status } from '@grpc/grpc-js';
import { encodeWith } from '../../core/encode.ts';
import { MESSAGE_BYTES_MAX } from '../limits.ts';
import type { MessageCodec } from './codec.ts';

/**
 * A frame is one message on a gRPC stream: a flag for compression, the length in four bytes, and
 * the protobuf ("gRPC over HTTP2", Length-Prefixed-Message).
 */
export const FRAME_PREFIX_BYTES = 5;

const EMPTY_PREFIX = new Uint8Array(FRAME_PREFIX_BYTES);

/** The bytes of a frame are `head` and then `tail`. */
export interface Frame {
  readonly head: Uint8Array;
  /** Content that was not copied. It must not change until the frame is sent. */
  readonly tail: Uint8Array | undefined;
  readonly bytes: number;
}

/** The peer has broken the rules of gRPC, or a message is too large. The stream must end. */
export class FrameError extends Error {
  override readonly name = 'FrameError';
  readonly code: status;
  constructor(code: status, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

export const tooLarge = (bytes: number): FrameError =>
  new FrameError(status.RESOURCE_EXHAUSTED, `a message of ${bytes} bytes is too large`);

/** Throws FrameError if the message is too large. */
export function frameOf<T>(codec: MessageCodec<T>, message: T): Frame {
  let tail: Uint8Array | undefined;
  const head = encodeWith((writer) => {
    writer.raw(EMPTY_PREFIX);
    tail = codec.encodeHead?.(message, writer);
    if (tail === undefined) codec.encode(message, writer);
  });
  const bytes = head.length + (tail?.length ?? 0);
  const length = bytes - FRAME_PREFIX_BYTES;
  if (length > MESSAGE_BYTES_MAX) throw tooLarge(length);
  head[1] = length >>> 24;
  head[2] = length >>> 16;
  head[3] = length >>> 8;
  head[4] = length;
  return { head, tail, bytes };
}
