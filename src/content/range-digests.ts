import { Semaphore } from '../base/async.ts';
import { equalBytes } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { LruMap } from '../base/lru-map.ts';
import type { RangeDigest } from '../gen/ringfs/v1/block.ts';
import type { BlockEntry, BlockStore, IdRange } from '../ports/block-store.ts';
import { CELLS, cellOf, cellsOf, endOfCell, pagesOf } from './id-ranges.ts';

/** A sum has the number of blocks, their bytes, and four words of the XOR of their identifiers. */
const SUM_NUMBERS = 6;
const XOR_FROM = 2;
/** A saved run has the cell behind it, and the sum of each of its cells. */
const RUN_NUMBERS = 1 + SUM_NUMBERS;
/** In a saved run, the number of blocks of cells without a valid sum. */
const UNKNOWN = -1;
const PAGE_BLOCKS = 1_024;
/** The sums of parts of cells that are kept. A node has two for each of its ranges of the ring. */
const EDGES_MAX = 4_096;

type Sum = Float64Array;

const newSum = (count = 1): Sum => new Float64Array(count * SUM_NUMBERS);

function addBlock(sums: Sum, at: number, { id, length }: Pick<BlockEntry, 'id' | 'length'>): void {
  sums[at]! += 1;
  sums[at + 1]! += length;
  for (let word = 0; word < SUM_NUMBERS - XOR_FROM; word++) {
    sums[at + XOR_FROM + word]! ^= Number.parseInt(id.slice(32 + 8 * word, 40 + 8 * word), 16);
  }
}

function addSum(total: Sum, sums: Sum, at: number): void {
  for (let i = 0; i < XOR_FROM; i++) total[i]! += sums[at + i]!;
  for (let i = XOR_FROM; i < SUM_NUMBERS; i++) total[i]! ^= sums[at + i]!;
}

function asDigest(total: Sum): RangeDigest {
  const sum = new DataView(new ArrayBuffer(4 * (SUM_NUMBERS - XOR_FROM)));
  for (let i = XOR_FROM; i < SUM_NUMBERS; i++) sum.setInt32(4 * (i - XOR_FROM), total[i]!);
  return { blocks: total[0]!, bytes: total[1]!, sum: new Uint8Array(sum.buffer) };
}

export function digestOf(blocks: readonly Pick<BlockEntry, 'id' | 'length'>[]): RangeDigest {
  const total = newSum();
  for (const block of blocks) addBlock(total, 0, block);
  return asDigest(total);
}

export const isSameDigest = (a: RangeDigest, b: RangeDigest): boolean =>
  a.blocks === b.blocks && a.bytes === b.bytes && equalBytes(a.sum, b.sum);

interface Cells {
  readonly sums: Sum;
  /** Grows with each change in the cell. */
  readonly versions: Uint32Array;
  /** The version before the listing that the sum is from. The sum is valid while they are equal. */
  readonly summed: Uint32Array;
}

const newCells = (): Cells => ({
  sums: newSum(CELLS),
  versions: new Uint32Array(CELLS).fill(1),
  summed: new Uint32Array(CELLS),
});

/**
 * The digests of an index, from the remembered sums of its cells. A change only makes the sum of
 * its cell invalid, and the next digest lists that cell again. So no sum can drift from the index.
 */
export class RangeDigests {
  readonly #index: Pick<BlockStore, 'list'>;
  /** 3.5 MiB, which the first digest allocates. */
  #cells: Cells | undefined;
  readonly #edges = new LruMap<string, { readonly version: number; readonly sum: Sum }>(EDGES_MAX);
  readonly #turns = new Semaphore(1);

  constructor(index: Pick<BlockStore, 'list'>) {
    this.#index = index;
  }

  /** Must be called after each write of an entry, also after one that has failed. */
  changed(id: BlockId): void {
    if (this.#cells !== undefined) this.#cells.versions[cellOf(id)]!++;
  }

  /** Makes all sums invalid. */
  forget(): void {
    if (this.#cells === undefined) return;
    for (let cell = 0; cell < CELLS; cell++) this.#cells.versions[cell]!++;
  }

  /** The sums of all cells, for `restore`. Adjacent cells that are empty or invalid share a run. */
  save(): number[] {
    const runs: number[] = [];
    if (this.#cells === undefined) return runs;
    const { sums, versions, summed } = this.#cells;
    for (let cell = 0; cell < CELLS; cell++) {
      const at = cell * SUM_NUMBERS;
      const blocks = summed[cell] === versions[cell] ? sums[at]! : UNKNOWN;
      if (blocks <= 0 && blocks === runs.at(-SUM_NUMBERS)) runs[runs.length - RUN_NUMBERS] = cell + 1;
      else runs.push(cell + 1, blocks, ...sums.subarray(at + 1, at + SUM_NUMBERS));
    }
    return runs;
  }

  /** Must precede the first digest. The index must be as it was when `save` gave the runs. */
  restore(runs: readonly number[]): void {
    if (runs.length === 0) return;
    this.#cells = newCells();
    for (let at = 0, first = 0; at < runs.length; first = runs[at]!, at += RUN_NUMBERS) {
      if (runs[at + 1] === UNKNOWN) continue;
      this.#cells.sums.set(runs.slice(at + 1, at + RUN_NUMBERS), first * SUM_NUMBERS);
      this.#cells.summed.fill(1, first, runs[at]);
    }
  }

  /** See `BlockStore.digest`. */
  of(range: IdRange, onProgress?: () => void): Promise<RangeDigest> {
    return this.#turns.run(async () => {
      this.#cells ??= newCells();
      const cells = this.#cells;
      const total = newSum();
      const { first, last } = cellsOf(range);
      const { after, until = endOfCell(last) } = range;
      const isWhole = (cell: number): boolean =>
        (cell > first || after === endOfCell(cell - 1)) && (cell < last || until === endOfCell(cell));
      const wholeEnd = isWhole(last) ? last + 1 : last;
      for (let cell = first, listedEnd = first; cell <= last; cell++) {
        if (!isWhole(cell)) {
          const edge = {
            after: cell === first ? after : endOfCell(cell - 1),
            until: cell === last ? until : endOfCell(cell),
          };
          addSum(total, await this.#edge(cells.versions[cell]!, edge), 0);
          continue;
        }
        if (cell >= listedEnd && cells.summed[cell] !== cells.versions[cell]) {
          listedEnd = await this.#list(cells, cell, wholeEnd, onProgress);
        }
        addSum(total, cells.sums, cell * SUM_NUMBERS);
      }
      return asDigest(total);
    });
  }

  /** Renews a row of invalid sums from the cell `first` on, below `end`. Returns the next cell. */
  async #list(
    cells: Cells,
    first: number,
    end: number,
    onProgress: (() => void) | undefined,
  ): Promise<number> {
    let next = first;
    while (next < end && cells.summed[next] !== cells.versions[next]) next++;
    const versions = cells.versions.slice(first, next);
    const sums = newSum(next - first);
    const range = { after: endOfCell(first - 1), until: endOfCell(next - 1) };
    for await (const page of pagesOf(this.#index, PAGE_BLOCKS, range)) {
      for (const block of page) addBlock(sums, (cellOf(block.id) - first) * SUM_NUMBERS, block);
      if (page.length === PAGE_BLOCKS) onProgress?.();
    }
    cells.sums.set(sums, first * SUM_NUMBERS);
    cells.summed.set(versions, first);
    return next;
  }

  /** The sum of a part of one cell, which has this version. */
  async #edge(version: number, range: IdRange): Promise<Sum> {
    const key = `${range.after} ${range.until}`;
    const known = this.#edges.get(key);
    if (known?.version === version) return known.sum;
    const sum = newSum();
    for await (const page of pagesOf(this.#index, PAGE_BLOCKS, range)) {
      for (const block of page) addBlock(sum, 0, block);
    }
    this.#edges.set(key, { version, sum });
    return sum;
  }
}
