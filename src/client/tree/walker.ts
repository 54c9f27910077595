type Pages<Entry> = AsyncIterator<readonly Entry[], void>;

/** A listing whose next page is on its way. */
interface Listing<Entry> {
  readonly pages: Pages<Entry>;
  readonly next: Promise<IteratorResult<readonly Entry[], void>>;
}

function readOn<Entry>(pages: Pages<Entry>): Listing<Entry> {
  const next = pages.next();
  // The reader gets the error when it waits for the page. It may fail before it gets there.
  next.catch(() => undefined);
  return { pages, next };
}

export interface WalkerOptions<Directory, Entry> {
  readonly list: (directory: Directory) => Pages<Entry>;
  /** Whether the caller will ask for the entries of this entry. */
  readonly enters: (entry: Entry) => boolean;
  /** Directories whose first page is read ahead: of one parent, and in all. */
  readonly siblingsAheadMax: number;
  readonly directoriesAheadMax?: number;
}

/** Lists a tree for a caller that walks it depth first, and reads ahead of that caller. */
export class TreeWalker<Directory, Entry extends Directory = Directory> {
  readonly #options: WalkerOptions<Directory, Entry>;
  readonly #ahead = new Map<Directory, Listing<Entry>>();

  constructor(options: WalkerOptions<Directory, Entry>) {
    this.#options = options;
  }

  /** A listing that was read ahead serves only the very object that the walker has yielded. */
  async *entries(directory: Directory): AsyncGenerator<Entry, void> {
    const { list, enters, siblingsAheadMax } = this.#options;
    let listing = this.#ahead.get(directory) ?? readOn(list(directory));
    this.#ahead.delete(directory);
    for (let page = await listing.next; page.done !== true; page = await listing.next) {
      listing = readOn(listing.pages);
      const directories = page.value.filter(enters);
      let entered = 0;
      this.#readAhead(directories.slice(0, siblingsAheadMax));
      for (const entry of page.value) {
        yield entry;
        if (entry !== directories[entered]) continue;
        this.#ahead.delete(entry);
        this.#readAhead(directories.slice(++entered, entered + siblingsAheadMax));
      }
    }
  }

  #readAhead(directories: readonly Entry[]): void {
    for (const directory of directories) {
      if (this.#ahead.size === this.#options.directoriesAheadMax) return;
      if (!this.#ahead.has(directory)) this.#ahead.set(directory, readOn(this.#options.list(directory)));
    }
  }
}
