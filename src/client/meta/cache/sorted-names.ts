import { firstIndexWhere } from '../../../base/bisect.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';

/** After more changes, a sort costs less than to follow them. Two pages of a listing fit. */
export const FOLLOWED_CHANGES_MAX = 2 * READDIR_ENTRIES_MAX;

/**
 * The existing names of a directory in their order. It does its work only when it is read.
 * Characters are bytes here, so the order of strings is the order of bytes.
 */
export class SortedNames {
  readonly #entries: ReadonlyMap<string, object | null>;
  #known: { readonly sorted: string[]; readonly changed: string[] } | undefined;

  /** Null: the name does not exist. */
  constructor(entries: ReadonlyMap<string, object | null>) {
    this.#entries = entries;
  }

  /** Must be called for each name that is set or deleted. */
  changed(name: string): void {
    // The cache weighs a directory by its entries, so it may keep no more changes than those.
    const most = Math.min(FOLLOWED_CHANGES_MAX, this.#entries.size);
    if ((this.#known?.changed.push(name) ?? 0) > most) this.#known = undefined;
  }

  after(from: string, limit: number): string[] {
    const sorted = this.#current();
    const start = firstIndexWhere(sorted, (name) => name > from);
    return sorted.slice(start, start + limit);
  }

  #current(): readonly string[] {
    const exists = (name: string): boolean => !!this.#entries.get(name);
    this.#known ??= { sorted: [...this.#entries.keys()].filter(exists).sort(), changed: [] };
    const { sorted, changed } = this.#known;
    for (const name of changed.splice(0)) {
      const at = firstIndexWhere(sorted, (other) => other >= name);
      const isListed = sorted[at] === name;
      if (isListed === exists(name)) continue;
      if (isListed) sorted.splice(at, 1);
      else sorted.splice(at, 0, name);
    }
    return sorted;
  }
}
