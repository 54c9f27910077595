import { BloomFilter } from 'bloomfilter';
import { fromBinary, toBinary } from '../../../base/bytes.ts';
import type { EntryEdit } from '../../../gen/ringfs/v1/namespace.ts';
import { SortedNames } from './sorted-names.ts';

export interface CachedEntry {
  readonly ino: number;
  /** S_IFMT bits. */
  readonly type: number;
  /** As in DirEntry. A lookup does not tell it. */
  readonly since?: number | undefined;
}

/** All entries of one version after `after`, up to the last one of `entries`. */
export interface EntryPage {
  readonly dataVersion: number;
  readonly after: string;
  readonly entries: readonly (CachedEntry & { readonly name: Uint8Array })[];
  /** No more follow. */
  readonly end: boolean;
}

export interface CachedList {
  readonly entries: { name: Uint8Array; entry: CachedEntry }[];
  readonly end: boolean;
}

/** This part of the entries is displaced at once. Each time, earlier replies become useless. */
const DISPLACED_PART = 1 / 16;
/** The filter takes about as much memory as this part of the entries. */
const FILTER_PART = 1 / 8;
/** About the memory of one cached entry. */
const BITS_PER_ENTRY = 1600;
/** With 4 MB, the filter errs for 0.1 % of new names after one million, and for 5 % after five. */
const FILTER_HASHES = 3;

/**
 * The known entries of one directory at `dataVersion`. Names are strings with one character for
 * each byte. Beyond `max` entries, the oldest ones are displaced into a Bloom filter.
 *
 * Invariants:
 *
 * 1. An existing name in the listed range is in the entries or in the filter.
 * 2. A name that `get` does not know has had no edit since version `#editsSince`. So a reply of any
 *    version since then tells its present entry.
 */
export class KnownEntries {
  dataVersion: number;
  /** The attributes of an entry were recalled since the last page. Only a hint. */
  lacksAttrs = false;
  readonly #max: number;
  /** Null: no such entry. */
  readonly #entries = new Map<string, CachedEntry | null>();
  readonly #names = new SortedNames(this.#entries);
  /** The listed range ends with this name. Undefined: it has all names. */
  #listedUpTo: string | undefined = '';
  #displaced: BloomFilter | undefined;
  /** Only this can be listed once names are displaced. It may have been fetched ahead. */
  #lastPage: EntryPage | undefined;
  #editsSince: number;

  constructor(dataVersion: number, max: number) {
    this.dataVersion = dataVersion;
    this.#editsSince = dataVersion;
    this.#max = max;
  }

  /** A directory before its first change. */
  static empty(max: number): KnownEntries {
    const known = new KnownEntries(0, max);
    known.#listedUpTo = undefined;
    return known;
  }

  get entries(): ReadonlyMap<string, CachedEntry | null> {
    return this.#entries;
  }

  /** Its memory, in entries. */
  get weight(): number {
    return this.#entries.size + (this.hasDisplaced ? Math.ceil(FILTER_PART * this.#max) : 0);
  }

  get listedUpTo(): string | undefined {
    return this.#listedUpTo;
  }

  /** The first page was seen. */
  get isListed(): boolean {
    return this.#listedUpTo !== '';
  }

  get hasDisplaced(): boolean {
    return this.#displaced !== undefined;
  }

  /** `get` knows each name. */
  get isComplete(): boolean {
    return this.#listedUpTo === undefined && !this.hasDisplaced;
  }

  /** Undefined: not known. Null: known to be absent. */
  get(name: string): CachedEntry | null | undefined {
    const entry = this.#entries.get(name);
    if (entry !== undefined) return entry;
    return this.isListed && this.#isInRange(name) && this.#displaced?.test(name) !== true ? null : undefined;
  }

  /** `limit` entries after `after`, or all that follow. Undefined if they are not known. */
  list(after: string, limit: number): CachedList | undefined {
    if (this.hasDisplaced) return this.#listLastPage(after, limit);
    const upTo = this.#listedUpTo;
    if (upTo !== undefined && after >= upTo) return undefined;
    const page = this.#names.after(after, limit + 1);
    const isLast = page.splice(limit).length === 0;
    if (upTo !== undefined && (page.length < limit || (page.at(-1) ?? '') > upTo)) return undefined;
    const entries = page.map((name) => ({ name: fromBinary(name), entry: this.#entries.get(name)! }));
    return { entries, end: upTo === undefined && isLast };
  }

  #listLastPage(after: string, limit: number): CachedList | undefined {
    const page = this.#lastPage;
    if (page?.after !== after || page.dataVersion !== this.dataVersion) return undefined;
    if (page.entries.length < limit && !page.end) return undefined;
    const entries = page.entries.slice(0, limit).map((entry) => ({ name: entry.name, entry }));
    return { entries, end: page.end && page.entries.length <= limit };
  }

  /** The existing entries that are known: by name, or in a huge directory as they came. */
  existing(): CachedEntry[] {
    if (this.hasDisplaced) return [...this.#entries.values()].filter((entry) => entry !== null);
    return this.#names.after('', Infinity).map((name) => this.#entries.get(name)!);
  }

  /** Whether `put` and `putPage` may get a reply of this version. */
  accepts(dataVersion: number): boolean {
    return this.#editsSince <= dataVersion && dataVersion <= this.dataVersion;
  }

  /** Null: there is no such entry. */
  put(name: string, entry: CachedEntry | null): void {
    if (this.get(name) !== undefined) return;
    this.#set(name, entry);
    this.#makeRoom();
  }

  putPage(page: EntryPage): void {
    const { after, entries, end } = page;
    this.lacksAttrs = false;
    if (this.isComplete) return;
    let last = after;
    for (const { name, ino, type, since } of entries) {
      last = toBinary(name);
      const known = this.get(last);
      if (known !== undefined && known?.ino !== ino) continue;
      // It becomes the newest entry, because a program works on the names that it has just listed.
      if (known !== undefined) this.#entries.delete(last);
      this.#set(last, { ino, type, since: known?.since ?? since });
    }
    if (this.#isInRange(after) && (end || !this.#isInRange(last))) this.#listedUpTo = end ? undefined : last;
    this.#makeRoom();
    if (this.hasDisplaced) this.#lastPage = page;
  }

  edit(edits: readonly EntryEdit[], dataVersion: number): void {
    for (const { name, after } of edits) this.#set(toBinary(name), after ?? null);
    this.dataVersion = dataVersion;
    this.#makeRoom();
  }

  #isInRange(name: string): boolean {
    return this.#listedUpTo === undefined || name <= this.#listedUpTo;
  }

  #set(name: string, entry: CachedEntry | null): void {
    if (entry === null && this.isComplete) this.#entries.delete(name);
    else this.#entries.set(name, entry);
    this.#names.changed(name);
  }

  #makeRoom(): void {
    if (this.#entries.size <= this.#max) return;
    this.#editsSince = this.dataVersion;
    const kept = Math.ceil((1 - DISPLACED_PART) * this.#max);
    for (const [name, entry] of this.#entries) {
      if (this.#entries.size <= kept) return;
      this.#entries.delete(name);
      if (entry === null) continue;
      this.#displaced ??= new BloomFilter(FILTER_PART * this.#max * BITS_PER_ENTRY, FILTER_HASHES);
      this.#displaced.add(name);
      this.#names.changed(name);
    }
  }
}
