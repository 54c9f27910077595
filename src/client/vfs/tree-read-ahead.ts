import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { VfsComponents } from './components.ts';
import { FILE_BYTES_MAX, ReadCredit, WINDOW_FILES_MAX, within } from './read-credit.ts';

/** After such a pause, another program is probably reading. */
const PAUSE_MS = 1_000;
/** The next files are guessed anew once the program has begun so many, or a quarter of them. */
const STEP_FILES_MIN = 4;
/** The first guess, and that after a wrong one. It doubles with each right one. */
const WINDOW_FILES_MIN = 16;
/** A guess was right if it had this part of the files that were begun since. */
const GUESSED_PART_MIN = 3 / 4;
/** Groups of files that are fetched at the same time. */
const GROUPS_MAX = 3;

/**
 * Fetches the next files of a program that reads a tree in the order of its listings, as `tar`,
 * `cp -r` and `grep -r` do. Most directories of a tree are too small for DirectoryReadAhead, and
 * some are too large.
 *
 * Nothing is fetched until a guess was right. A wrong one costs traffic and changes no result.
 */
export class TreeReadAhead {
  readonly #c: VfsComponents;
  #credit: ReadCredit;
  #lastMs = 0;
  /** The files of the last guess, and whether each is fetched. */
  #guess = new Map<number, boolean>();
  #windowFiles = WINDOW_FILES_MIN;
  /** Files that were begun since that guess, and how many of them it had. */
  #begun = 0;
  #guessed = 0;
  #groups = 0;

  constructor(components: VfsComponents) {
    this.#c = components;
    this.#credit = new ReadCredit(components);
  }

  /** A program reads `bytes` of this file from blocks. Returns whether it was fetched ahead. */
  observe(file: Attr, offset: number, bytes: number): boolean {
    const nowMs = this.#c.timers.nowMs();
    if (nowMs - this.#lastMs > PAUSE_MS) {
      this.#credit = new ReadCredit(this.#c);
      this.#guess.clear();
    }
    this.#lastMs = nowMs;
    this.#credit.read(bytes);
    const isFetched = this.#guess.get(file.ino);
    if (offset === 0) {
      const isPaid = this.#credit.begin(file.size);
      if (isFetched !== undefined) this.#guessed++;
      const isDue = ++this.#begun >= Math.max(STEP_FILES_MIN, this.#guess.size / 4);
      if (isDue && this.#groups < GROUPS_MAX) this.#lead(file, isPaid);
    }
    return isFetched === true;
  }

  #lead(from: Attr, isPaid: boolean): void {
    const credit = this.#credit;
    const isRight = isPaid && this.#guessed >= this.#begun * GUESSED_PART_MIN;
    this.#windowFiles = isRight ? Math.min(2 * this.#windowFiles, WINDOW_FILES_MAX) : WINDOW_FILES_MIN;
    this.#begun = 0;
    this.#guessed = 0;
    const next = this.#c.meta.filesAfter?.(from, this.#windowFiles) ?? [];
    const sized = next.map(({ ino, size }) => ({ ino, bytes: Math.min(size, FILE_BYTES_MAX) }));
    const window = within(sized, credit.windowBytes);
    const guess = new Map(window.map(({ ino }) => [ino, this.#guess.get(ino) === true]));
    this.#guess = guess;
    const missing = window.filter(({ ino }) => guess.get(ino) === false);
    const files = isRight ? within(missing, credit.bytes) : [];
    if (files.length === 0) return;
    for (const { ino } of files) guess.set(ino, true);
    this.#groups++;
    void credit
      .fetch(files)
      .catch((error: unknown) => this.#c.logger.debug({ err: error }, 'reading ahead in a tree failed'))
      .finally(() => this.#groups--);
  }
}
