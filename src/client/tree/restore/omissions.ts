import { toBinary } from '../../../base/bytes.ts';
import { S_IFDIR, S_IFREG } from '../../../base/posix.ts';
import type { TreeEntry } from '../entries.ts';

/**
 * Why an undelete leaves an entry out.
 *
 * - `moved`: it was not removed. A copy would have the old rights, which may be wider.
 * - `stale-log`: it is the log of a database that has changed since. The database would apply the
 *   log, and lose its later transactions.
 */
export type OmissionReason = 'moved' | 'stale-log';

/** SQLite and DuckDB name these files after their database. */
const LOG_SUFFIX = /(?<=.)(-wal|-shm|-journal|\.wal)$/s;

/** Resolves with the number of names that each inode has kept. Undefined: that is not known. */
type LinkCounter = (inos: number[]) => Promise<readonly number[] | undefined>;

/** The name of the database, if the entry has the name of a log. */
export function databaseOf({ name, type }: TreeEntry): Uint8Array | undefined {
  const suffix = type === S_IFREG ? LOG_SUFFIX.exec(toBinary(name)) : null;
  return suffix === null ? undefined : name.subarray(0, suffix.index);
}

/**
 * The inodes of the past that one undelete leaves out. The survey finds all of them before the
 * first change, because restored hard links change the counts of names.
 */
export class Omissions {
  readonly #countLinks: LinkCounter;
  readonly #reasons = new Map<number, OmissionReason>();

  constructor(countLinks: LinkCounter) {
    this.#countLinks = countLinks;
  }

  reasonFor(ino: number): OmissionReason | undefined {
    return this.#reasons.get(ino);
  }

  addStaleLog(ino: number): void {
    this.#reasons.set(ino, 'stale-log');
  }

  /** `entries` are gone from their paths. An inode that has lost no name was moved. */
  async findMoved(entries: readonly Omit<TreeEntry, 'name'>[]): Promise<void> {
    if (entries.length === 0) return;
    const counts = await this.#countLinks(entries.map(({ ino }) => ino));
    for (const [at, { ino, type, attr }] of entries.entries()) {
      const names = type === S_IFDIR ? 1 : (attr?.nlink ?? 1);
      if ((counts?.[at] ?? 0) >= names) this.#reasons.set(ino, 'moved');
    }
  }
}
