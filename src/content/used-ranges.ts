import { assert } from '../base/assert.ts';
import { firstIndexWhere } from '../base/bisect.ts';
import { concatBytes } from '../base/bytes.ts';
import { getOrInsert } from '../base/get-or-insert.ts';
import type { BlockId } from '../base/ids.ts';
import { runsOf } from '../base/runs.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import type { ByteRange } from '../ports/object-store.ts';
import { blockOf } from './extents.ts';

type Use = Pick<Extent, 'blockOffset' | 'length'>;

export const rangeInBlock = ({ blockOffset: offset, length }: Use): ByteRange => ({ offset, length });

/** The extents that lie in each block. Inline extents are left out. */
export function extentsByBlock(extents: Iterable<Extent>): Map<BlockId, Extent[]> {
  const byBlock = new Map<BlockId, Extent[]>();
  for (const extent of extents) {
    const id = blockOf(extent);
    if (id !== undefined) getOrInsert(byBlock, id, () => []).push(extent);
  }
  return byBlock;
}

/**
 * The bytes of one block that some extents use. The other bytes may be removed content, or may
 * belong to other files. A **trimmed block** has only the used bytes, in their order.
 */
export class UsedRanges {
  /** Of the trimmed block. */
  readonly length: number = 0;
  /** Sorted and apart. `at` is the place in the trimmed block. */
  readonly #ranges: { readonly from: number; readonly to: number; readonly at: number }[] = [];

  constructor(uses: readonly Use[]) {
    for (const { offset: from, length } of runsOf(uses, rangeInBlock)) {
      this.#ranges.push({ from, to: from + length, at: this.length });
      this.length += length;
    }
  }

  /** From the first used byte to the last one. */
  get span(): Use {
    const { from } = this.#ranges[0]!;
    return { blockOffset: from, length: this.#ranges.at(-1)!.to - from };
  }

  /** `data` is the content of the block from `start` on. */
  trim(data: Uint8Array, start = 0): Uint8Array {
    return concatBytes(this.#ranges.map(({ from, to }) => data.subarray(from - start, to - start)));
  }

  /** The place of a use in the trimmed block. */
  placeOf({ blockOffset, length }: Use): number {
    const range = this.#ranges[firstIndexWhere(this.#ranges, ({ to }) => to >= blockOffset + length)];
    assert(range !== undefined && range.from <= blockOffset, 'the trimmed block has each use');
    return range.at + blockOffset - range.from;
  }
}

/** Whether these extents of one block use each of its bytes. */
export const usesWholeBlock = (extents: readonly Extent[]): boolean =>
  new UsedRanges(extents).length === extents[0]!.blockLength;
