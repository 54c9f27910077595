import { fromHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { BLOCK_ID_BYTES } from '../base/limits.ts';
import type { Bundle } from '../gen/ringfs/v1/backup.ts';
import { BUNDLE_KEY_BYTES, BUNDLE_NAME, bundleOfKey, keyOfBundle } from './bundle-names.ts';
import { type Key, KeyTable } from './scratch/key-table.ts';
import type { Scratch } from './scratch/scratch.ts';

/** The fields of a row of a block. A row with the size 0 only gives a number to its block. */
const [LISTING, OFFSET, FORM_SIZE, STATE] = [0, 1, 2, 3];
/** The fields of a listing. Its blocks have consecutive rows. */
const [BUNDLE_SIZE, FIRST_ROW, ROWS, IS_FULL] = [0, 1, 2, 3];
const FIELDS = 4;

/** Best first. `noted`: an earlier run has found damage there. `bad`: this run has. */
const STATES = ['good', 'noted', 'bad'] as const;
export type State = (typeof STATES)[number];

export interface Location {
  readonly bundle: Pick<Bundle, 'name' | 'size'>;
  readonly offset: number;
  readonly size: number;
  readonly state: State;
}

/** The bytes of the blocks that a bundle is listed with. */
export const listedBytes = ({ blocks }: Bundle): number => blocks.reduce((sum, { size }) => sum + size, 0);

/**
 * What indexes say, in a scratch. A **listing** is a bundle as one index has it, with a row for
 * each of its blocks. After a killed prune or a repair, several listings have one bundle.
 *
 * The **number** of a block is its first row, and that of a bundle is its first listing.
 */
export class Listings {
  readonly scratch: Scratch;
  readonly #blocks: KeyTable;
  readonly #listings: KeyTable;

  constructor(scratch: Scratch) {
    this.scratch = scratch;
    this.#blocks = new KeyTable(scratch, BLOCK_ID_BYTES, FIELDS);
    this.#listings = new KeyTable(scratch, BUNDLE_KEY_BYTES, FIELDS);
  }

  get count(): number {
    return this.#listings.size;
  }

  /** `append` is for many bundles, and `settle` must follow them. */
  put(bundle: Bundle, how: 'add' | 'append'): void {
    if (!BUNDLE_NAME.test(bundle.name)) return;
    const [blocks, listings] = [this.#blocks, this.#listings];
    const listing = listings[how](keyOfBundle(bundle.name));
    const first = blocks.size;
    for (const { id, offset, size } of bundle.blocks) {
      if (size === 0 || id.length !== BLOCK_ID_BYTES) continue;
      const row = blocks[how](id);
      blocks.set(row, LISTING, listing);
      blocks.set(row, OFFSET, offset);
      blocks.set(row, FORM_SIZE, size);
    }
    listings.set(listing, BUNDLE_SIZE, bundle.size);
    listings.set(listing, FIRST_ROW, first);
    listings.set(listing, ROWS, blocks.size - first);
    listings.set(listing, IS_FULL, Number(listedBytes(bundle) === bundle.size));
  }

  async settle(): Promise<void> {
    await this.#blocks.settle();
    await this.#listings.settle();
  }

  numberOfBundle(name: string): number | undefined {
    return this.#listings.rowsOf(keyOfBundle(name))[0];
  }

  /** Whether one listing has all blocks of this bundle. */
  isFull(name: string): boolean {
    return this.#listings.rowsOf(keyOfBundle(name)).some((each) => this.#listings.get(each, IS_FULL) === 1);
  }

  numberOf(id: Key): number | undefined {
    return this.#blocks.rowsOf(id)[0];
  }

  /** Gives a number to a block that has none. */
  numberFor(id: Key): number {
    return this.numberOf(id) ?? this.#blocks.add(id);
  }

  /** The number of the block of a row. */
  numberAt(row: number): number {
    return this.#blocks.twinsOf(row)[0]!;
  }

  idAt(row: number): BlockId {
    return this.#blocks.keyOf(row) as BlockId;
  }

  /** The number of the bundle of a row. */
  bundleAt(row: number): number {
    return this.#listings.twinsOf(this.#blocks.get(row, LISTING))[0]!;
  }

  stateAt(row: number): State {
    return STATES[this.#blocks.get(row, STATE)]!;
  }

  setState(row: number, state: State): void {
    // An unchanged page need not be written.
    if (this.stateAt(row) !== state) this.#blocks.set(row, STATE, STATES.indexOf(state));
  }

  locationAt(row: number): Location {
    const blocks = this.#blocks;
    const bundle = this.#headOf(blocks.get(row, LISTING));
    return {
      bundle,
      offset: blocks.get(row, OFFSET),
      size: blocks.get(row, FORM_SIZE),
      state: this.stateAt(row),
    };
  }

  /** The **copies** of the block of a row: its first row in each bundle, best first. */
  copiesAt(row: number): number[] {
    const rows = this.#blocks.twinsOf(row).filter((each) => this.#blocks.get(each, FORM_SIZE) > 0);
    if (rows.length <= 1) return rows;
    const bundles = rows.map((each) => this.bundleAt(each));
    return rows
      .filter((_, at) => bundles.indexOf(bundles[at]!) === at)
      .sort((a, b) => this.#blocks.get(a, STATE) - this.#blocks.get(b, STATE));
  }

  copiesOf(id: Key): number[] {
    const number = this.numberOf(id);
    return number === undefined ? [] : this.copiesAt(number);
  }

  copyIn(name: string, id: Key): number | undefined {
    return this.copiesOf(id).find((row) => this.nameOf(this.#blocks.get(row, LISTING)) === name);
  }

  async *bundleNumbers(): AsyncGenerator<number, void> {
    for (let listing = 0; listing < this.count; listing++) {
      const pause = this.scratch.step();
      if (pause !== undefined) await pause;
      if (this.#listings.twinsOf(listing)[0] === listing) yield listing;
    }
  }

  nameOf(listing: number): string {
    return bundleOfKey(this.#listings.keyOf(listing));
  }

  /**
   * Each bundle once, with the rows that `takes` chooses. A bundle without such rows is left out.
   * `isWanted` gets the number of a bundle, and saves the look at its rows.
   */
  async *bundles(
    takes: (row: number) => boolean,
    isWanted?: (bundle: number) => boolean,
  ): AsyncGenerator<Bundle, void> {
    for await (const number of this.bundleNumbers()) {
      if (isWanted?.(number) === false) continue;
      const blocks: Bundle['blocks'] = [];
      for (const listing of this.#listings.twinsOf(number)) {
        const first = this.#listings.get(listing, FIRST_ROW);
        for (let row = first, end = first + this.#listings.get(listing, ROWS); row < end; row++) {
          const due = this.scratch.step();
          if (due !== undefined) await due;
          if (takes(row)) blocks.push(this.#blockAt(row));
        }
      }
      if (blocks.length > 0) yield { ...this.#headOf(number), blocks };
    }
  }

  #blockAt(row: number): Bundle['blocks'][number] {
    const blocks = this.#blocks;
    return { id: fromHex(this.idAt(row)), offset: blocks.get(row, OFFSET), size: blocks.get(row, FORM_SIZE) };
  }

  #headOf(listing: number): Location['bundle'] {
    return { name: this.nameOf(listing), size: this.#listings.get(listing, BUNDLE_SIZE) };
  }
}
