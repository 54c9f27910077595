import { BinaryReader as FullReader, BinaryWriter as FullWriter, WireType } from '@bufbuild/protobuf/wire';
import { rangeToBinary } from '../base/bytes.ts';
import { KIB, MIB } from '../base/limits.ts';

/**
 * The reader and the writer of the generated messages. This file is not generated.
 *
 * They handle the common values themselves: integers from 0 to 2^53 - 1, and short ASCII texts.
 * @bufbuild/protobuf makes a BigInt of each 64-bit integer, and several buffers for each message.
 * All other values are left to it.
 */

const VARINT_BYTES_MAX = 10;
/** A varint of this many bytes has 49 bits, so a number holds it exactly. */
const EXACT_VARINT_BYTES_MAX = 7;
/** Longer texts are faster through TextEncoder and TextDecoder. The length fits into one byte. */
const SHORT_TEXT_LENGTH_MAX = 79;
const SCRATCH_BYTES_MIN = 4 * KIB;
/** A larger buffer is not kept after its message. */
const SCRATCH_BYTES_MAX = 2 * MIB;
const NO_BYTES = new Uint8Array(0);

/** The buffer of the last writer that has finished. The next one takes it. */
let scratch: Uint8Array = NO_BYTES;

export class BinaryWriter {
  #buffer: Uint8Array = NO_BYTES;
  #at = 0;
  /** For each open message, the position of its length. */
  readonly #forks: number[] = [];

  /** Returns a copy of the bytes, and resets the writer. */
  finish(): Uint8Array<ArrayBuffer> {
    const bytes = this.#buffer.slice(0, this.#at);
    this.#reset();
    return bytes;
  }

  /** Like `finish`, with memory from the caller. */
  finishInto<Bytes extends Uint8Array>(allocate: (length: number) => Bytes): Bytes {
    const bytes = allocate(this.#at);
    bytes.set(this.#buffer.subarray(0, this.#at));
    this.#reset();
    return bytes;
  }

  /** Begins a nested message. `join` ends it. */
  fork(): this {
    this.#reserve(1);
    this.#forks.push(this.#at++);
    return this;
  }

  join(): this {
    const start = this.#forks.pop();
    if (start === undefined) throw new Error('no message was begun');
    const end = this.#at;
    const length = end - start - 1;
    let more = 0;
    for (let rest = length >>> 7; rest > 0; rest >>>= 7) more++;
    this.#reserve(VARINT_BYTES_MAX);
    if (more > 0) this.#buffer.copyWithin(start + 1 + more, start + 1, end);
    this.#at = start;
    this.#varint(length);
    this.#at = end + more;
    return this;
  }

  uint32(value: number): this {
    return value >>> 0 === value ? this.#varint(value) : this.#other(new FullWriter().uint32(value));
  }

  int32(value: number): this {
    return (value & 0x7fff_ffff) === value ? this.#varint(value) : this.#other(new FullWriter().int32(value));
  }

  uint64(value: number): this {
    return isExact(value) ? this.#varint(value) : this.#other(new FullWriter().uint64(value));
  }

  int64(value: number): this {
    return isExact(value) ? this.#varint(value) : this.#other(new FullWriter().int64(value));
  }

  sint64(value: number): this {
    return isExact(value) && isExact(2 * value)
      ? this.#varint(2 * value)
      : this.#other(new FullWriter().sint64(value));
  }

  double(value: number): this {
    return this.#other(new FullWriter().double(value));
  }

  bool(value: boolean): this {
    return this.#varint(value ? 1 : 0);
  }

  bytes(value: Uint8Array): this {
    return this.uint32(value.byteLength).raw(value);
  }

  string(value: string): this {
    if (typeof value !== 'string' || value.length > SHORT_TEXT_LENGTH_MAX) {
      return this.#other(new FullWriter().string(value));
    }
    this.#reserve(1 + value.length);
    const buffer = this.#buffer;
    let at = this.#at;
    buffer[at++] = value.length;
    for (let i = 0; i < value.length; i++) {
      const code = value.charCodeAt(i);
      if (code >= 0x80) return this.#other(new FullWriter().string(value));
      buffer[at++] = code;
    }
    this.#at = at;
    return this;
  }

  /** Bytes that are encoded already. */
  raw(bytes: Uint8Array): this {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#at);
    this.#at += bytes.length;
    return this;
  }

  #other(writer: FullWriter): this {
    return this.raw(writer.finish());
  }

  #varint(value: number): this {
    if (this.#at + VARINT_BYTES_MAX > this.#buffer.length) this.#reserve(VARINT_BYTES_MAX);
    const buffer = this.#buffer;
    let at = this.#at;
    let rest = value;
    for (; rest > 0x7fff_ffff; rest = Math.floor(rest / 0x80)) buffer[at++] = rest | 0x80;
    for (; rest > 0x7f; rest >>>= 7) buffer[at++] = rest | 0x80;
    buffer[at++] = rest;
    this.#at = at;
    return this;
  }

  #reserve(bytes: number): void {
    const needed = this.#at + bytes;
    if (needed <= this.#buffer.length) return;
    let larger = scratch;
    if (larger.length >= needed) scratch = NO_BYTES;
    else larger = new Uint8Array(Math.max(SCRATCH_BYTES_MIN, needed + (needed >>> 1)));
    if (this.#at > 0) larger.set(this.#buffer.subarray(0, this.#at));
    this.#buffer = larger;
  }

  #reset(): void {
    const { length } = this.#buffer;
    if (length > scratch.length && length <= SCRATCH_BYTES_MAX) scratch = this.#buffer;
    this.#buffer = NO_BYTES;
    this.#at = 0;
  }
}

const isExact = (value: number): boolean => value >= 0 && Number.isSafeInteger(value);

export class BinaryReader {
  /** The default of all fields of bytes. A new array for each would cost more than the message. */
  static readonly NO_BYTES: Uint8Array = NO_BYTES;
  pos = 0;
  readonly len: number;
  /** The generated decoders count their depth here. */
  __tsProtoDecodeDepth = 0;
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.len = bytes.length;
  }

  uint32(): number {
    const start = this.pos;
    const value = this.#varint();
    return value >= 0 && value <= 0xffff_ffff ? value : this.#other(start, 'uint32');
  }

  int32(): number {
    return this.uint32() | 0;
  }

  /** A value above 2^53 is rounded. The generated decoders refuse it. */
  uint64(): number {
    const value = this.#varint();
    return value >= 0 ? value : Number(this.#other(this.pos, 'uint64'));
  }

  int64(): number {
    const value = this.#varint();
    return value >= 0 ? value : Number(this.#other(this.pos, 'int64'));
  }

  sint64(): number {
    const value = this.#varint();
    if (value < 0) return Number(this.#other(this.pos, 'sint64'));
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  }

  double(): number {
    return this.#other(this.pos, 'double');
  }

  bool(): boolean {
    const value = this.#varint();
    return value >= 0 ? value !== 0 : this.#other(this.pos, 'bool');
  }

  /** A view, not a copy. */
  bytes(): Uint8Array {
    const length = this.uint32();
    const start = this.pos;
    this.pos += length;
    if (this.pos > this.len) throw new RangeError('premature EOF');
    return this.#bytes.subarray(start, this.pos);
  }

  string(): string {
    const start = this.pos;
    const length = this.#varint();
    const end = this.pos + length;
    if (length < 0 || length > SHORT_TEXT_LENGTH_MAX || end > this.len) return this.#other(start, 'string');
    const bytes = this.#bytes;
    for (let at = this.pos; at < end; at++) if (bytes[at]! >= 0x80) return this.#other(start, 'string');
    this.pos = end;
    return rangeToBinary(bytes, end - length, end);
  }

  /** Rows with a stamp have two messages, so each decoder skips the fields of the other. */
  skip(wireType: number): void {
    if (wireType === WireType.Varint && this.#varint() >= 0) return;
    if (wireType === WireType.LengthDelimited) {
      this.bytes();
      return;
    }
    const reader = this.#fullReader(this.pos);
    reader.skip(wireType);
    this.pos = reader.pos;
  }

  /** Returns -1, and reads nothing, if the varint is long or has no end. */
  #varint(): number {
    const bytes = this.#bytes;
    const end = Math.min(this.len, this.pos + EXACT_VARINT_BYTES_MAX);
    let value = 0;
    for (let at = this.pos, scale = 1; at < end; scale *= 0x80) {
      const byte = bytes[at++]!;
      value += (byte & 0x7f) * scale;
      if (byte >= 0x80) continue;
      this.pos = at;
      return value;
    }
    return -1;
  }

  #other<Type extends 'uint32' | 'uint64' | 'int64' | 'sint64' | 'double' | 'bool' | 'string'>(
    start: number,
    type: Type,
  ): ReturnType<FullReader[Type]> {
    const reader = this.#fullReader(start);
    const value = reader[type]();
    this.pos = reader.pos;
    return value as ReturnType<FullReader[Type]>;
  }

  #fullReader(start: number): FullReader {
    const reader = new FullReader(this.#bytes);
    reader.pos = start;
    return reader;
  }
}
