import { BinaryReader } from '@bufbuild/protobuf/wire';

/** A varint of up to 8 bytes has 56 bits, so every safe integer fits. */
const SAFE_VARINT_BYTES_MAX = 8;

/**
 * The reader of the generated decoders. It reads the frequent fields itself, and gives all others
 * to the library. The library's reader makes a DataView for each message, and a BigInt for each
 * number of 64 bits. All methods throw if the bytes are not valid.
 */
export class WireReader {
  pos = 0;
  readonly len: number;
  /** The generated decoders count their depth here. */
  __tsProtoDecodeDepth = 0;
  readonly #bytes: Uint8Array;
  readonly #saturates: boolean;
  #library: BinaryReader | undefined;

  /** With `saturates`, a uint64 above 2^53 - 1 is read as 2^53 - 1. Without, it is refused. */
  constructor(bytes: Uint8Array, saturates = false) {
    this.#bytes = bytes;
    this.len = bytes.length;
    this.#saturates = saturates;
  }

  uint32(): number {
    const first = this.#bytes[this.pos]!;
    if (first < 0x80) {
      this.pos++;
      return first;
    }
    return this.#varint(0xffff_ffff) ?? this.#byLibrary((reader) => reader.uint32());
  }

  int32(): number {
    return this.uint32() | 0;
  }

  bool(): boolean {
    const value = this.#varint(Number.MAX_SAFE_INTEGER);
    return value === undefined ? this.#byLibrary((reader) => reader.bool()) : value !== 0;
  }

  uint64(): number {
    return this.#varint(Number.MAX_SAFE_INTEGER) ?? this.#rareUint64();
  }

  int64(): number {
    return this.#varint(Number.MAX_SAFE_INTEGER) ?? safe(this.#byLibrary((reader) => Number(reader.int64())));
  }

  sint64(): number {
    return safe(this.#byLibrary((reader) => Number(reader.sint64())));
  }

  double(): number {
    return this.#byLibrary((reader) => reader.double());
  }

  string(): string {
    return this.#byLibrary((reader) => reader.string());
  }

  /** A view, not a copy. */
  bytes(): Uint8Array {
    const length = this.uint32();
    this.#advance(length);
    return this.#bytes.subarray(this.pos - length, this.pos);
  }

  /** Passes over the value of a field with this wire type. */
  skip(wireType: number): void {
    if (wireType === 2) this.#advance(this.uint32());
    else if (wireType !== 0 || this.#varint(Number.MAX_SAFE_INTEGER) === undefined) {
      this.#byLibrary((reader) => reader.skip(wireType));
    }
  }

  #advance(length: number): void {
    this.pos += length;
    if (this.pos > this.len) throw new RangeError('premature EOF');
  }

  /** Reads nothing and returns undefined, unless a whole varint of at most `max` follows. */
  #varint(max: number): number | undefined {
    const bytes = this.#bytes;
    const end = Math.min(this.len, this.pos + SAFE_VARINT_BYTES_MAX);
    // Two parts of 28 bits. Integer operations keep a small result out of the heap.
    let low = 0;
    let high = 0;
    for (let at = this.pos, shift = 0; at < end; shift += 7) {
      const byte = bytes[at++]!;
      if (shift < 28) low |= (byte & 0x7f) << shift;
      else high |= (byte & 0x7f) << (shift - 28);
      if (byte >= 0x80) continue;
      const value = high < 8 ? low | (high << 28) : high * 2 ** 28 + low;
      if (value > max) return undefined;
      this.pos = at;
      return value;
    }
    return undefined;
  }

  #rareUint64(): number {
    const value = this.#byLibrary((reader) => Number(reader.uint64()));
    return this.#saturates ? Math.min(value, Number.MAX_SAFE_INTEGER) : safe(value);
  }

  #byLibrary<T>(read: (reader: BinaryReader) => T): T {
    this.#library ??= new BinaryReader(this.#bytes);
    this.#library.pos = this.pos;
    const value = read(this.#library);
    this.pos = this.#library.pos;
    return value;
  }
}

function safe(value: number): number {
  if (!Number.isSafeInteger(value)) throw new RangeError('the number is beyond Number.MAX_SAFE_INTEGER');
  return value;
}
