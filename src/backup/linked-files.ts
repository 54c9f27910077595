import type { NewInode, OpQueue } from '../client/tree/op-queue.ts';
import { KeyTable } from './scratch/key-table.ts';
import type { Scratch } from './scratch/scratch.ts';

/** Copies that wait in memory for their final numbers. More of them cause a commit. */
export const RECENT_COPIES_MAX = 16_384;
const WORD = 2 ** 32;
/** The fields of a row: the number of the copy, or 0. */
const [LOW, HIGH, FIELDS] = [0, 1, 2];

const keyOf = (ino: number): string => ino.toString(16).padStart(16, '0');

/** The files of a backup that may have several names, and their copies, by their old numbers. */
export class LinkedFiles {
  readonly #table: KeyTable;
  readonly #queue: Pick<OpQueue, 'flush'>;
  /** By their rows. */
  readonly #recent = new Map<number, NewInode>();

  constructor(scratch: Scratch, queue: Pick<OpQueue, 'flush'>) {
    this.#table = new KeyTable(scratch, 8, FIELDS);
    this.#queue = queue;
  }

  expect(ino: number): void {
    if (this.#rowOf(ino) === undefined) this.#table.add(keyOf(ino));
  }

  copyOf(ino: number): NewInode | undefined {
    const row = this.#rowOf(ino);
    if (row === undefined) return undefined;
    const number = this.#table.get(row, HIGH) * WORD + this.#table.get(row, LOW);
    return this.#recent.get(row) ?? (number === 0 ? undefined : { ino: number });
  }

  /** Does nothing for a file that was not expected. Throws what the queue throws. */
  async noteCopy(ino: number, copy: NewInode): Promise<void> {
    const row = this.#rowOf(ino);
    if (row === undefined || this.#recent.set(row, copy).size < RECENT_COPIES_MAX) return;
    await this.#queue.flush();
    for (const [each, { ino: number }] of this.#recent) {
      this.#table.set(each, LOW, number % WORD);
      this.#table.set(each, HIGH, Math.floor(number / WORD));
    }
    this.#recent.clear();
  }

  #rowOf(ino: number): number | undefined {
    return this.#table.size === 0 ? undefined : this.#table.rowsOf(keyOf(ino))[0];
  }
}
