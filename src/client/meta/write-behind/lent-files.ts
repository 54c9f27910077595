import { LruMap } from '../../../base/lru-map.ts';
import type { Inodes } from '../../../gen/ringfs/v1/meta.ts';

/** A file that is forgotten costs one reclaim. */
const OWN_FILES_MAX = 4096;

/**
 * The directories whose files stay lent, and the files there that this client has for itself.
 * `server/meta/leader/file-loans.ts` is the other side.
 *
 * Invariant: no other client has a lease on an own file, unless its directory is lent, or is not
 * delegated to this client.
 */
export class LentFiles {
  #directories: readonly number[] = [];
  readonly #own = new LruMap<number, true>(OWN_FILES_MAX);

  get isEmpty(): boolean {
    return this.#directories.length === 0;
  }

  /** Whether other clients may have a lease on the inode, although its unit is not lent. */
  has(ino: number, unit: number): boolean {
    return ino !== unit && this.#directories.includes(unit) && !this.#own.has(ino);
  }

  /** This client has changed the file ahead of the cluster, or has reclaimed it. */
  own(file: number): void {
    this.#own.set(file, true);
  }

  /** The leader has sent `files_lent_in`. `isNew`: the same message frees the directory. */
  told(directories: Inodes | undefined, isNew: (directory: number) => boolean): void {
    this.#directories = directories?.inos ?? [];
    if (this.#directories.some(isNew)) this.#own.clear();
  }
}
