import { EMPTY_BYTES, fromBinary, toBinary } from '../../../base/bytes.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { dentryKey, dentryRange, nameOfKey } from '../keys.ts';
import { DENTRY } from '../rows.ts';
import type { RowSource } from '../types.ts';

/** No row leads from an inode to its name. So directories are searched, and names remembered. */

/** Names that are remembered. Each takes about 150 bytes of memory. */
const HINTS_MAX = 131_072;
const PAGE_ENTRIES = 1_024;

/** The name that an inode had when it was last seen. It is checked before it is used. */
export class NameHints {
  readonly #names = new LruMap<number, string>(HINTS_MAX);

  note(ino: number, name: Uint8Array): void {
    this.#names.set(ino, toBinary(name));
  }

  async nameIn(view: RowSource, directory: number, ino: number): Promise<Uint8Array | undefined> {
    const hint = this.#names.get(ino);
    if (hint === undefined) return undefined;
    const name = fromBinary(hint);
    const entry = await view.get(dentryKey(directory, name));
    return entry !== undefined && DENTRY.decode(entry).ino === ino ? name : undefined;
  }
}

/** Reads one directory of a view once, and only as far as the callers need it. */
export class NameSearch {
  readonly #view: RowSource;
  readonly #hints: NameHints;
  readonly #directory: number;
  readonly #isWanted: (ino: number) => boolean;
  readonly #found = new Map<number, Uint8Array[]>();
  /** Undefined at the end. */
  #after: Uint8Array | undefined = EMPTY_BYTES;
  #reading: Promise<void> | undefined;

  constructor(view: RowSource, hints: NameHints, directory: number, isWanted: (ino: number) => boolean) {
    this.#view = view;
    this.#hints = hints;
    this.#directory = directory;
    this.#isWanted = isWanted;
  }

  /** The names of a wanted inode, which has `count` of them here. */
  async namesOf(ino: number, count: number): Promise<readonly Uint8Array[]> {
    if (count === 1 && !this.#found.has(ino)) {
      const name = await this.#hints.nameIn(this.#view, this.#directory, ino);
      if (name !== undefined) return [name];
    }
    while (this.#after !== undefined && (this.#found.get(ino)?.length ?? 0) < count) {
      this.#reading ??= this.#readPage(this.#after);
      await this.#reading;
    }
    return this.#found.get(ino) ?? [];
  }

  async #readPage(after: Uint8Array): Promise<void> {
    let entries = 0;
    let name = after;
    const range = { ...dentryRange(this.#directory, after), limit: PAGE_ENTRIES };
    for await (const [key, value] of this.#view.scan(range)) {
      const { ino } = DENTRY.decode(value);
      entries++;
      name = nameOfKey(key);
      this.#hints.note(ino, name);
      if (!this.#isWanted(ino)) continue;
      if (this.#found.get(ino)?.push(name) === undefined) this.#found.set(ino, [name]);
    }
    this.#after = entries < PAGE_ENTRIES ? undefined : name;
    this.#reading = undefined;
  }
}
