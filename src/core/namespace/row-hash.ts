/**
 * The hash of a state is the sum of the hashes of its rows, so the order of the rows does not
 * matter. Each write updates it at the cost of one row, however many rows there are. Reading all
 * rows gives the same hash.
 *
 * The hash detects faults of programs and disks. It does not resist deliberate collisions.
 */

/** Hashes are integers below this limit, so the sum of two is exact in a double. */
const HASH_LIMIT = 2 ** 52;
const HIGH_BITS = 0xfffff;

/** The hash of an empty state and of an absent row. */
export const NO_ROWS_HASH = 0;

/** From this length on, a DataView is faster. */
const LONG_BYTES = 512;

const PRIME_A = 0x85ebca6b;
const PRIME_B = 0xc2b2ae35;

let laneA = 0;
let laneB = 0;

/**
 * Each lane takes every other word. A step is invertible. So two inputs of equal length that differ
 * in one word leave different lanes.
 */
function mix(wordA: number, wordB: number): void {
  laneA = Math.imul(laneA ^ wordA, PRIME_A);
  laneA ^= laneA >>> 15;
  laneB = Math.imul(laneB ^ wordB, PRIME_B);
  laneB ^= laneB >>> 13;
}

function mixBytes(bytes: Uint8Array): void {
  const { length } = bytes;
  // The length separates key and value. Otherwise moving bytes from one to the other would not
  // change the hash.
  mix(length, length);
  let at = length < LONG_BYTES ? 0 : mixLong(bytes);
  for (; at + 8 <= length; at += 8) mix(wordAt(bytes, at), wordAt(bytes, at + 4));
  if (at + 4 <= length) {
    mix(wordAt(bytes, at), 0);
    at += 4;
  }
  let rest = 0;
  for (; at < length; at++) rest = (rest << 8) | bytes[at]!;
  mix(0, rest);
}

/** Little-endian. */
function wordAt(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}

/**
 * Mixes whole pairs of words through a DataView, which is 50% faster for long inputs. Returns the
 * position of the rest.
 */
function mixLong(bytes: Uint8Array): number {
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let at = 0;
  for (; at + 8 <= bytes.length; at += 8) mix(words.getInt32(at, true), words.getInt32(at + 4, true));
  return at;
}

/** The finalizer of MurmurHash3: each bit of the result depends on every bit of the lane. */
function finished(lane: number): number {
  let bits = lane ^ (lane >>> 16);
  bits = Math.imul(bits, PRIME_A);
  bits ^= bits >>> 13;
  bits = Math.imul(bits, PRIME_B);
  return (bits ^ (bits >>> 16)) >>> 0;
}

export function rowHash(key: Uint8Array, value: Uint8Array): number {
  laneA = 0x9747b28c;
  laneB = 0x1b873593;
  mixBytes(key);
  mixBytes(value);
  const low = finished(laneA + laneB);
  return (finished(laneB ^ low) & HIGH_BITS) * 2 ** 32 + low;
}

/** A written row, and the `hashChange` of its write. */
export type RowHashChange = readonly [key: Uint8Array, change: number];

/** Adds a change from `hashChange` to the hash of a state. */
export function addHash(sum: number, change: number): number {
  return sum + change < HASH_LIMIT ? sum + change : sum + change - HASH_LIMIT;
}

/** The change of the state hash when the hash of a row changes from `before` to `after`. */
export function hashChange(before: number, after: number): number {
  return after >= before ? after - before : after - before + HASH_LIMIT;
}

/** The hash in hexadecimal, for logs and command output. */
export function hashText(hash: number): string {
  return hash.toString(16).padStart(13, '0');
}
