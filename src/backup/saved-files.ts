import { compareBytes } from '../base/bytes.ts';
import { isDirectory } from '../base/posix.ts';
import type { TreeEntry } from '../client/tree/entries.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import type { Entry } from './repository.ts';

/** A cluster that was put back to an older disk may use a version again, at another time. */
const isSameVersion = (a: Attr, b: Attr): boolean =>
  a.ino === b.ino && a.version === b.version && a.ctimeSec === b.ctimeSec && a.ctimeNsec === b.ctimeNsec;

/** The files of one directory in the last backup. Those that have not changed need not be read. */
export class SavedFiles {
  readonly #entries: AsyncIterator<Entry, void>;
  #next: IteratorResult<Entry, void> | undefined;

  constructor(entries: AsyncIterator<Entry, void>) {
    this.#entries = entries;
  }

  /** The entries of all calls must be in the order of their names. */
  async unchangedAmong(entries: readonly TreeEntry[]): Promise<Map<TreeEntry, Entry>> {
    const same = new Map<TreeEntry, Entry>();
    for (const entry of entries) {
      const saved = await this.#find(entry.name);
      if (saved === undefined || isDirectory(saved.attr)) continue;
      if (entry.attr !== undefined && isSameVersion(saved.attr, entry.attr)) same.set(entry, saved);
    }
    return same;
  }

  async #find(name: Uint8Array): Promise<Entry | undefined> {
    this.#next ??= await this.#entries.next();
    while (!this.#next.done && compareBytes(this.#next.value.name, name) < 0) {
      this.#next = await this.#entries.next();
    }
    return !this.#next.done && compareBytes(this.#next.value.name, name) === 0 ? this.#next.value : undefined;
  }
}
