import type { Ino } from '../../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import type { ReadDirRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { DirectoryPage, MetaCache } from '../cache/meta-cache.ts';

export type PageRequest = ReadDirRequest & { readonly ino: Ino };

/**
 * Fetches the next page of a large directory while a program works through the present one. It only
 * fills the cache, and each page that a program reads pays for one.
 */
export class NextPages {
  readonly #cache: MetaCache;
  readonly #load: (request: PageRequest) => Promise<unknown>;
  /** By directory. They never reject. */
  readonly #flights = new Map<number, Promise<unknown>>();

  constructor(cache: MetaCache, load: (request: PageRequest) => Promise<unknown>) {
    this.#cache = cache;
    this.#load = load;
  }

  /** The request for a page of the directory that is under way. It never rejects. */
  underway(directory: number): Promise<unknown> | undefined {
    return this.#flights.get(directory);
  }

  /** A program has got `page`. One that reads only the first page gets nothing ahead. */
  read({ ino, after, limit, withAttrs }: PageRequest, { entries, end }: DirectoryPage): void {
    const last = entries.at(-1)?.name;
    if (end || last === undefined || after.length === 0 || limit < READDIR_ENTRIES_MAX) return;
    // If the cache cannot answer with this page, it could not with the next one either.
    const isKept = this.#cache.page(ino, after, 1, false) !== undefined;
    if (!isKept || this.#flights.has(ino) || this.#cache.page(ino, last, 1, withAttrs) !== undefined) return;
    const loading = this.#load({ ino, after: last, limit, withAttrs, sparesFiles: true });
    this.#flights.set(
      ino,
      Promise.allSettled([loading]).then(() => this.#flights.delete(ino)),
    );
  }
}
