import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { dentryKey, dentryRange, nameOfKey } from '../../../core/namespace/keys.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { DENTRY } from '../../../core/namespace/rows.ts';
import type { RowSource } from '../../../core/namespace/types.ts';

/** No row leads from an inode to its name, so directories are searched. This bounds the search. */
const ENTRIES_READ_MAX = 200_000;
/** As PATH_MAX of Linux. It also ends a walk in a cycle of parents. */
const PATH_BYTES_MAX = 4096;
/** Names that a leader remembers between questions. */
const KNOWN_NAMES_MAX = 4_096;

/** Names that inodes had at earlier searches. Each is checked before its use. */
export type KnownNames = LruMap<number, Uint8Array>;
export const noKnownNames = (): KnownNames => new LruMap(KNOWN_NAMES_MAX);

const UTF8 = new TextDecoder();

/** Finds the paths of a few inodes, for people. The tree may change meanwhile. */
export class InodePaths {
  readonly #state: RowSource;
  readonly #root: number;
  /** The names in each directory that was searched, by inode. */
  readonly #names = new Map<number, Map<number, Uint8Array>>();
  readonly #known: KnownNames | undefined;
  #entriesLeft = ENTRIES_READ_MAX;

  /** Paths begin at the directory `root`. */
  constructor(state: RowSource, root: number = ROOT_INO, known?: KnownNames) {
    this.#known = known;
    this.#state = state;
    this.#root = root;
  }

  /** Undefined if the inode has no name below the root, or if the search has reached its limit. */
  async of(ino: number): Promise<string | undefined> {
    const names: string[] = [];
    let bytes = 0;
    for (let at = ino; at !== this.#root; ) {
      const [attr] = await findAttrs(this.#state, [at]);
      if (attr === undefined || attr.parent === 0 || at === ROOT_INO) return undefined;
      const name = await this.#nameOf(at, attr.parent);
      if (name === undefined) return undefined;
      const text = UTF8.decode(name);
      bytes += 1 + new TextEncoder().encode(text).length;
      if (bytes > PATH_BYTES_MAX) return undefined;
      names.unshift(text);
      at = attr.parent;
    }
    return `/${names.join('/')}`;
  }

  async #nameOf(ino: number, parent: number): Promise<Uint8Array | undefined> {
    const known = this.#known?.get(ino);
    const row = known && (await this.#state.get(dentryKey(parent, known)));
    if (row !== undefined && DENTRY.decode(row).ino === ino) return known;
    const name = (await this.#namesIn(parent)).get(ino);
    // The copy lets go of the buffer of the scan.
    if (name !== undefined) this.#known?.set(ino, Uint8Array.from(name));
    return name;
  }

  async #namesIn(directory: number): Promise<ReadonlyMap<number, Uint8Array>> {
    const known = this.#names.get(directory);
    if (known !== undefined) return known;
    const names = new Map<number, Uint8Array>();
    this.#names.set(directory, names);
    if (this.#entriesLeft === 0) return names;
    const range = { ...dentryRange(directory, EMPTY_BYTES), limit: this.#entriesLeft };
    for await (const [key, value] of this.#state.scan(range)) {
      this.#entriesLeft--;
      names.set(DENTRY.decode(value).ino, nameOfKey(key));
    }
    return names;
  }
}
