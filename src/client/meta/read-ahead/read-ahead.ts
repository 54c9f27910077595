import type { Ino } from '../../../base/ids.ts';
import { NEXT_FILES_MAX, READ_AHEAD_ENTRIES_MAX, READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import { moveBy } from '../../../core/namespace/operations.ts';
import type { Attr, Op } from '../../../gen/ringfs/v1/namespace.ts';
import { layoutGroups } from '../cache/layout-groups.ts';
import type { MetaCache } from '../cache/meta-cache.ts';
import type { Place } from '../replay/steps.ts';
import { ChangedTrees, type Delegations } from './changed-trees.ts';
import { DirectoryOrders } from './directory-orders.ts';
import { EntryWalks } from './entry-walks.ts';
import { FileChoice } from './file-choice.ts';
import { Traversal } from './traversal.ts';
import { TreeOrder } from './tree-order.ts';

/** So many entries cost about as much as one request. Each miss of a walk may fetch them. */
const ENTRIES_PER_MISS = 64;
/** An entry that a walk has listed pays for so many others. */
const ENTRIES_PER_USE = 2;
/**
 * Listings lead the program by this many directories. `rm -r` passes dozens of small ones while the
 * leader applies one of its batches.
 */
const DIRECTORIES_AHEAD_MAX = 64;
/** A request for which a program waits may be queued behind so many listings. */
const LISTINGS_IN_FLIGHT_MAX = 16;
/** Listings that are sent together are answered together, and the program waits for the first. */
const LISTINGS_TOGETHER_MAX = 4;

/** A walk ends if no directory is listed for this long. */
const WALK_PAUSE_MS = 10_000;
/** Misses that are further apart come from different programs. */
const MISS_PAUSE_MS = 100;
/** After quick listings have left their path, lookups count as a walk for this long. */
const BRANCHING_MS = 1_000;
/** Moved files that are remembered: one for each worker of a queue. */
const MOVED_FILES_MAX = 64;

export interface ReadAheadComponents {
  readonly cache: MetaCache;
  readonly nowMs: () => number;
  /** Undefined if this client waits for the cluster with each change. */
  readonly delegations: Delegations | undefined;
  /** Whether a program waits for a commit. Each of its steps would queue behind listings. */
  readonly isCommitting: () => boolean;
  /** Whether the turn in a directory is about to end. Its listing would be recalled unused. */
  readonly isEnding: (directory: number) => boolean;
  /** Bring the first page of a directory, and the extended attributes of a file, into the cache. */
  readonly loadPage: (directory: Ino) => Promise<unknown>;
  readonly loadXattrs: (ino: Ino) => Promise<unknown>;
}

/**
 * Fills the cache with what a program will probably read next. The caller looks into the cache, and
 * asks by itself for what is missing. So a wrong guess, or a request that fails, costs only time.
 */
export class ReadAhead {
  readonly #c: ReadAheadComponents;
  readonly #entries: DirectoryOrders;
  readonly #order: TreeOrder;
  readonly #directories: TreeOrder;
  readonly #listings: Traversal;
  readonly #entryWalks: EntryWalks;
  /** Of the directories whose files were not in the cache. */
  readonly #fileMisses: Traversal;
  readonly #changed: ChangedTrees | undefined;
  readonly layouts: FileChoice;
  readonly xattrs: FileChoice;
  /** The listings under way. They never reject. */
  readonly #flights = new Map<number, Promise<unknown>>();
  /** The former places of files that this client has moved to another directory. */
  readonly #moved = new LruMap<number, Place>(MOVED_FILES_MAX);
  /** Entries that may still be fetched ahead. */
  #earned = 0;
  /** Directories that walks may still visit without a miss, before the tree counts as cached. */
  #coldVisits = 0;
  #branchedMs = Number.NEGATIVE_INFINITY;

  constructor(components: ReadAheadComponents) {
    const { cache, nowMs, delegations } = components;
    this.#c = components;
    this.#entries = new DirectoryOrders(cache, 'inodes');
    this.#entryWalks = new EntryWalks(this.#entries);
    this.#order = new TreeOrder(cache, this.#entries);
    this.#directories = new TreeOrder(cache, new DirectoryOrders(cache, 'directories'));
    this.#listings = new Traversal(components, WALK_PAUSE_MS, { isTopDown: true });
    this.#fileMisses = new Traversal(components, MISS_PAUSE_MS);
    this.#changed =
      delegations &&
      new ChangedTrees({
        cache,
        nowMs,
        delegations,
        directories: this.#directories,
        listAfter: (from, top, isMiss) => {
          this.#earn(from, isMiss);
          if (isMiss || this.#coldVisits-- > 0) this.#lead(from, top);
        },
      });
    this.layouts = new FileChoice((attr) => isRegular(attr) && attr.size > 0 && !cache.chunksOf(attr, 0, 1));
    this.xattrs = new FileChoice(({ ino }) => cache.xattrs(ino) === undefined);
  }

  /**
   * A listing of the directory begins. If that is part of a walk, the following directories are
   * fetched meanwhile. Returns the request that brings this one, if there is one. It never rejects.
   */
  listing(ino: number, cause: 'listing' | 'lookup'): Promise<unknown> | undefined {
    const directory = this.#c.cache.attr(ino);
    if (directory === undefined || !isDirectory(directory)) return undefined;
    const top = this.#listed(directory, cause) ? this.#listings.topOf(ino) : undefined;
    if (top !== undefined) {
      const share = this.#changed?.shareOf(ino, top) ?? top;
      const isMiss = !this.#c.cache.isListed(ino) && !this.#flights.has(ino);
      this.#earn(directory, isMiss);
      if (isMiss || this.#coldVisits > 0) this.#directories.reach(directory, top);
      // The leader would answer the listing for which the program waits together with the others.
      if (isMiss) this.#load(directory, directory, share, true);
      else if (this.#coldVisits-- > 0) this.#lead(directory, share);
    }
    return this.#flights.get(ino);
  }

  /** Returns whether the listing may be a step of a walk. A poll or a single path is none. */
  #listed({ ino, parent }: Attr, cause: 'listing' | 'lookup'): boolean {
    const isNew = !this.#listings.isRecent(ino);
    const { previous } = this.#listings.use(ino);
    const isQuick = previous !== undefined && previous.directory !== ino && previous.agoMs < MISS_PAUSE_MS;
    const nowMs = this.#c.nowMs();
    if (isNew && isQuick && previous.directory !== parent) this.#branchedMs = nowMs;
    return (isNew || isQuick) && (cause === 'listing' || nowMs - this.#branchedMs < BRANCHING_MS);
  }

  #earn({ size }: Attr, isMiss: boolean): void {
    const earned = ENTRIES_PER_USE * (1 + size) + (isMiss ? ENTRIES_PER_MISS : 0);
    this.#earned = Math.min(this.#earned + earned, 2 * READDIR_ENTRIES_MAX);
  }

  /** Fetches the directories that follow `from`, as far as they are paid for. */
  #lead(from: Attr, top: number): void {
    let [passed, sent] = [0, 0];
    for (const attr of this.#directories.after(from, top)) {
      if (++passed > DIRECTORIES_AHEAD_MAX || this.#flights.size >= LISTINGS_IN_FLIGHT_MAX) return;
      if (
        this.#c.cache.isListed(attr.ino) ||
        this.#flights.has(attr.ino) ||
        this.#c.isEnding(attr.ino) ||
        attr.size > READDIR_ENTRIES_MAX
      ) {
        continue;
      }
      if (attr.size >= this.#earned) return;
      this.#earned -= 1 + attr.size;
      const isLast = ++sent === LISTINGS_TOGETHER_MAX;
      this.#load(attr, from, top, sent > LISTINGS_TOGETHER_MAX / 2);
      if (isLast) return;
    }
  }

  /** `leadsOn`: more directories are known, and are fetched after this one. */
  #load({ ino, nlink }: Attr, from: Attr, top: number, leadsOn: boolean): void {
    this.#coldVisits = 2 * DIRECTORIES_AHEAD_MAX;
    const loaded = Promise.allSettled([this.#c.loadPage(ino as Ino)]).then(() => {
      this.#flights.delete(ino);
      if (this.#c.isCommitting()) return;
      // With more than two links, the listing has told of subdirectories.
      if ((nlink > 2 || leadsOn) && this.#c.cache.isListed(ino)) this.#lead(from, top);
    });
    this.#flights.set(ino, loaded);
  }

  /** The attributes of an entry were not in the cache. Returns the inodes to ask for with it. */
  nextAttrs(directory: number, ino: number): number[] {
    return this.#entryWalks.missed(directory, ino).filter((next) => !this.#c.cache.has(next));
  }

  /** A program goes through these entries of a huge directory next. */
  walking(directory: number, entries: readonly { readonly ino: number }[]): void {
    const inos = entries.map(({ ino }) => ino);
    this.#entries.set(directory, inos);
  }

  /** The layout of a file was not in the cache. Returns the files to ask for with it. */
  nextLayouts(ino: number): number[] {
    const files = this.#following(this.layouts, ino);
    return layoutGroups(files.map(({ ino, size }) => ({ ino, bytes: size })))[0] ?? [];
  }

  /** See `MetaService.filesAfter`. */
  filesAfter(file: Attr, count: number): Attr[] {
    const isLarge = (this.#c.cache.newestAttr(file.parent)?.size ?? 0) > READ_AHEAD_ENTRIES_MAX;
    const top = this.#listings.topOf(file.parent) ?? (isLarge ? file.parent : undefined);
    const files: Attr[] = [];
    for (const attr of top === undefined ? [] : this.#order.follow(file, top)) {
      if (isRegular(attr) && attr.size > 0 && files.push(attr) === count) break;
    }
    return files;
  }

  /** The extended attributes of a file were not in the cache. Fetches those of the next files. */
  nextXattrs(ino: number): void {
    void Promise.allSettled(
      this.#following(this.xattrs, ino).map((next) => this.#c.loadXattrs(next.ino as Ino)),
    );
  }

  /**
   * This client is about to commit `op`. The worker of a queue moves a job away and then reads it.
   * The next jobs are beside its former place.
   */
  committing(op: Op): void {
    this.#changed?.changing(op);
    const move = moveBy(op);
    if (move === undefined || move.from.parent === move.to.parent) return;
    const { parent, name } = move.from;
    const entry = this.#c.cache.entry(parent, name);
    if (entry) this.#moved.set(entry.ino, { parent, name: new Uint8Array(name) });
  }

  #following(choice: FileChoice, ino: number): Attr[] {
    const { cache } = this.#c;
    const former = this.#moved.peek(ino);
    if (former !== undefined) {
      const next = cache.page(former.parent, former.name, NEXT_FILES_MAX, false)?.entries ?? [];
      return choice.choose(
        former.parent,
        next.flatMap((entry) => cache.attr(entry.ino) ?? []),
      );
    }
    const attr = cache.attr(ino);
    const parent = attr && (attr.parent || coveringDirectory(attr));
    if (!parent) return [];
    const runTop = this.#fileMisses.use(parent).top;
    const top = this.#listings.topOf(parent) ?? runTop;
    return choice.choose(top ?? parent, this.#order.follow({ ...attr, parent }, top));
  }
}
