/** A file of a directory, and the bytes of it that are worth fetching ahead. */
export interface ListedFile {
  readonly ino: number;
  readonly bytes: number;
}

/** Steps that decide whether a reader follows an order. */
const STEPS_MIN = 2;
/** A step of up to so many files is in order. Workers that share one list overtake each other. */
const STEP_FILES_MAX = 8;

/** The files of a directory in one order, and how well a reader has followed it. */
export class FileOrder {
  readonly files: readonly ListedFile[];
  readonly #ranks: ReadonlyMap<number, number>;
  #rank = -1;
  /** Rises with each step in the order, up to STEP_FILES_MAX. Each jump halves it. */
  #score = 0;

  constructor(files: readonly ListedFile[]) {
    this.files = files;
    this.#ranks = new Map(files.map(({ ino }, rank) => [ino, rank]));
  }

  /** 0 if the reader does not follow this order. */
  get confidence(): number {
    return this.#score >= STEPS_MIN ? this.#score : 0;
  }

  /** Rank of the file that the reader will probably take next. */
  get next(): number {
    return this.#rank + 1;
  }

  /** The reader has begun with this file. A short step back changes nothing. */
  step(ino: number): void {
    const rank = this.#ranks.get(ino);
    if (rank === undefined) return;
    const isJump = Math.abs(rank - this.#rank) > STEP_FILES_MAX;
    if (!isJump && rank <= this.#rank) return;
    this.#score = isJump ? this.#score >> 1 : Math.min(this.#score + 1, STEP_FILES_MAX);
    this.#rank = rank;
  }
}
