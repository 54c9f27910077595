import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { toHex } from '../../../src/base/bytes.ts';
import { BLOCK_LEAF_BYTES } from '../../../src/base/limits.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { blockOfForm, FormHead, formHeadBytes, formOf } from '../../../src/content/block-form.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import {
  fragmentsOf,
  joinPieces,
  parseFragment,
  positionsBelow,
} from '../../../src/content/erasure/fragments.ts';
import { derivePieces } from '../../../src/content/erasure/reed-solomon.ts';
import { compressibleBlock, testBlock } from '../../support/blocks/test-blocks.ts';

/**
 * The reference shares no table with the product: it multiplies bit by bit, and divides by trying.
 */
function times(a: number, b: number): number {
  let product = 0;
  for (let bit = 7; bit >= 0; bit--) {
    product = (product << 1) ^ (product & 0x80 ? 0x11d : 0);
    if ((b >> bit) & 1) product ^= a;
  }
  return product;
}

function referenceParity(data: readonly Uint8Array[], position: number): Uint8Array {
  const factors = data.map((_, j) => positionsBelow(256).find((x) => times(x, position ^ j) === 1)!);
  return data[0]!.map((_, i) => data.reduce((sum, piece, j) => sum ^ times(factors[j]!, piece[i]!), 0));
}

function* subsets(from: number, count: number, size: number): IterableIterator<number[]> {
  if (size === 0) yield [];
  for (let first = from; size > 0 && first < count; first++) {
    for (const rest of subsets(first + 1, count, size - 1)) yield [first, ...rest];
  }
}

describe('the Reed-Solomon code', () => {
  it('computes what a plain reference does, at the edges of vectors and tiles', () => {
    const random = seededRandom(1);
    for (const [k, m, length] of [
      [2, 1, 1],
      [4, 2, 31],
      [6, 3, 33],
      [8, 3, 16_384],
      [3, 2, 32_769],
      [32, 8, 100],
    ] as const) {
      const data = positionsBelow(k).map(() => random.bytes(length));
      const wanted = positionsBelow(k + m).slice(k);
      assert.deepEqual(
        derivePieces(new Map(data.entries()), wanted).map(toHex),
        wanted.map((position) => toHex(referenceParity(data, position))),
      );
    }
  });

  it('gives the form back after every loss of m fragments', () => {
    for (const [data, parity] of [
      [2, 1],
      [2, 4],
      [4, 2],
      [6, 3],
      [8, 3],
    ] as const) {
      const form = Buffer.from(seededRandom(data).bytes(1_001));
      const pieces = fragmentsOf(form, { data, parity }).map((fragment) => parseFragment(fragment)!.piece);
      for (const left of subsets(0, data + parity, data)) {
        assert.deepEqual(
          joinPieces(new Map(left.toReversed().map((at) => [at, pieces[at]!])), form.length),
          form,
        );
      }
    }
  });

  it('notices each flipped byte of a fragment', () => {
    const [fragment] = fragmentsOf(seededRandom(2).bytes(100), { data: 2, parity: 1 }) as [Uint8Array];
    for (const at of fragment.keys()) {
      assert.equal(parseFragment(fragment.with(at, fragment[at]! ^ 1)), undefined);
    }
  });

  it('keeps its stored format', () => {
    const form = formOf(hashBlock(Buffer.from('RingFS')));
    assert.equal(toHex(form), '5246534201000000060000000600000052696e674653');
    assert.deepEqual(fragmentsOf(form, { data: 2, parity: 1 }).map(toHex), [
      '5246535001020100160000005970f7305246534201000000060000',
      '52465350010201011600000030442eb5000600000052696e674653',
      '524653500102010216000000ea754ada2921a7218ec527d1d5c931',
    ]);
  });
});

describe('the form of a block', () => {
  const length = 2.5 * BLOCK_LEAF_BYTES;
  for (const block of [testBlock(1, length), compressibleBlock(1, length)]) {
    it(`gives its leaves, and only right ones, ${block.compressed ? 'with' : 'without'} compression`, () => {
      const form = formOf(block);
      const leavesOf = (bytes: Uint8Array, first: number, end: number): Uint8Array | undefined => {
        const head = FormHead.parse(block.id, bytes.subarray(0, formHeadBytes(length)));
        const range = head?.rangeOf(first, end);
        return range && head?.content(first, end, bytes.subarray(range.offset, range.offset + range.length));
      };
      for (const [first, end] of [
        [0, 1],
        [1, 3],
        [2, 3],
      ] as const) {
        const wanted = block.data.subarray(first * BLOCK_LEAF_BYTES, end * BLOCK_LEAF_BYTES);
        assert.ok(Buffer.from(wanted).equals(leavesOf(form, first, end)!));
      }
      assert.equal(blockOfForm(block.id, form)?.id, block.id);
      for (const at of [...positionsBelow(formHeadBytes(length)), form.length - 1]) {
        const damaged = form.with(at, form[at]! ^ 1);
        assert.equal(blockOfForm(block.id, damaged), undefined, `byte ${at}`);
        assert.ok(Buffer.from(block.data).equals(leavesOf(damaged, 0, 3) ?? block.data), `byte ${at}`);
      }
    });
  }
});
