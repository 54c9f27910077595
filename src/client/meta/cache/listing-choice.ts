import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { CACHED_DIRECTORIES_MAX } from '../../limits.ts';

/** One lookup pays for the listing of so many entries. */
const ENTRIES_PER_LOOKUP = 16;
/** The first lookup in a directory counts as so many, so small directories are listed at once. */
const FIRST_LOOKUP_COUNTS = 4;

/**
 * Decides when a lookup lists the whole directory instead. Programs that ask for one name often ask
 * for the others too, as tar, rsync and make do.
 */
export class ListingChoice {
  /** Lookups that the cache could not answer, by directory, since its last listing. */
  readonly #lookups = new LruMap<number, number>(CACHED_DIRECTORIES_MAX);

  /** Must be called once for each such lookup. */
  shouldList(directory: Attr | undefined): boolean {
    if (directory === undefined || !isDirectory(directory)) return false;
    const { ino, size } = directory;
    const before = this.#lookups.get(ino);
    const lookups = before === undefined ? FIRST_LOOKUP_COUNTS : before + 1;
    const lists = lookups * ENTRIES_PER_LOOKUP >= size;
    this.#lookups.set(ino, lists ? 0 : lookups);
    return lists;
  }
}
