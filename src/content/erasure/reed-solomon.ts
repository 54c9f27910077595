import { assert } from '../../base/assert.ts';
import { fromHex } from '../../base/bytes.ts';
import { CODE_DATA_MAX, CODE_PARITY_MAX } from '../../core/tiers/limits.ts';
import { DOT_KERNEL_HEX } from '../../gen/ringfs/dot-kernel.ts';
import { inverse, invert, multiply } from './galois.ts';

/**
 * A systematic Reed-Solomon code. The first `k` pieces are the data. Piece `p` of the others is the
 * sum of data piece `j` divided by `p + j`. These factors are a Cauchy matrix, so any `k` pieces
 * determine all (Blömer et al., 1995).
 */

interface Kernel {
  readonly memory: { readonly buffer: ArrayBuffer };
  dot(tables: number, sources: number, stride: number, count: number, target: number, length: number): void;
}

/** The types of Node.js lack it. */
declare const WebAssembly: {
  Module: new (binary: Uint8Array) => object;
  Instance: new (module: object) => { readonly exports: Kernel };
};

/**
 * So many bytes of each piece are coded at a time, so that all stay in the cache of the processor.
 */
const TILE_BYTES = 16 * 1024;
/** With a power of two, all tiles would compete for the same lines of that cache. */
const STRIDE = TILE_BYTES + 64;
const TABLE_BYTES = 32;
const VECTOR_BYTES = 32;
/** The memory of the kernel has the tables, a tile of the target, and the tiles of the sources. */
const TARGET_AT = (CODE_DATA_MAX + CODE_PARITY_MAX) * CODE_DATA_MAX * TABLE_BYTES;
const SOURCES_AT = TARGET_AT + STRIDE;

let kernel: Kernel | undefined;

/** For each row of factors, the sum of the sources times these factors. */
function combine(rows: readonly (readonly number[])[], sources: readonly Uint8Array[]): Uint8Array[] {
  kernel ??= new WebAssembly.Instance(new WebAssembly.Module(fromHex(DOT_KERNEL_HEX))).exports;
  const memory = new Uint8Array(kernel.memory.buffer);
  for (const [at, factor] of rows.flat().entries()) {
    for (let nibble = 0; nibble < 16; nibble++) {
      memory[at * TABLE_BYTES + nibble] = multiply(factor, nibble);
      memory[at * TABLE_BYTES + 16 + nibble] = multiply(factor, nibble * 16);
    }
  }
  const { length } = sources[0]!;
  const targets = rows.map(() => Buffer.allocUnsafeSlow(length));
  for (let from = 0; from < length; from += TILE_BYTES) {
    const bytes = Math.min(TILE_BYTES, length - from);
    for (const [at, source] of sources.entries()) {
      memory.set(source.subarray(from, from + bytes), SOURCES_AT + at * STRIDE);
    }
    const rounded = Math.ceil(bytes / VECTOR_BYTES) * VECTOR_BYTES;
    for (const [at, target] of targets.entries()) {
      kernel.dot(at * sources.length * TABLE_BYTES, SOURCES_AT, STRIDE, sources.length, TARGET_AT, rounded);
      target.set(memory.subarray(TARGET_AT, TARGET_AT + bytes), from);
    }
  }
  return targets;
}

/** The factors that give a piece from the data. */
const factorsOf = (k: number, position: number): number[] =>
  Array.from({ length: k }, (_, j) => (position < k ? Number(j === position) : inverse(position ^ j)));

/**
 * The pieces at the positions `wanted`. `known` has `k` pieces by position. All may also be the
 * same range of each piece.
 */
export function derivePieces(
  known: ReadonlyMap<number, Uint8Array>,
  wanted: readonly number[],
): Uint8Array[] {
  const [k, sources] = [known.size, [...known.values()]];
  assert(k >= 1 && k <= CODE_DATA_MAX && wanted.length <= k + CODE_PARITY_MAX, 'the code fits the kernel');
  assert(
    sources.every(({ length }) => length === sources[0]!.length),
    'all pieces have one length',
  );
  const missing = wanted.filter((position) => !known.has(position));
  if (missing.length === 0) return wanted.map((position) => known.get(position)!);
  const toData = invert([...known.keys()].map((position) => factorsOf(k, position)));
  const rows = missing.map((position) => {
    const factors = factorsOf(k, position);
    return factors.map((_, column) =>
      factors.reduce((sum, each, j) => sum ^ multiply(each, toData[j]![column]!), 0),
    );
  });
  const derived = combine(rows, sources);
  return wanted.map((position) => known.get(position) ?? derived[missing.indexOf(position)]!);
}
