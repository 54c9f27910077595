/** A file, and the bytes of it that are worth fetching ahead. */
export interface ListedFile {
  readonly ino: number;
  readonly bytes: number;
}

/** Steps that decide whether a reader follows an order. */
const STEPS_MIN = 2;
/** A step of up to so many files is in order. Workers that share one list overtake each other. */
const STEP_FILES_MAX = 8;

/** Files in one order, and how well a reader has followed it. */
export class FileOrder {
  files: readonly ListedFile[] = [];
  #ranks: ReadonlyMap<number, number> = new Map();
  /** The ranks before the last `goOn`. A slow worker may still come to those files. */
  #formerRanks = this.#ranks;
  #rank = -1;
  /** Rises with each step in the order, up to STEP_FILES_MAX. Each jump halves it. */
  #score = 0;

  constructor(files: readonly ListedFile[]) {
    this.goOn(files);
  }

  /** These files come next. The score stays. */
  goOn(files: readonly ListedFile[]): void {
    this.files = files;
    this.#formerRanks = this.#ranks;
    this.#ranks = new Map(files.map(({ ino }, rank) => [ino, rank]));
    this.#rank = -1;
  }

  knows(ino: number): boolean {
    return this.#ranks.has(ino) || this.#formerRanks.has(ino);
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
    if (rank === undefined) {
      if (!this.knows(ino)) this.#score >>= 1;
      return;
    }
    const isJump = Math.abs(rank - this.#rank) > STEP_FILES_MAX;
    if (!isJump && rank <= this.#rank) return;
    this.#score = isJump ? this.#score >> 1 : Math.min(this.#score + 1, STEP_FILES_MAX);
    this.#rank = rank;
  }
}
