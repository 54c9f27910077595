/**
 * Encodes the protobuf messages that each change causes. The bytes are those of the generated
 * `encode(value).finish()`, which grows a new buffer for each message.
 */

import { KIB } from '../base/limits.ts';
import type { WireReader } from '../base/wire-reader.ts';
import { WireWriter } from '../base/wire-writer.ts';

/** A generated message type. */
export interface Codec<T> {
  encode(this: void, value: T, writer?: WireWriter): WireWriter;
  decode(input: WireReader | Uint8Array): T;
}

/** The writer of a larger message is not used again, because it would keep its buffer. */
const REUSED_BYTES_MAX = 64 * KIB;

/** There is one for each level at which messages are encoded inside others. */
const idleWriters: WireWriter[] = [];

/** If its user throws, a writer keeps a part of the message, and is not used again. */
function takeWriter(saturates: boolean): WireWriter {
  const writer = idleWriters.pop() ?? new WireWriter();
  writer.saturates = saturates;
  return writer;
}

function finish(writer: WireWriter): Uint8Array {
  if (writer.length <= REUSED_BYTES_MAX) idleWriters.push(writer);
  return writer.finish();
}

/** The bytes that `write` writes. */
export function encodeWith(write: (writer: WireWriter) => void): Uint8Array {
  const writer = takeWriter(false);
  write(writer);
  return finish(writer);
}

export const encode = <T>(codec: Pick<Codec<T>, 'encode'>, value: T): Uint8Array =>
  finish(codec.encode(value, takeWriter(false)));

/** A short row keeps its whole slab in memory, so slabs are small. */
const SLAB_BYTES = 8 * KIB;
const SHARED_BYTES_MAX = 512;

let slab = new ArrayBuffer(0);
let slabUsed = 0;

/**
 * Like `encode`, but a uint64 above 2^53 - 1 becomes 2^53 - 1. Short rows share their memory,
 * because memory of its own costs more than the encoding of a row.
 */
export function encodeRow<T>(write: (value: T, writer: WireWriter) => unknown, value: T): Uint8Array {
  const writer = takeWriter(true);
  write(value, writer);
  const { length } = writer;
  if (length > SHARED_BYTES_MAX) return finish(writer);
  if (slabUsed + length > slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES);
    slabUsed = 0;
  }
  slabUsed += length;
  idleWriters.push(writer);
  return writer.finishInto(new Uint8Array(slab, slabUsed - length, length));
}
