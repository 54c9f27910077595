import { settlesWithin } from '../../base/async.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { S_IFDIR, S_IFREG } from '../../base/posix.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Deadline } from '../deadline.ts';
import { ListingChoice } from './cache/listing-choice.ts';
import type { DirectoryPage, MetaCache } from './cache/meta-cache.ts';
import { attrFlight, type Flights } from './flights.ts';
import type { FollowedFiles } from './read-ahead/followed-files.ts';
import { HeldEntries } from './read-ahead/held-entries.ts';
import { HugeDirectories } from './read-ahead/huge-directories.ts';
import type { PageRequest } from './read-ahead/next-pages.ts';
import type { ReadAhead } from './read-ahead/read-ahead.ts';

/** A listing that no program has asked for. It recalls no delegated files. */
export const WHOLE_PAGE = { limit: READDIR_ENTRIES_MAX, withAttrs: true, sparesFiles: true } as const;

/** So many missing attributes of a small listing are read one by one. */
const FEW_ATTRS_MAX = 3;

/** If a page still lacks more attributes, it is read anew. */
const BUSY_ENTRIES_MAX = 16;

/** Lookups wait this long for the request of another entry. Its holder may be silent. */
const OTHER_ENTRY_WAIT_MS = 250;

export interface EntryLoaderComponents {
  readonly timers: Pick<Timers, 'after'>;
  readonly cache: MetaCache;
  readonly flights: Flights;
  readonly ahead: Pick<ReadAhead, 'listing' | 'nextAttrs' | 'walking'>;
  readonly followed: Pick<FollowedFiles, 'found'>;
  /** Whether a lookup or a page would first wait for changes of this client. */
  readonly hasPendingEntries: (directory: Ino) => boolean;
  readonly deadline: (signal: AbortSignal | undefined) => Deadline;
  /** These reads fill the cache. */
  readonly getattr: (ino: Ino, signal: AbortSignal | undefined) => Promise<Attr>;
  readonly askAttrs: (ino: Ino, next: number[], deadline: Deadline) => Promise<Attr>;
  readonly page: (request: PageRequest, signal: AbortSignal | undefined) => Promise<DirectoryPage>;
  /** These do not wait for pending edits of the directory. So their results are only hints. */
  readonly fillEntry: (parent: Ino, name: Uint8Array, deadline: Deadline) => Promise<unknown>;
  readonly fillPage: (request: PageRequest, deadline: Deadline) => Promise<DirectoryPage>;
}

/** Chooses the cheapest request for a lookup that the cache cannot answer. */
export class EntryLoader {
  readonly #c: EntryLoaderComponents;
  readonly #listing = new ListingChoice();
  readonly #huge = new HugeDirectories();
  readonly #held: HeldEntries;

  constructor(components: EntryLoaderComponents) {
    this.#c = components;
    this.#held = new HeldEntries(components.cache);
  }

  /** Brings an entry into the cache. Undefined if a lookup at the leader is the cheapest way. */
  load(parent: Ino, name: Uint8Array, signal: AbortSignal | undefined): Promise<unknown> | undefined {
    const { cache, flights, followed, getattr, hasPendingEntries } = this.#c;
    // The answer to a lookup brings a recalled listing up to date.
    if (cache.entriesSince(parent) !== undefined) return undefined;
    const directory = cache.attr(parent);
    const entry = cache.entry(parent, name);
    if (entry && flights.underway(attrFlight(entry.ino)) !== undefined) {
      return getattr(entry.ino as Ino, signal).catch(ignoreStale);
    }
    if (entry?.type === S_IFREG) followed.found(parent, entry.ino);
    if (entry && cache.entriesSince(entry.ino) !== undefined) {
      return this.#loadAttrs(parent, name, entry.ino as Ino, signal).then(() => this.#loadSiblings(parent));
    }
    // A listing would leave out a subdirectory or a file in which another client is busy.
    if (entry && cache.lacksFewAttrs(parent, entry.type === S_IFDIR ? FEW_ATTRS_MAX : 1)) {
      return this.#loadAttrs(parent, name, entry.ino as Ino, signal);
    }
    const isHuge = directory !== undefined && cache.isHuge(directory);
    if (isHuge && entry === undefined) return this.#loadInHuge(directory, name, signal);
    const isSlow = entry === undefined && hasPendingEntries(parent);
    const size = directory?.size ?? 0;
    // A listing would displace its own attributes, or its own entries.
    const isInVain = isHuge || (entry !== undefined && size > cache.limits.attrsMax);
    if (!isInVain && this.#listing.shouldList(directory, isSlow)) {
      // A program that adds names to a large directory only needs to know that they are new.
      return this.#list(parent, !isSlow || size <= READDIR_ENTRIES_MAX, signal).then(
        () => this.#loadLeftOut(parent, name, signal),
        (error: unknown) => {
          // A squashed key may be allowed to search a directory, and not to list it.
          unless('EACCES')(error);
          this.#listing.wasInVain(parent);
        },
      );
    }
    return entry
      ? this.#loadAttrs(parent, name, entry.ino as Ino, signal)
      : this.#loadEntry(parent, name, signal);
  }

  /**
   * Asks only for the attributes that a cached page lacks. The request names a cached entry, so the
   * leader leaves out those in which other clients are busy. Undefined: the page must be read anew.
   */
  completePage(
    { ino, after, limit }: PageRequest,
    deadline: Deadline,
  ): Promise<DirectoryPage | undefined> | undefined {
    const { cache, askAttrs } = this.#c;
    const { entries = [] } = cache.partialPage(ino, after, limit) ?? {};
    const named = entries.find(({ attr }) => attr !== undefined);
    if (named === undefined) return undefined;
    const lacking = entries.filter(({ attr }) => attr === undefined).map((entry) => entry.ino);
    return askAttrs(named.ino as Ino, lacking, deadline)
      .catch(ignoreStale)
      .then(() => cache.partialPage(ino, after, limit, BUSY_ENTRIES_MAX));
  }

  /** A lookup at the leader has found nothing. */
  notFound(parent: Ino): void {
    this.#huge.notFound(parent);
  }

  /** Saves a lookup the wait for pending changes. The cluster may not know the directory yet. */
  #loadEntry(parent: Ino, name: Uint8Array, signal: AbortSignal | undefined): Promise<unknown> | undefined {
    const { hasPendingEntries, fillEntry, deadline } = this.#c;
    return hasPendingEntries(parent)
      ? fillEntry(parent, name, deadline(signal)).catch(ignoreStale)
      : undefined;
  }

  async #loadInHuge(directory: Attr, name: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    const { cache, flights, ahead, fillPage } = this.#c;
    const ino = directory.ino as Ino;
    const [key, deadline] = [`d${ino}`, this.#c.deadline(signal)];
    const isUnknown = (): boolean => cache.entry(ino, name) === undefined;
    const underway = flights.underway(key);
    if (underway !== undefined) await deadline.race(underway);
    const request = isUnknown() ? this.#huge.missed(directory, name, cache.listedUpTo(ino)) : undefined;
    if (request !== undefined) {
      const load = async (): Promise<void> => {
        const { entries } = await fillPage(request, deadline);
        if (request.withAttrs && this.#huge.walked(ino, name, entries)) ahead.walking(ino, entries);
      };
      await flights.share(key, () => undefined, load, deadline).catch(ignoreStale);
    }
    if (isUnknown()) await this.#loadEntry(ino, name, signal);
  }

  /** A listing leaves out the attributes of an entry in which another client is busy. */
  #loadLeftOut(parent: Ino, name: Uint8Array, signal: AbortSignal | undefined): Promise<void> | undefined {
    const entry = this.#c.cache.entry(parent, name);
    if (!entry || this.#c.cache.has(entry.ino)) return undefined;
    if (entry.type === S_IFREG) this.#listing.wasInVain(parent);
    return this.#loadAttrs(parent, name, entry.ino as Ino, signal);
  }

  /** Brings the attributes of an entry into the cache, with those that probably come next. */
  async #loadAttrs(parent: Ino, name: Uint8Array, ino: Ino, signal: AbortSignal | undefined): Promise<void> {
    const { cache, flights, ahead, getattr, askAttrs, timers } = this.#c;
    const [key, deadline] = [`n${parent}`, this.#c.deadline(signal)];
    const underway = flights.underway(key);
    if (underway !== undefined) await deadline.race(underway);
    const next = cache.has(ino) ? [] : ahead.nextAttrs(parent, ino);
    let asked: Promise<Attr> | undefined;
    const ask = (): Promise<unknown> => {
      asked = askAttrs(ino, next, deadline);
      return settlesWithin(asked, OTHER_ENTRY_WAIT_MS, timers);
    };
    if (next.length === 0) asked = getattr(ino, signal);
    else await flights.share<unknown>(key, () => cache.attr(ino), ask, deadline);
    await asked?.catch(ignoreStale);
    void Promise.allSettled(
      this.#held.after(parent, name, next).map((held) => getattr(held as Ino, undefined)),
    );
  }

  /**
   * A listing leaves out the subdirectories that their holder has not lent. The read of one lends
   * the others too. A walk cannot be foreseen without their attributes.
   */
  #loadSiblings(parent: Ino): void {
    const { cache } = this.#c;
    const directory = cache.attr(parent);
    if (directory === undefined || directory.size > READDIR_ENTRIES_MAX) return;
    if (cache.lacksSubdirectories(parent, FEW_ATTRS_MAX + 1) && this.#listing.shouldList(directory)) {
      void Promise.allSettled([this.#list(parent, true, undefined)]);
    }
  }

  /** Brings the entries of a directory into the cache. */
  async #list(ino: Ino, withAttrs: boolean, signal: AbortSignal | undefined): Promise<void> {
    const listed = async (deadline: Deadline): Promise<void> => {
      const loading = this.#c.ahead.listing(ino, 'lookup');
      if (loading !== undefined) await deadline.race(loading);
      let after: Uint8Array = EMPTY_BYTES;
      for (let [end, repeats] = [false, 0]; !end; ) {
        const page = await this.#c.page({ ...WHOLE_PAGE, ino, after, withAttrs }, signal);
        const pages = Math.ceil(page.attr.size / READDIR_ENTRIES_MAX);
        // A page that meets a recall is not cached. It would leave a gap in the listing.
        if (this.#c.cache.page(ino, after, 1, false) === undefined && ++repeats < pages) continue;
        after = page.entries.at(-1)?.name ?? after;
        end = page.end || this.#c.cache.isHuge(page.attr);
      }
    };
    await this.#c.flights.share(`d${ino}`, () => undefined, listed, this.#c.deadline(signal));
  }
}

/** These requests only fill the cache. The lookup at the leader gives the real answer. */
const ignoreStale = unless('ESTALE', 'EACCES');
