import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { EMPTY_BYTES } from './bytes.ts';

/** V8 keeps an array of up to 64 bytes in its heap, which is much cheaper than other memory. */
const FIRST_BUFFER_BYTES = 64;
const VARINT_BYTES_MAX = 8;

/** It is empty between calls. */
const library = new BinaryWriter();

/**
 * The writer of the generated encoders. It writes the frequent values itself, and gives all others
 * to the library. So the bytes and the errors are those of the library's writer, which needs
 * several calls for each byte and a BigInt for each number of 64 bits.
 */
export class WireWriter {
  /** A uint64 above 2^53 - 1 is written as 2^53 - 1. */
  saturates = false;
  #buffer = EMPTY_BYTES;
  #length = 0;
  /** For each open `fork`: the position of the length. */
  readonly #forks: number[] = [];

  /** The number of written bytes. */
  get length(): number {
    return this.#length;
  }

  uint32(value: number): this {
    if ((value & 0x7f) === value && this.#length < this.#buffer.length) {
      this.#buffer[this.#length++] = value;
      return this;
    }
    return value >>> 0 === value ? this.#varint(value) : this.raw(library.uint32(value).finish());
  }

  int32(value: number): this {
    return (value & 0x7fff_ffff) === value ? this.uint32(value) : this.raw(library.int32(value).finish());
  }

  bool(value: boolean): this {
    return this.uint32(value ? 1 : 0);
  }

  uint64(value: number): this {
    if (value >= 0 && Number.isSafeInteger(value)) return this.#varint(value);
    const written = this.saturates ? Math.min(value, Number.MAX_SAFE_INTEGER) : value;
    return this.raw(library.uint64(written).finish());
  }

  int64(value: number): this {
    if (value >= 0 && Number.isSafeInteger(value)) return this.#varint(value);
    return this.raw(library.int64(value).finish());
  }

  sint64(value: number): this {
    return this.raw(library.sint64(value).finish());
  }

  double(value: number): this {
    return this.raw(library.double(value).finish());
  }

  string(value: string): this {
    return this.raw(library.string(value).finish());
  }

  bytes(value: Uint8Array): this {
    return this.uint32(value.byteLength).raw(value);
  }

  /** Writes `bytes` without their length. */
  raw(bytes: Uint8Array): this {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
    return this;
  }

  /** Begins a nested message. Its length gets one byte, and `join` makes room for more. */
  fork(): this {
    this.#forks.push(this.#length);
    return this.uint32(0);
  }

  join(): this {
    const start = this.#forks.pop()!;
    const length = this.#length - start - 1;
    if (length < 0x80) {
      this.#buffer[start] = length;
      return this;
    }
    const lengthBytes = Math.ceil((32 - Math.clz32(length)) / 7);
    this.#reserve(VARINT_BYTES_MAX);
    this.#buffer.copyWithin(start + lengthBytes, start + 1, this.#length);
    this.#length = start;
    this.#varint(length).#length += length;
    return this;
  }

  /** Returns a copy of the written bytes, and empties the writer. */
  finish(): Uint8Array {
    const bytes = this.#buffer.slice(0, this.#length);
    this.#length = 0;
    return bytes;
  }

  /** Like `finish`, into `target`, which must have `length` bytes. */
  finishInto(target: Uint8Array): Uint8Array {
    const buffer = this.#buffer;
    for (let at = 0; at < target.length; at++) target[at] = buffer[at]!;
    this.#length = 0;
    return target;
  }

  /** `value` is a safe integer, and not negative. */
  #varint(value: number): this {
    if (this.#length + VARINT_BYTES_MAX > this.#buffer.length) this.#reserve(VARINT_BYTES_MAX);
    const buffer = this.#buffer;
    let at = this.#length;
    let rest = value;
    for (; rest > 0x7fff_ffff; rest = Math.floor(rest / 0x80)) buffer[at++] = (rest & 0x7f) | 0x80;
    let low = rest | 0;
    for (; low > 0x7f; low >>= 7) buffer[at++] = (low & 0x7f) | 0x80;
    buffer[at] = low;
    this.#length = at + 1;
    return this;
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    // Some room follows a long field, for the short ones behind it.
    const size = Math.max(
      2 * this.#buffer.length,
      needed > FIRST_BUFFER_BYTES ? needed + FIRST_BUFFER_BYTES : 0,
    );
    const buffer = new Uint8Array(Math.max(FIRST_BUFFER_BYTES, size));
    buffer.set(this.#buffer);
    this.#buffer = buffer;
  }
}
