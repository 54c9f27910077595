import { equalBytes } from '../../../base/bytes.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import type { MetaCache } from './meta-cache.ts';

/** A walk may pass over so many names between two lookups. */
const STEP_ENTRIES_MAX = 8;
/** The first page of a walk. Each further one is four times as long. */
const PAGE_ENTRIES_MIN = 64;

/** Entries whose attributes a program will probably need next. */
export interface NextNames {
  readonly after: Uint8Array;
  readonly limit: number;
}

/**
 * Notices a program that goes through a listing in the order of the names, as the worker of a queue
 * does. The listing outlives the turn of another client, but the attributes of its files do not.
 */
export class NameWalk {
  readonly #cache: MetaCache;
  /** The next miss of the walk comes soon after this name. */
  #place: { readonly directory: number; readonly name: Uint8Array; readonly limit: number } | undefined;

  constructor(cache: MetaCache) {
    this.#cache = cache;
  }

  /** The cache has this entry, and lacks its attributes. Undefined: no walk is known. */
  missed(directory: number, name: Uint8Array): NextNames | undefined {
    const place = this.#place?.directory === directory ? this.#place : undefined;
    const near = place && this.#cache.page(directory, place.name, STEP_ENTRIES_MAX, false);
    if (place === undefined || !near?.entries.some((entry) => equalBytes(entry.name, name))) {
      this.#place = { directory, name: new Uint8Array(name), limit: PAGE_ENTRIES_MIN };
      return undefined;
    }
    const { name: after, limit } = place;
    const last = this.#cache.page(directory, after, limit, false)?.entries.at(-1)?.name ?? after;
    this.#place = { directory, name: last, limit: Math.min(limit * 4, READDIR_ENTRIES_MAX) };
    return { after, limit };
  }
}
