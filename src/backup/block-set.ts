import type { BlockId } from '../base/ids.ts';
import type { Listings } from './listings.ts';
import type { Key } from './scratch/key-table.ts';
import { Bits } from './scratch/scratch.ts';

/** A set of blocks of any size. It takes one bit for each block of its index. */
export class BlockSet {
  /** Of the blocks, as their listings give them. */
  readonly numbers: Bits;
  readonly #listings: Listings;

  constructor(listings: Listings) {
    this.#listings = listings;
    this.numbers = new Bits(listings.scratch);
  }

  get size(): number {
    return this.numbers.size;
  }

  has(id: Key): boolean {
    const number = this.size === 0 ? undefined : this.#listings.numberOf(id);
    return number !== undefined && this.numbers.has(number);
  }

  /** False if the set had it. The index need not have the block. */
  add(id: Key): boolean {
    return this.numbers.add(this.#listings.numberFor(id));
  }

  /** `other` must be of the same index. Returns this set. */
  async addAll(other: BlockSet): Promise<this> {
    await other.#each((number) => this.numbers.add(number));
    return this;
  }

  /** `keeps` gets the number of each block. */
  async filter(keeps: (number: number) => boolean): Promise<BlockSet> {
    const kept = new BlockSet(this.#listings);
    await this.#each((number) => keeps(number) && kept.numbers.add(number));
    return kept;
  }

  *[Symbol.iterator](): Generator<BlockId, void> {
    for (const number of this.numbers) yield this.#listings.idAt(number);
  }

  async #each(visit: (number: number) => unknown): Promise<void> {
    for (const number of this.numbers) {
      visit(number);
      const pause = this.#listings.scratch.step();
      if (pause !== undefined) await pause;
    }
  }
}
