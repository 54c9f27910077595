import { EMPTY_BYTES } from '../../../base/bytes.ts';
import {
  NEXT_FILES_BYTES_MAX,
  NEXT_FILES_MAX,
  PACKED_FILE_BYTES_MAX,
  READDIR_ENTRIES_MAX,
} from '../../../base/limits.ts';
import { S_IFREG } from '../../../base/posix.ts';
import { NEXT_FILES_MIN, NEXT_FILES_UNREAD_MAX } from '../../limits.ts';
import type { MetaCache } from './meta-cache.ts';

/** The directory in which the last file was read. */
interface Place {
  readonly directory: number;
  /** Files that were listed and not considered yet, the next one last. */
  files: number[];
  /** The last name that was listed. Undefined at the end of the directory. */
  listedTo: Uint8Array | undefined;
  /** Number of files to choose next. */
  window: number;
  /** Chosen files that the program has not read yet. */
  readonly unread: Set<number>;
}

const newPlace = (directory: number): Place => ({
  directory,
  files: [],
  listedTo: EMPTY_BYTES,
  window: NEXT_FILES_MIN,
  unread: new Set(),
});

/**
 * Chooses the small files that a program will probably read next, so that they come with the answer
 * about the present one. Programs such as `cp -r`, `grep -r` and `tar` read all files of a
 * directory.
 *
 * A program that reads only a few files of a large directory does not use what was chosen. Nothing
 * is chosen while too much of it is left.
 */
export class SmallFilePrefetch {
  readonly #cache: MetaCache;
  #place = newPlace(0);

  constructor(cache: MetaCache) {
    this.#cache = cache;
  }

  /** The content of a file was found in the cache. */
  used(ino: number): void {
    this.#place.unread.delete(ino);
  }

  /** The content of a file was not in the cache. Returns the files to ask for with it. */
  next(ino: number): number[] {
    const directory = this.#cache.attr(ino)?.parent ?? 0;
    if (directory !== this.#place.directory || directory === 0) {
      this.#place = newPlace(directory);
      return [];
    }
    const place = this.#place;
    if (place.unread.size > NEXT_FILES_UNREAD_MAX) return [];
    const chosen = this.#choose(ino, place);
    place.window = Math.min(place.window * 2, NEXT_FILES_MAX);
    for (const next of chosen) place.unread.add(next);
    return chosen;
  }

  #choose(ino: number, place: Place): number[] {
    const chosen: number[] = [];
    let bytes = 0;
    while (chosen.length < place.window && bytes < NEXT_FILES_BYTES_MAX) {
      if (place.files.length === 0) this.#list(place);
      const next = place.files.pop();
      if (next === undefined) break;
      const attr = this.#cache.attr(next);
      const isSmall = attr !== undefined && attr.size > 0 && attr.size <= PACKED_FILE_BYTES_MAX;
      if (!isSmall || next === ino || this.#cache.layout(next, 0, 1) !== undefined) continue;
      chosen.push(next);
      bytes += attr.size;
    }
    return chosen;
  }

  /** Lists the next regular files, unless the cache does not have the whole directory. */
  #list(place: Place): void {
    while (place.listedTo !== undefined && place.files.length === 0) {
      const page = this.#cache.page(place.directory, place.listedTo, READDIR_ENTRIES_MAX, false);
      // Lookups may still bring the directory into the cache.
      if (page === undefined) return;
      place.listedTo = page.end ? undefined : page.entries.at(-1)?.name;
      place.files = page.entries.flatMap(({ ino, type }) => (type === S_IFREG ? [ino] : [])).reverse();
    }
  }
}
