import { forEachLimited, raceAbort } from '../base/async.ts';
import { FsError } from '../base/errno.ts';
import { ChangeSignal } from '../client/files/change-signal.ts';
import type { ChangesPage, FileChange } from '../client/files/changes.ts';
import { textOf } from '../client/files/file-info.ts';
import type { Files, WatchEvent } from '../client/files/files.ts';
import { rootedPath } from '../client/files/tree-path.ts';
import { ChangesUpTo } from '../gen/ringfs/v1/journal.ts';
import type { Clock } from '../ports/clock.ts';
import type { Listing } from '../ports/local-folder.ts';
import { type BookmarkStore, digestOf, listingsOf, type Walk } from './bookmark.ts';
import { isWithin, parentOf, type RemoteEntry, type SyncedTree } from './entries.ts';
import { reasonOfOne } from './failures.ts';
import { LISTINGS_MAX } from './limits.ts';
import { listRemote } from './remote-listing.ts';

/** After this time the tree is walked again, whatever the journal says. */
const KEPT_SECONDS = 3_600;
/** The same with a bookmark. It must outlast the pause between two nightly runs. */
const BOOKMARK_SECONDS = 7 * 86_400;
/** More changed paths are not remembered. The tree is walked instead. */
const STALE_PATHS_MAX = 100_000;
/**
 * A backlog of more pages would take longer than a walk. A page costs about as much as a listing of
 * `PAGE_ENTRIES`, and the leader reads the changes of the whole cluster for it.
 */
const BACKLOG_PAGES_MIN = 8;
const PAGE_ENTRIES = 2_048;

/** The cluster cannot tell the changes since the cursor. Throws if it does not answer. */
const ifRefused = (thrown: unknown): undefined => void reasonOfOne(thrown);

/**
 * The listings of the cluster's directory, kept from one scan to the next. The journal tells which
 * of them have changed. Without it, nothing is kept, and each scan walks the tree.
 *
 * Invariant: each change before the cursor has dropped its listings, or is noted as stale. Notes
 * take effect only between scans, because a listing on its way may be older than its note.
 */
export class RemoteTree {
  readonly #files: Pick<Files, 'changes' | 'watch'>;
  readonly #root: string;
  readonly #clock: Pick<Clock, 'wallTime'>;
  readonly #bookmarks: BookmarkStore | undefined;
  #listings = new Map<string, Listing<RemoteEntry>>();
  readonly #stale = { directories: new Set<string>(), trees: new Set<string>(), all: false };
  readonly #refreshes = new ChangeSignal();
  #cursor: string | undefined;
  /** The cluster has given a cursor when it was last asked for one. */
  #hasJournal = true;
  /** Since then, the listings follow the journal. */
  #walk: Walk | undefined;

  /**
   * `root` is the path of the directory in `files`. With `bookmarks`, the listings outlive the
   * process.
   */
  constructor(
    files: Pick<Files, 'changes' | 'watch'>,
    root: string,
    clock: Pick<Clock, 'wallTime'>,
    bookmarks?: BookmarkStore,
  ) {
    this.#files = files;
    this.#root = root;
    this.#clock = clock;
    this.#bookmarks = bookmarks;
  }

  /** To be called before each scan of `tree`. Then no listing is older than this call. */
  async refresh(tree: Files, synced: SyncedTree): Promise<void> {
    const now = { ino: (await tree.stat('/')).ino, reader: tree.reader, sec: this.#clock.wallTime().sec };
    if (this.#walk === undefined) await this.#resume(now, synced);
    if (!this.#continues(this.#walk, now) || !(await this.#catchUp(synced.size))) {
      this.#cursor = undefined;
      this.#stale.all = true;
      this.#cursor = (await this.#page('', ChangesUpTo.UNSPECIFIED))?.cursor;
      this.#hasJournal = this.#cursor !== undefined;
      this.#walk = now;
    }
    this.#dropStale();
    this.#refreshes.tell();
  }

  #continues(walk: Walk | undefined, now: Walk): boolean {
    const seconds = this.#bookmarks === undefined ? KEPT_SECONDS : BOOKMARK_SECONDS;
    return walk?.ino === now.ino && walk.reader === now.reader && Math.abs(now.sec - walk.sec) < seconds;
  }

  async #resume(now: Walk, synced: SyncedTree): Promise<void> {
    const bookmark = this.#bookmarks?.read();
    if (bookmark === undefined || !this.#continues(bookmark, now)) return;
    // Like a listing, this request makes mounts send the changes that they have acknowledged.
    if ((await this.#page('', ChangesUpTo.NOW)) === undefined) return;
    const { ino, reader, sec, cursor } = bookmark;
    this.#walk = { ino, reader, sec };
    this.#cursor = cursor;
    this.#listings = listingsOf(bookmark, synced);
  }

  async list(tree: Files, directory: string): Promise<Listing<RemoteEntry>> {
    const kept = this.#listings.get(directory);
    if (kept !== undefined) return kept;
    let isJournaled = true;
    const listing = await listRemote(tree, directory, () => {
      isJournaled = false;
    });
    if (isJournaled && this.#cursor !== undefined) this.#listings.set(directory, listing);
    return listing;
  }

  /** The cluster has another history now. */
  forget(): void {
    this.#bookmarks?.write(undefined);
    this.#cursor = undefined;
  }

  /**
   * Writes the bookmark, after a run that has changed so many entries of the cluster. If these are
   * most of them, a new walk costs less now than their events and listings in the next run.
   */
  async save(tree: Files, synced: SyncedTree, changedEntries: number): Promise<void> {
    if (this.#bookmarks === undefined || this.#cursor === undefined) return;
    if (changedEntries > synced.size / 2) await this.#walkAgain(tree, synced).catch(ifRefused);
    this.#dropStale();
    if (this.#walk === undefined || this.#cursor === undefined) return;
    const listings = [...this.#listings].map(([path, listing]) => [path, digestOf(listing)] as const);
    this.#bookmarks.write({ ...this.#walk, cursor: this.#cursor, listings });
  }

  async #walkAgain(tree: Files, synced: SyncedTree): Promise<void> {
    this.#cursor = undefined;
    await this.refresh(tree, synced);
    const directories = [''];
    for (const [path, { type }] of synced) if (type === 'directory') directories.push(path);
    await forEachLimited(directories, LISTINGS_MAX, (path) => this.list(tree, path).catch(ifRefused));
  }

  /** The next scan lists the directory of this path again. */
  doubt(path: string): void {
    this.#note(this.#stale.directories, parentOf(path));
  }

  /** Tells when a scan is due. Throws FsError if no server answers. */
  async *watch(signal: AbortSignal): AsyncGenerator<WatchEvent, void> {
    for (;;) {
      const hasChanged = await this.hasChanged(signal);
      if (hasChanged === true) yield { complete: true };
      if (hasChanged !== undefined) continue;
      if (this.#hasJournal) {
        const refreshed = this.#refreshes.next;
        yield { complete: true };
        await raceAbort(refreshed, signal, () => new FsError('EINTR', 'the watch was ended'));
        continue;
      }
      for await (const event of this.#files.watch(this.#root, { signal })) {
        yield event;
        if (this.#hasJournal) break;
      }
    }
  }

  /** Waits some seconds for a change. Undefined: there is no cursor before the next `refresh`. */
  async hasChanged(signal: AbortSignal): Promise<boolean | undefined> {
    const page = await this.#nextPage(ChangesUpTo.NEXT, signal);
    return page && page.changes.length > 0;
  }

  /** Whether the journal has told all changes up to now. */
  async #catchUp(entries: number): Promise<boolean> {
    for (let pages = 0; pages < BACKLOG_PAGES_MIN + entries / PAGE_ENTRIES; pages++) {
      const page = await this.#nextPage(ChangesUpTo.NOW);
      if (page === undefined || page.end) return page !== undefined;
    }
    return false;
  }

  async #nextPage(upTo: ChangesUpTo, signal?: AbortSignal): Promise<ChangesPage | undefined> {
    const since = this.#cursor;
    const page = since === undefined ? undefined : await this.#page(since, upTo, signal);
    for (const change of page?.changes ?? []) this.#changed(change);
    // Another call may have moved it meanwhile.
    if (this.#cursor === since) this.#cursor = page?.cursor;
    return page;
  }

  #page(since: string, upTo: ChangesUpTo, signal?: AbortSignal): Promise<ChangesPage | undefined> {
    return this.#files.changes.page(this.#root, { since, upTo, signal }).catch(ifRefused);
  }

  #changed({ type, fileType, path, from }: FileChange): void {
    const { trees } = this.#stale;
    // The journal hides the changes in a directory from a user while she may not list it.
    const mayOpen = fileType === 'directory' && this.#walk?.reader !== '';
    for (const whole of from === undefined ? [path] : [path, from]) {
      const below = textOf(whole.subarray(rootedPath(this.#root).length + 1));
      this.doubt(below);
      if (type === 'modify' || (type === 'attributes' && !mayOpen)) continue;
      if (below === '') this.#stale.all = true;
      else this.#note(trees, below);
    }
  }

  #note(paths: Set<string>, path: string): void {
    if (paths.size < STALE_PATHS_MAX) paths.add(path);
    else this.#stale.all = true;
  }

  #dropStale(): void {
    const { directories, trees, all } = this.#stale;
    for (const path of this.#listings.keys()) {
      if (all || directories.has(path) || isWithin(path, trees)) this.#listings.delete(path);
    }
    directories.clear();
    trees.clear();
    this.#stale.all = false;
  }
}
