import { OrderDetector } from '../../base/order-detector.ts';

/** A file of a directory, and the bytes of it that are worth fetching ahead. */
export interface ListedFile {
  readonly ino: number;
  readonly bytes: number;
}

/** Steps that decide whether a reader follows an order. */
const STEPS_MIN = 2;

/** The files of a directory in one order, and how well a reader has followed it. */
export class FileOrder {
  readonly files: readonly ListedFile[];
  readonly #ranks: ReadonlyMap<number, number>;
  readonly #detector = new OrderDetector(-1, (from, to) => to - from);

  constructor(files: readonly ListedFile[]) {
    this.files = files;
    this.#ranks = new Map(files.map(({ ino }, rank) => [ino, rank]));
  }

  /** 0 if the reader does not follow this order. */
  get confidence(): number {
    const { score } = this.#detector;
    return score >= STEPS_MIN ? score : 0;
  }

  /** Rank of the file that the reader will probably take next. */
  get next(): number {
    return this.#detector.position + 1;
  }

  /** The reader has begun with this file. */
  step(ino: number): void {
    const rank = this.#ranks.get(ino);
    if (rank !== undefined) this.#detector.step(rank);
  }
}
