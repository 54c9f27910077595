import { equalBytes } from '../../../base/bytes.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { OrderDetector, STEP_ENTRIES_MAX } from '../../../base/order-detector.ts';
import type { MetaCache } from '../cache/meta-cache.ts';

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
  #walk: { readonly directory: number; readonly order: OrderDetector<Uint8Array> } | undefined;

  constructor(cache: MetaCache) {
    this.#cache = cache;
  }

  /** The cache has this entry, and lacks its attributes. Undefined: no walk is known. */
  missed(directory: number, name: Uint8Array): NextNames | undefined {
    const order = this.#walk?.directory === directory ? this.#walk.order : undefined;
    const after = order?.position;
    if (after === undefined || order?.step(name) !== true) {
      this.#begin(directory, name);
      return undefined;
    }
    const limit = Math.min(PAGE_ENTRIES_MIN * 4 ** (order.score - 1), READDIR_ENTRIES_MAX);
    // The next miss comes after the page.
    order.position = this.#cache.page(directory, after, limit, false)?.entries.at(-1)?.name ?? after;
    return { after, limit };
  }

  #begin(directory: number, name: Uint8Array): void {
    const distance = (from: Uint8Array, to: Uint8Array): number => {
      const near = this.#cache.page(directory, from, STEP_ENTRIES_MAX, false)?.entries ?? [];
      const at = near.findIndex((entry) => equalBytes(entry.name, to));
      return at < 0 ? Infinity : at + 1;
    };
    this.#walk = { directory, order: new OrderDetector<Uint8Array>(new Uint8Array(name), distance) };
  }
}
