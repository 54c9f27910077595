import { compareBytes } from '../../../base/bytes.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { MetaCache } from '../cache/meta-cache.ts';
import { WALKS_MAX, WINDOW_GROWTH } from './entry-walks.ts';

/** A wrong guess stops another client for a moment. So a walk begins with few. */
const ENTRIES_MIN = 2;
const ENTRIES_MAX = 32;

/**
 * Bulk answers leave out the entries that other clients hold. If each has another holder, as the
 * outputs of a parallel job do, a program would wait for one look after the other. So a walk asks
 * for the next ones side by side.
 */
export class HeldEntries {
  readonly #cache: Pick<MetaCache, 'page' | 'has'>;
  /** The last name and the length of the last guess. A miss beyond it makes the next one longer. */
  readonly #walks = new LruMap<number, { readonly name: Uint8Array; readonly entries: number }>(WALKS_MAX);

  constructor(cache: Pick<MetaCache, 'page' | 'has'>) {
    this.#cache = cache;
  }

  /** The request for `name` has also asked for `next`. Returns those to ask for one by one. */
  after(directory: number, name: Uint8Array, next: readonly number[]): number[] {
    const leftOut = next.filter((ino) => !this.#cache.has(ino));
    if (leftOut.length === 0) return [];
    const last = this.#walks.peek(directory);
    const goesOn = last !== undefined && compareBytes(last.name, name) < 0;
    const entries = goesOn ? Math.min(WINDOW_GROWTH * last.entries, ENTRIES_MAX) : ENTRIES_MIN;
    // Inodes that were moved away are left out too.
    const following = this.#cache.page(directory, name, entries, false)?.entries ?? [];
    this.#walks.set(directory, { name: new Uint8Array(following.at(-1)?.name ?? name), entries });
    return following.map(({ ino }) => ino).filter((ino) => leftOut.includes(ino));
  }
}
