import { LruMap } from '../../../../base/lru-map.ts';
import { isDirectory, isRegular } from '../../../../base/posix.ts';
import { directoriesOf } from '../../../../core/namespace/names.ts';
import type { Attr, ClientRights } from '../../../../gen/ringfs/v1/namespace.ts';
import { FORMER_RIGHTS_MS, LATE_BATCH_MS, WRITTEN_INODES_MAX } from '../../limits.ts';

interface UsedRights {
  readonly rights: ClientRights;
  readonly atMs: number;
}

/**
 * The inodes that one session was last allowed to write. They stay within its reach when a
 * directory above them is closed, as through a descriptor. Their own rights still count.
 */
export class WrittenInodes {
  /** The time at which a path last led to each. */
  readonly #reachedAtMs = new LruMap<number, number>(WRITTEN_INODES_MAX);

  #used: UsedRights | undefined;
  #former: UsedRights | undefined;

  /** Notes the rights of a change. Returns those that they have only just replaced. */
  formerRights(rights: ClientRights, nowMs: number): ClientRights | undefined {
    if (this.#used?.rights !== rights) this.#former = this.#used;
    this.#used = { rights, atMs: nowMs };
    return this.#former && nowMs - this.#former.atMs < FORMER_RIGHTS_MS ? this.#former.rights : undefined;
  }

  note(ino: number, nowMs: number): void {
    this.#reachedAtMs.set(ino, nowMs);
  }

  /** A program may have the file open. */
  hasFile(attr: Attr): boolean {
    return isRegular(attr) && this.#reachedAtMs.get(attr.ino) !== undefined;
  }

  /** The mount may have acknowledged a change of the inode before it learned of the closing. */
  mayBePending(attr: Attr, nowMs: number): boolean {
    const directories = isDirectory(attr) ? [attr, { ino: attr.parent }] : directoriesOf(attr);
    return directories.some(({ ino }) => nowMs - (this.#reachedAtMs.peek(ino) ?? -Infinity) < LATE_BATCH_MS);
  }
}
