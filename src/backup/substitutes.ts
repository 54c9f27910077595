import { fromHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { BLOCK_ID_BYTES } from '../base/limits.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import { KeyTable } from './scratch/key-table.ts';
import type { Scratch } from './scratch/scratch.ts';

/** The only field of each table. */
const [SUBSTITUTE_ROW, LENGTH] = [0, 0];

/** The trimmed or encrypted blocks that a restore has put in place of blocks of the backup. */
export class Substitutes {
  readonly #originals: KeyTable;
  readonly #substitutes: KeyTable;

  constructor(scratch: Scratch) {
    this.#originals = new KeyTable(scratch, BLOCK_ID_BYTES, 1);
    this.#substitutes = new KeyTable(scratch, BLOCK_ID_BYTES, 1);
  }

  /** A block always gets the same substitute, so a second call changes nothing. */
  set(original: BlockId, { id, data }: HashedBlock): void {
    if (this.#originals.rowsOf(original).length > 0) return;
    const row = this.#substitutes.append(id);
    this.#substitutes.set(row, LENGTH, data.length);
    this.#originals.set(this.#originals.add(original), SUBSTITUTE_ROW, row);
  }

  get(original: BlockId): Pick<Extent, 'blockId' | 'blockLength'> | undefined {
    const [found] = this.#originals.rowsOf(original);
    if (found === undefined) return undefined;
    const row = this.#originals.get(found, SUBSTITUTE_ROW);
    return {
      blockId: fromHex(this.#substitutes.keyOf(row)),
      blockLength: this.#substitutes.get(row, LENGTH),
    };
  }
}
