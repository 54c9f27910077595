import { unzipSync } from 'node:zlib';
import { status } from '@grpc/grpc-js';
import { KIB } from '../../base/limits.ts';
import { BinaryWriter } from '../../gen/protobuf.ts';
import { MESSAGE_BYTES_MAX } from '../limits.ts';
import type { MessageCodec } from './codec.ts';

/**
 * A frame is one message on a gRPC stream: a flag for compression, the length in four bytes, and
 * the protobuf ("gRPC over HTTP2", Length-Prefixed-Message).
 */
export const FRAME_PREFIX_BYTES = 5;

/** A larger message always has a buffer of its own, which its receiver may free. */
const VIEW_BYTES_MAX = 64 * KIB;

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

const tooLarge = (bytes: number): FrameError =>
  new FrameError(status.RESOURCE_EXHAUSTED, `a message of ${bytes} bytes is too large`);

/** Throws FrameError if the message is too large. */
export function frameOf<T>(codec: MessageCodec<T>, message: T): Frame {
  const writer = new BinaryWriter().raw(EMPTY_PREFIX);
  const tail = codec.encodeHead?.(message, writer);
  if (tail === undefined) codec.encode(message, writer);
  const head = writer.finishInto(Buffer.allocUnsafe);
  const bytes = head.length + (tail?.length ?? 0);
  const length = bytes - FRAME_PREFIX_BYTES;
  if (length > MESSAGE_BYTES_MAX) throw tooLarge(length);
  head[1] = length >>> 24;
  head[2] = length >>> 16;
  head[3] = length >>> 8;
  head[4] = length;
  return { head, tail, bytes };
}

/**
 * Cuts the bytes of a stream into messages. A small message that lies in one chunk is a view of it.
 * Other messages are copied once.
 */
export class FrameReader {
  /** The value of the peer's header `grpc-encoding`. */
  readonly #encoding: string;
  readonly #chunks: Buffer[] = [];
  /** Bytes of the first chunk that were read. */
  #at = 0;
  #prefixBytes = 0;
  #isCompressed = false;
  #length = 0;
  #partial: Buffer | undefined;
  #partialBytes = 0;

  constructor(encoding = 'identity') {
    this.#encoding = encoding;
  }

  add(chunk: Buffer): void {
    if (chunk.length > 0) this.#chunks.push(chunk);
  }

  /** Whether a message that gets a buffer of its own has begun, and is not complete. */
  get awaitsLargeMessage(): boolean {
    return this.#partial !== undefined && this.#length > VIEW_BYTES_MAX;
  }

  /**
   * Like `add`, for the first `length` bytes of a buffer that the caller uses again. False: they
   * lie in the middle of a message, so `next` has nothing new.
   */
  addCopy(bytes: Buffer, length: number): boolean {
    const partial = this.#chunks.length === 0 ? this.#partial : undefined;
    if (partial === undefined || this.#partialBytes + length >= this.#length) {
      this.add(Buffer.from(bytes.subarray(0, length)));
      return true;
    }
    this.#partialBytes += bytes.copy(partial, this.#partialBytes, 0, length);
    return false;
  }

  /** The next message. Undefined: more bytes are needed. Throws FrameError. */
  next(): Buffer | undefined {
    for (let chunk = this.#chunks[0]; chunk !== undefined; chunk = this.#chunks[0]) {
      const message = this.#readPrefix(chunk) ? this.#readBody(chunk) : undefined;
      if (this.#at === chunk.length) {
        this.#chunks.shift();
        this.#at = 0;
      }
      if (message === undefined) continue;
      this.#prefixBytes = 0;
      this.#length = 0;
      this.#partial = undefined;
      this.#partialBytes = 0;
      return this.#isCompressed ? decompress(message, this.#encoding) : message;
    }
    return undefined;
  }

  /** Returns whether the prefix is complete. */
  #readPrefix(chunk: Buffer): boolean {
    for (; this.#prefixBytes < FRAME_PREFIX_BYTES; this.#prefixBytes++) {
      if (this.#at === chunk.length) return false;
      const byte = chunk[this.#at++]!;
      if (this.#prefixBytes === 0) this.#isCompressed = byte === 1;
      else this.#length = this.#length * 256 + byte;
    }
    if (this.#length > MESSAGE_BYTES_MAX) throw tooLarge(this.#length);
    return true;
  }

  #readBody(chunk: Buffer): Buffer | undefined {
    const from = this.#at;
    this.#at = Math.min(chunk.length, from + this.#length - this.#partialBytes);
    const isView = this.#at - from === this.#length && this.#length <= VIEW_BYTES_MAX;
    if (isView) return chunk.subarray(from, this.#at);
    this.#partial ??= Buffer.allocUnsafe(this.#length);
    this.#partialBytes += chunk.copy(this.#partial, this.#partialBytes, from, this.#at);
    return this.#partialBytes === this.#length ? this.#partial : undefined;
  }
}

/** RingFS compresses no messages, but other gRPC clients may. */
function decompress(message: Buffer, encoding: string): Buffer {
  if (encoding === 'identity') return message;
  if (encoding !== 'gzip' && encoding !== 'deflate') {
    throw new FrameError(status.UNIMPLEMENTED, 'a message has an unknown compression');
  }
  try {
    return unzipSync(message, { maxOutputLength: MESSAGE_BYTES_MAX });
  } catch (cause) {
    if (cause instanceof RangeError) {
      throw new FrameError(status.RESOURCE_EXHAUSTED, 'a compressed message is too large', { cause });
    }
    throw new FrameError(status.INTERNAL, 'a message cannot be decompressed', { cause });
  }
}
