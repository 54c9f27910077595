import { NEXT_FILES_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';

/** Files that the second miss in a directory or walk brings. It doubles with each further one. */
const FILES_PER_MISS_MIN = 4;
/** The rows of so many files cost about as much as one request. */
const FILES_PER_MISS_MAX = 32;
/** A file that was fetched ahead, and then used, pays for so many others. */
const FILES_PER_USE = 2;
/** Chosen files, and places of misses, that are remembered. */
const MEMORY_MAX = 4096;

/**
 * Chooses the files whose rows are fetched together with those of another file. A program that
 * reads few of the files gets at most FILES_PER_MISS_MAX with each. One that reads all of them soon
 * gets NEXT_FILES_MAX with each request.
 */
export class FileChoice {
  readonly #lacks: (attr: Attr) => boolean;
  /** Files that the next miss brings, by directory or walk. */
  readonly #windows = new LruMap<number, number>(MEMORY_MAX);
  readonly #unused = new LruMap<number, true>(MEMORY_MAX);
  #earned = 0;

  /** `lacks`: whether the file has such rows, and they are not in the cache. */
  constructor(lacks: (attr: Attr) => boolean) {
    this.#lacks = lacks;
  }

  /** The rows of a file were found in the cache. */
  used(ino: number): void {
    if (this.#unused.delete(ino)) this.#earned = Math.min(this.#earned + FILES_PER_USE, NEXT_FILES_MAX);
  }

  /** The rows of a file in `place` were not in the cache. Chooses the first ones of `following`. */
  choose(place: number, following: Iterable<Attr>): Attr[] {
    const window = this.#windows.get(place) ?? 0;
    this.#windows.set(place, Math.min(Math.max(2 * window, FILES_PER_MISS_MIN), FILES_PER_MISS_MAX));
    if (window === 0) return [];
    const count = Math.min(window + this.#earned, NEXT_FILES_MAX);
    const chosen: Attr[] = [];
    for (const attr of following) {
      if (this.#lacks(attr) && chosen.push(attr) === count) break;
    }
    for (const { ino } of chosen) this.#unused.set(ino, true);
    this.#earned -= Math.max(0, chosen.length - window);
    return chosen;
  }
}
