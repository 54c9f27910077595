import { OUT_HEADER_BYTES } from './constants.ts';

/** A request that a correct kernel does not send. The reply is EINVAL. */
export class MalformedRequest extends Error {
  override readonly name = 'MalformedRequest';
}

const TWO_32 = 2 ** 32;

/**
 * Reads the fields of a request in order. They are little-endian, since the front end refuses to
 * start on other machines. Throws MalformedRequest if the request is too short.
 */
export class RequestReader {
  readonly #bytes: Buffer;
  #at: number;

  constructor(bytes: Buffer, at = 0) {
    this.#bytes = bytes;
    this.#at = at;
  }

  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  /** A second reader at the same position. */
  fork(): RequestReader {
    return new RequestReader(this.#bytes, this.#at);
  }

  #take(count: number): number {
    const at = this.#at;
    if (at + count > this.#bytes.length) {
      throw new MalformedRequest(`request of ${this.#bytes.length} bytes ends within a field`);
    }
    this.#at = at + count;
    return at;
  }

  u16(): number {
    return this.#bytes.readUInt16LE(this.#take(2));
  }

  u32(): number {
    const bytes = this.#bytes;
    const at = this.#take(4);
    return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
  }

  /** Exact up to 2^53 and rounded above. That is enough to see that an offset is out of range. */
  u64(): number {
    const low = this.u32();
    const high = this.u32();
    return high === 0 ? low : low + high * TWO_32;
  }

  /** All 64 bits. */
  big(): bigint {
    return this.#bytes.readBigUInt64LE(this.#take(8));
  }

  /** A handle, inode number or request number. All of these are counted up from small numbers. */
  id(): number {
    const value = this.u64();
    if (!Number.isSafeInteger(value)) throw new MalformedRequest(`${value} is not an identifier`);
    return value;
  }

  /** Seconds since 1970, negative before. */
  i64(): number {
    const at = this.#take(8);
    return this.#bytes.readUInt32LE(at) + this.#bytes.readInt32LE(at + 4) * TWO_32;
  }

  skip(count: number): void {
    this.#take(count);
  }

  bytes(count: number): Buffer {
    const at = this.#take(count);
    return this.#bytes.subarray(at, at + count);
  }

  /**
   * The bytes up to a zero, which is consumed. An empty string is refused, because no message has
   * one.
   */
  cstring(): Buffer {
    let end = this.#at;
    while (end < this.#bytes.length && this.#bytes[end] !== 0) end++;
    if (end === this.#bytes.length) throw new MalformedRequest('string without an end');
    if (end === this.#at) throw new MalformedRequest('empty string');
    const out = this.#bytes.subarray(this.#at, end);
    this.#at = end + 1;
    return out;
  }
}

/** Writes the fields of a message in order into a buffer of fixed size. */
export class MessageWriter {
  readonly bytes: Buffer;
  #at: number;

  constructor(bytes: Buffer, at = 0) {
    this.bytes = bytes;
    this.#at = at;
  }

  /** A reply with a body of `bodyBytes`. finishReply() fills in its header. */
  static reply(bodyBytes: number): MessageWriter {
    return new MessageWriter(Buffer.allocUnsafe(OUT_HEADER_BYTES + bodyBytes), OUT_HEADER_BYTES);
  }

  get at(): number {
    return this.#at;
  }

  u16(value: number): this {
    this.#at = this.bytes.writeUInt16LE(value, this.#at);
    return this;
  }

  /** The checks of Buffer cost more than the write, so only unusual values go there. */
  u32(value: number): this {
    const { bytes } = this;
    const at = this.#at;
    if (value >>> 0 === value && at + 4 <= bytes.length) {
      bytes[at] = value;
      bytes[at + 1] = value >>> 8;
      bytes[at + 2] = value >>> 16;
      bytes[at + 3] = value >>> 24;
    } else bytes.writeUInt32LE(value, at);
    this.#at = at + 4;
    return this;
  }

  i32(value: number): this {
    this.#at = this.bytes.writeInt32LE(value, this.#at);
    return this;
  }

  /** A non-negative integer. */
  u64(value: number): this {
    return value < TWO_32 ? this.u32(value).u32(0) : this.u32(value % TWO_32).u32(Math.floor(value / TWO_32));
  }

  big(value: bigint): this {
    this.#at = this.bytes.writeBigUInt64LE(value, this.#at);
    return this;
  }

  i64(value: number): this {
    if (value >= 0) return this.u64(value);
    this.#at = this.bytes.writeBigInt64LE(BigInt(value), this.#at);
    return this;
  }

  raw(value: Uint8Array): this {
    this.bytes.set(value, this.#at);
    this.#at += value.length;
    return this;
  }

  zeros(count: number): this {
    this.bytes.fill(0, this.#at, this.#at + count);
    this.#at += count;
    return this;
  }
}
