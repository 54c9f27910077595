import type { BlockId } from '../base/ids.ts';
import { BLOCK_ID_BYTES } from '../base/limits.ts';
import { LruMap } from '../base/lru-map.ts';
import { UsedRanges } from '../content/used-ranges.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import type { Listings } from './listings.ts';
import { type Key, KeyTable } from './scratch/key-table.ts';
import { Bits, Words } from './scratch/scratch.ts';

/** The files of a pack are near each other in a tree, so few blocks are needed at a time. */
const CACHED_BLOCKS_MAX = 256;
/** The fields of a partly used block. Uses are counted from 1, and 0 is none. */
const [LENGTH, LAST_USE, FIELDS] = [0, 1, 2];
/** The words of a use. */
const [OFFSET, USED, EARLIER_USE, USE_WORDS] = [0, 1, 2, 3];

/** Collects the extents of many files in a scratch, and finds the blocks that they use in part. */
export class BlockUses {
  readonly #listings: Listings;
  /** The numbers of the blocks that one extent uses whole. */
  readonly #whole: Bits;
  readonly #partly: KeyTable;
  readonly #uses: Words;
  #useCount = 0;
  readonly #cached = new LruMap<BlockId, { readonly used: UsedRanges | undefined }>(CACHED_BLOCKS_MAX);

  constructor(listings: Listings) {
    const { scratch } = listings;
    this.#listings = listings;
    this.#whole = new Bits(scratch);
    this.#partly = new KeyTable(scratch, BLOCK_ID_BYTES, FIELDS);
    this.#uses = new Words(scratch);
  }

  /** All extents must be added before the first question. */
  add({ blockId, blockOffset, length, blockLength }: Extent): void {
    if (blockId.length === 0) return;
    if (length === blockLength) {
      this.#whole.add(this.#listings.numberFor(blockId));
      return;
    }
    const [partly, uses] = [this.#partly, this.#uses];
    const row = this.#rowOf(blockId) ?? partly.add(blockId);
    const at = USE_WORDS * ++this.#useCount;
    uses.set(at + OFFSET, blockOffset);
    uses.set(at + USED, length);
    uses.set(at + EARLIER_USE, partly.get(row, LAST_USE));
    partly.set(row, LAST_USE, this.#useCount);
    partly.set(row, LENGTH, blockLength);
  }

  /** Undefined unless the block is used only in part. */
  rangesOf(id: BlockId): UsedRanges | undefined {
    const known = this.#cached.get(id);
    if (known !== undefined) return known.used;
    const row = this.#rowOf(id);
    if (row === undefined) return undefined;
    const used = this.#rangesAt(row, id);
    this.#cached.set(id, { used });
    return used;
  }

  #rowOf(id: Key): number | undefined {
    return this.#partly.size === 0 ? undefined : this.#partly.rowsOf(id)[0];
  }

  #rangesAt(row: number, id: BlockId): UsedRanges | undefined {
    if (this.#whole.has(this.#listings.numberFor(id))) return undefined;
    const uses = this.#uses;
    // Many clones of a file have the same ranges.
    const ranges = new Map<string, Pick<Extent, 'blockOffset' | 'length'>>();
    for (let use = this.#partly.get(row, LAST_USE); use > 0; use = uses.get(USE_WORDS * use + EARLIER_USE)) {
      const [blockOffset, length] = [uses.get(USE_WORDS * use + OFFSET), uses.get(USE_WORDS * use + USED)];
      ranges.set(`${blockOffset} ${length}`, { blockOffset, length });
    }
    const used = new UsedRanges([...ranges.values()]);
    return used.length < this.#partly.get(row, LENGTH) ? used : undefined;
  }
}
