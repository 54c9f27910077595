import { KIB } from '../../base/limits.ts';

/** A row that outlives its neighbours keeps this much memory. */
const SHARED_BYTES = 4 * KIB;
/** Longer copies get memory of their own. */
const SHORT_BYTES_MAX = 256;

let shared = new ArrayBuffer(0);
let usedBytes = 0;

/**
 * Copies a key or a value of a scan, because the binding reads all rows into the same memory. Short
 * copies share a buffer. One for each would cost more than the read.
 */
export function copyOfRow(source: Uint8Array, start: number, end = source.length): Uint8Array {
  const length = end - start;
  if (length > SHORT_BYTES_MAX) return new Uint8Array(source.subarray(start, end));
  if (usedBytes + length > shared.byteLength) {
    shared = new ArrayBuffer(SHARED_BYTES);
    usedBytes = 0;
  }
  const copy = new Uint8Array(shared, usedBytes, length);
  usedBytes += length;
  for (let at = 0; at < length; at++) copy[at] = source[start + at]!;
  return copy;
}
