import { equalBytes, fromBinary, toBinary } from '../../base/bytes.ts';
import { asFsError, FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { S_IFDIR } from '../../base/posix.ts';
import type { DirEntry } from '../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { DirectoryEntry } from '../../ports/file-system.ts';
import type { MetaService } from '../../ports/meta-service.ts';
import { type DirectoryPositions, FIRST_NAME_COOKIE } from './directory-positions.ts';
import { listEntries } from './listing.ts';
import type { ListingState } from './listing-records.ts';

const DOT = new Uint8Array([0x2e]);
const DOT_DOT = new Uint8Array([0x2e, 0x2e]);

/**
 * Entries that were read from the servers and not yet returned. Valid until this mount learns of
 * any change.
 */
interface Page extends Listed {
  readonly after: string;
  readonly withAttrs: boolean;
  readonly changeCount: number;
  at: number;
}

interface Listed {
  readonly entries: readonly DirEntry[];
  /** All names up to this one are listed. */
  readonly listedTo: string;
  readonly end: boolean;
}

export interface DirectorySource {
  readonly meta: MetaService;
  /** This directory is its own parent. */
  readonly root?: Ino | undefined;
  /** Increases whenever this mount learns of a change. */
  readonly changeCount: () => number;
  /** The attributes of an entry as this mount shows them. */
  readonly view: (attr: Attr) => Attr;
}

/**
 * One open directory, as readdir(3) reads it. Entries come in the order of their names. A cookie
 * identifies the name of the entry with which it was returned. So an entry that stays is returned
 * exactly once, whatever is added and removed in the meantime.
 */
export class DirectoryStream {
  readonly #source: DirectorySource;
  readonly #ino: Ino;
  readonly #positions: DirectoryPositions;
  /** Names by cookie, as asked for and returned by the last read. */
  #lastNames = new Map<number, string>();
  /** The same for the last reads of an earlier worker. */
  #inheritedNames: ReadonlyMap<number, string> | undefined;
  #page: Page | undefined;
  #usesAttrs = false;
  #parent: Ino | undefined;
  /** See ListingPosition. */
  #startVersion: number | undefined;
  /** A listing has begun through this handle. */
  #hasBegun = false;
  /** The last read has returned nothing. Until then, the kernel may not have taken all entries. */
  #hasEnded = false;

  constructor(source: DirectorySource, ino: Ino, positions: DirectoryPositions) {
    this.#source = source;
    this.#ino = ino;
    this.#positions = positions;
  }

  /** What a successor needs to repeat the last read, or to go on after it. */
  get state(): ListingState {
    return { names: this.#lastNames, startVersion: this.#startVersion };
  }

  /** Continues the listing of an earlier worker. To be called before the first read. */
  resume({ names, startVersion }: ListingState): void {
    this.#inheritedNames = names;
    this.#startVersion = startVersion;
    this.#hasBegun = true;
  }

  /** Called when the handle of this stream is closed. */
  close(): void {
    if (!this.#hasEnded) this.#positions.unfinished = true;
  }

  /** Entries after `cookie`, at most `limit`, at least one unless the directory is at its end. */
  async read(
    cookie: number,
    limit: number,
    withAttrs: boolean,
    signal?: AbortSignal,
  ): Promise<DirectoryEntry[]> {
    const out: DirectoryEntry[] = [];
    this.#hasEnded = false;
    if (cookie === 0) {
      // rewinddir(3) starts a new listing. Cookies that were returned before stay valid
      // (seekdir(3)).
      this.#page = undefined;
      this.#parent = undefined;
      this.#hasBegun = true;
      this.#startVersion = undefined;
      this.#positions.startVersion = undefined;
    }
    if (cookie < 1 && out.length < limit) {
      out.push({ name: DOT, ino: this.#ino, type: S_IFDIR, cookie: 1 });
    }
    if (cookie < 2 && out.length < limit) {
      out.push({ name: DOT_DOT, ino: await this.#parentIno(signal), type: S_IFDIR, cookie: 2 });
    }
    if (out.length >= limit) return out;
    const after = this.#nameAt(cookie);
    const page = await this.#pageAfter(after, limit - out.length, withAttrs, signal);
    const names = new Map<number, string>();
    if (cookie >= FIRST_NAME_COOKIE) names.set(cookie, after);
    while (page.at < page.entries.length && out.length < limit) {
      const entry = page.entries[page.at++]!;
      const name = toBinary(entry.name);
      const position = this.#positions.cookieOf(name);
      names.set(position, name);
      out.push(this.#entry(position, entry, withAttrs));
    }
    this.#lastNames = names;
    this.#hasEnded = out.length === 0;
    return out;
  }

  async #parentIno(signal: AbortSignal | undefined): Promise<Ino> {
    if (this.#ino === this.#source.root) return this.#ino;
    this.#parent ??= (await this.#source.meta.getattr(this.#ino, signal)).parent as Ino;
    return this.#parent;
  }

  #nameAt(cookie: number): string {
    if (cookie < FIRST_NAME_COOKIE) return '';
    // The positions are shared with other handles. In a huge directory, other readers may have
    // displaced the cookies of the last read.
    const name =
      this.#lastNames.get(cookie) ?? this.#inheritedNames?.get(cookie) ?? this.#positions.nameAt(cookie);
    if (name === undefined) throw new FsError('EINVAL', 'no such position in the directory');
    return name;
  }

  #entry(cookie: number, { name, ino, type, attr }: DirEntry, withAttrs: boolean): DirectoryEntry {
    if (attr === undefined || !withAttrs) return { name, ino: ino as Ino, type, cookie };
    return { name, ino: ino as Ino, type, cookie, attr: this.#source.view(attr) };
  }

  async #pageAfter(
    after: string,
    wanted: number,
    withAttrs: boolean,
    signal: AbortSignal | undefined,
  ): Promise<Page> {
    const page = this.#page;
    const at = page && positionAfter(page, after);
    const continues = page !== undefined && at !== undefined;
    const usedUp = continues && at === page.entries.length;
    const isCurrent = continues && page.changeCount === this.#source.changeCount();
    if (isCurrent && (page.withAttrs || !withAttrs) && (!usedUp || page.end)) {
      page.at = at;
      return page;
    }
    // The kernel always begins with attributes. If it asks for them again, the program uses them.
    this.#usesAttrs ||= withAttrs && after !== '';
    // A full page is read unless the last one was discarded. While the directory changes often,
    // most of it would be discarded too.
    const limit =
      usedUp || isCurrent ? READDIR_ENTRIES_MAX : Math.min(READDIR_ENTRIES_MAX, Math.max(wanted, 64));
    const changeCount = this.#source.changeCount();
    const hasAttrs = withAttrs || this.#usesAttrs;
    const listed = await this.#list(usedUp ? page.listedTo : after, limit, hasAttrs, signal);
    this.#page = { after, withAttrs: hasAttrs, changeCount, at: 0, ...listed };
    return this.#page;
  }

  async #list(
    after: string,
    limit: number,
    withAttrs: boolean,
    signal: AbortSignal | undefined,
  ): Promise<Listed> {
    // If another handle began this listing, its start counts.
    if (!this.#hasBegun) this.#startVersion ??= this.#positions.startVersion;
    const from = { after: fromBinary(after), startVersion: this.#startVersion };
    try {
      const part = await listEntries(this.#source.meta, this.#ino, from, limit, withAttrs, signal);
      this.#startVersion = part.next.startVersion;
      // An older listing must not hand its start to a new one, which would then lack names.
      if (from.startVersion === undefined) this.#positions.startVersion = this.#startVersion;
      return { entries: part.entries, listedTo: toBinary(part.next.after), end: part.end };
    } catch (thrown) {
      // A removed directory that is still open is empty.
      if (asFsError(thrown).code === 'ESTALE') return { entries: [], listedTo: after, end: true };
      throw thrown;
    }
  }
}

/**
 * The position in the page after a name that it has returned. The kernel takes only the entries
 * that fit into its buffer, so this need not be the last one.
 */
function positionAfter({ entries, at, after }: Page, name: string): number | undefined {
  if (name === after) return 0;
  const bytes = fromBinary(name);
  for (let next = at; next > 0; next--) if (equalBytes(entries[next - 1]!.name, bytes)) return next;
  return undefined;
}
