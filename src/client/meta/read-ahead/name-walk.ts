import { equalBytes } from '../../../base/bytes.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { OrderDetector, STEP_ENTRIES_MAX } from '../../../base/order-detector.ts';
import type { MetaCache } from '../cache/meta-cache.ts';

/** The first page of a walk. Each further one is four times as long. */
const PAGE_ENTRIES_MIN = 64;
/** The first page of a later turn. That is about as many names as a program takes in one. */
const TURN_PAGE_ENTRIES = 256;

/** Entries whose attributes a program will probably need next. */
export interface NextNames {
  readonly after: Uint8Array;
  readonly limit: number;
}

interface Walk {
  readonly directory: number;
  readonly order: OrderDetector<Uint8Array>;
  /** The name at which it has begun. */
  readonly first: Uint8Array;
  /** Of its last page. 0: it has had none. */
  limit: number;
}

/**
 * Notices a program that goes through a listing in the order of the names, as the worker of a queue
 * does. The listing outlives the turn of another client, but the attributes of its files do not.
 */
export class NameWalk {
  readonly #cache: MetaCache;
  #walk: Walk | undefined;

  constructor(cache: MetaCache) {
    this.#cache = cache;
  }

  /** The cache has this entry, and lacks its attributes. Undefined: no walk is known. */
  missed(directory: number, name: Uint8Array): NextNames | undefined {
    const walk = this.#walk?.directory === directory ? this.#walk : undefined;
    const after = walk?.order.position;
    if (after !== undefined && walk?.order.step(name) === true) {
      return this.#page(walk, after, Math.max(PAGE_ENTRIES_MIN, 4 * walk.limit));
    }
    const next = this.#begin(directory, name);
    // Another client has had its turn. A page now need not wait for changes of this client.
    if (walk === undefined || walk.limit === 0) return undefined;
    const goesOn = this.#distance(directory, walk.first, name, TURN_PAGE_ENTRIES) < Infinity;
    return goesOn ? this.#page(next, next.first, TURN_PAGE_ENTRIES) : undefined;
  }

  #page(walk: Walk, after: Uint8Array, entries: number): NextNames {
    const limit = Math.min(entries, READDIR_ENTRIES_MAX);
    walk.limit = limit;
    // The next miss comes after the page.
    walk.order.position =
      this.#cache.page(walk.directory, after, limit, false)?.entries.at(-1)?.name ?? after;
    return { after, limit };
  }

  /** In entries of the present listing. Infinity: `to` is not among the next `most`. */
  #distance(directory: number, from: Uint8Array, to: Uint8Array, most: number): number {
    const near = this.#cache.page(directory, from, most, false)?.entries ?? [];
    const at = near.findIndex((entry) => equalBytes(entry.name, to));
    return at < 0 ? Infinity : at + 1;
  }

  #begin(directory: number, name: Uint8Array): Walk {
    const distance = (from: Uint8Array, to: Uint8Array): number =>
      this.#distance(directory, from, to, STEP_ENTRIES_MAX);
    const first = new Uint8Array(name);
    this.#walk = { directory, order: new OrderDetector<Uint8Array>(first, distance), first, limit: 0 };
    return this.#walk;
  }
}
