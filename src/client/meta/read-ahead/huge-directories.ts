import { compareBytes, equalBytes } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { DirEntry } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { WALKS_MAX, WINDOW_ENTRIES_MIN, WINDOW_GROWTH } from './entry-walks.ts';
import type { PageRequest } from './next-pages.ts';

/** So many steps to a later name begin a walk. Random names do that once in 120 tries. */
const STEPS_MIN = 4;
/** So many lookups cost about as much as a page without attributes. */
export const LOOKUPS_PER_PAGE = 8;

/** What programs have done in one directory. */
interface Visit {
  /** The last name that was missed or fetched. */
  position: Uint8Array;
  /** Steps in a row to a later name. */
  steps: number;
  /** The entries of the directory at the last miss. */
  size: number;
  /** Misses after which the directory has grown. */
  additions: number;
}

/**
 * Chooses pages for lookups in a directory whose names do not all fit into the cache.
 *
 * - A program that goes by name, as `tar` does, gets the next entries with their attributes.
 * - A program that adds names pays for a listing, page by page. In the listed range, the cache can
 *   tell that a name is new.
 */
export class HugeDirectories {
  readonly #visits = new LruMap<number, Visit>(WALKS_MAX);

  /** The cache does not know `name`. `listedUpTo` is undefined if all names were listed. */
  missed(directory: Attr, name: Uint8Array, listedUpTo: Uint8Array | undefined): PageRequest | undefined {
    const [ino, size] = [directory.ino as Ino, directory.size];
    const last = this.#visits.peek(ino) ?? { position: name, steps: 0, size, additions: 0 };
    const steps = compareBytes(name, last.position) > 0 ? last.steps + 1 : 0;
    const additions = last.additions + (size > last.size ? 1 : 0);
    const visit = { position: new Uint8Array(name), steps, size, additions };
    this.#visits.set(ino, visit);
    if (steps >= STEPS_MIN) {
      const limit = Math.min(WINDOW_ENTRIES_MIN * WINDOW_GROWTH ** (steps - STEPS_MIN), READDIR_ENTRIES_MAX);
      return { ino, after: last.position, limit, withAttrs: true, sparesFiles: true };
    }
    if (additions < LOOKUPS_PER_PAGE || listedUpTo === undefined) return undefined;
    visit.additions = 0;
    return { ino, after: listedUpTo, limit: READDIR_ENTRIES_MAX, withAttrs: false };
  }

  /** The missed name does not exist. So the program does not follow a listing. */
  notFound(directory: number): void {
    const visit = this.#visits.peek(directory);
    if (visit !== undefined) visit.steps = 0;
  }

  /** Returns whether the page contains the missed name. Only then does the traversal go on. */
  walked(directory: number, name: Uint8Array, entries: readonly DirEntry[]): boolean {
    const visit = this.#visits.peek(directory);
    if (visit === undefined) return false;
    const goesOn = entries.some((entry) => equalBytes(entry.name, name));
    if (goesOn) visit.position = new Uint8Array(entries.at(-1)!.name);
    else visit.steps = 0;
    return goesOn;
  }
}
