import { isDirectory } from '../base/posix.ts';
import type { TreeEntry } from '../client/tree/entries.ts';
import { BackupEntry } from '../gen/ringfs/v1/backup.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import { NameCursor } from './name-cursor.ts';
import type { Entry, Repository } from './repository.ts';

/** In a directory with more subdirectories, a renamed one may be read as if it were new. */
const RENAMABLE_MAX = 4_096;

/** A cluster that was put back to an older disk may use a version again, at another time. */
export const isSameVersion = (a: Attr, b: Attr): boolean =>
  a.ino === b.ino && a.version === b.version && a.ctimeSec === b.ctimeSec && a.ctimeNsec === b.ctimeNsec;

/** The entries of one directory in the last backup. Those of a damaged page count as absent. */
export class SavedFiles {
  readonly #entries: () => AsyncGenerator<Entry, void>;
  readonly #byName: NameCursor<Entry>;
  #subdirectories: Map<number, Entry> | undefined;

  constructor(repository: Repository, directory: Entry) {
    this.#entries = () => repository.entriesOf(directory, () => undefined);
    this.#byName = new NameCursor(this.#entries());
  }

  /**
   * The saved entries of files that have not changed, and of directories in any state. The entries
   * of all calls must be in the order of their names.
   */
  async among(entries: readonly TreeEntry[]): Promise<Map<TreeEntry, Entry>> {
    const found = new Map<TreeEntry, Entry>();
    for (const entry of entries) {
      const { name, attr } = entry;
      if (attr === undefined) continue;
      let saved = await this.#byName.find(name);
      if (isDirectory(attr) && saved?.attr.ino !== attr.ino) saved = await this.#renamed(attr.ino);
      if (saved !== undefined && (isDirectory(attr) || isSameVersion(saved.attr, attr))) {
        found.set(entry, saved);
      }
    }
    return found;
  }

  async #renamed(ino: number): Promise<Entry | undefined> {
    if (this.#subdirectories === undefined) {
      this.#subdirectories = new Map();
      for await (const entry of this.#entries()) {
        if (!isDirectory(entry.attr)) continue;
        // An entry has views of its whole page.
        this.#subdirectories.set(
          entry.attr.ino,
          BackupEntry.decode(BackupEntry.encode(entry).finish()) as Entry,
        );
        if (this.#subdirectories.size === RENAMABLE_MAX) break;
      }
    }
    return this.#subdirectories.get(ino);
  }
}
