import { LruMap } from '../../../../base/lru-map.ts';
import type { Inodes } from '../../../../gen/ringfs/v1/meta.ts';

/** An exclusive file that is forgotten costs one upgrade. */
const EXCLUSIVE_FILES_MAX = 4096;

/**
 * The directories whose files stay Shared after an upgrade, and the exclusive files in them.
 * Invariant: while its directory is Exclusive, no other client has a lease on an exclusive file.
 * `server/meta/leader/coherence/shared-files.ts` is the other side.
 */
export class ClientSharedFiles {
  #directories: readonly number[] = [];
  readonly #exclusive = new LruMap<number, true>(EXCLUSIVE_FILES_MAX);

  get isEmpty(): boolean {
    return this.#directories.length === 0;
  }

  /** Whether other clients may have a lease on the inode, although its unit is Exclusive. */
  has(ino: number, unit: number): boolean {
    return ino !== unit && this.#directories.includes(unit) && !this.#exclusive.has(ino);
  }

  /** This client has acknowledged a change of the file, or has upgraded the file. */
  markExclusive(file: number): void {
    this.#exclusive.set(file, true);
  }

  /** Takes `files_lent_in`. `becomesExclusive`: the message grants or upgrades the directory. */
  update(directories: Inodes | undefined, becomesExclusive: (directory: number) => boolean): void {
    this.#directories = directories?.inos ?? [];
    if (this.#directories.some(becomesExclusive)) this.#exclusive.clear();
  }
}
