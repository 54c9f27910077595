import { isDirectory } from '../base/posix.ts';
import type { TreeEntry } from '../client/tree/entries.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import { NameCursor } from './name-cursor.ts';
import type { Entry } from './repository.ts';

/** A cluster that was put back to an older disk may use a version again, at another time. */
const isSameVersion = (a: Attr, b: Attr): boolean =>
  a.ino === b.ino && a.version === b.version && a.ctimeSec === b.ctimeSec && a.ctimeNsec === b.ctimeNsec;

/** The files of one directory in the last backup. Those that have not changed need not be read. */
export class SavedFiles {
  readonly #saved: NameCursor<Entry>;

  constructor(entries: AsyncIterator<Entry, void>) {
    this.#saved = new NameCursor(entries);
  }

  /** The entries of all calls must be in the order of their names. */
  async unchangedAmong(entries: readonly TreeEntry[]): Promise<Map<TreeEntry, Entry>> {
    const same = new Map<TreeEntry, Entry>();
    for (const entry of entries) {
      const saved = await this.#saved.find(entry.name);
      if (saved === undefined || isDirectory(saved.attr)) continue;
      if (entry.attr !== undefined && isSameVersion(saved.attr, entry.attr)) same.set(entry, saved);
    }
    return same;
  }
}
