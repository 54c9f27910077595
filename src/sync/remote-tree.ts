import { raceAbort } from '../base/async.ts';
import { FsError, unless } from '../base/errno.ts';
import { ChangeSignal } from '../client/files/change-signal.ts';
import type { ChangesPage, FileChange } from '../client/files/changes.ts';
import { textOf } from '../client/files/file-info.ts';
import type { Files, WatchEvent } from '../client/files/files.ts';
import { rootedPath } from '../client/files/tree-path.ts';
import { ChangesUpTo } from '../gen/ringfs/v1/journal.ts';
import type { Clock } from '../ports/clock.ts';
import type { Listing } from '../ports/local-folder.ts';
import { isWithin, parentOf, type RemoteEntry } from './entries.ts';
import { listRemote } from './remote-listing.ts';

/** After this time the tree is walked again, whatever the journal says. */
const KEPT_SECONDS = 3_600;
/** More changed paths are not remembered. The tree is walked instead. */
const STALE_PATHS_MAX = 100_000;
/** A longer backlog, as after a night without a connection, would take longer than a walk. */
const BACKLOG_PAGES_MAX = 64;

/** The journal cannot tell the changes since the cursor. */
const ifRefused = unless('ESTALE', 'EINVAL', 'EOVERFLOW', 'EOPNOTSUPP');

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
  readonly #listings = new Map<string, Listing<RemoteEntry>>();
  readonly #stale = { directories: new Set<string>(), trees: new Set<string>(), all: false };
  readonly #refreshes = new ChangeSignal();
  #cursor: string | undefined;
  /** The cluster has given a cursor when it was last asked for one. */
  #hasJournal = true;
  /** The inode of the directory, and the time, when the listings were last dropped. */
  #walked = { ino: 0, sec: 0 };

  /** `root` is the path of the directory in `files`. */
  constructor(files: Pick<Files, 'changes' | 'watch'>, root: string, clock: Pick<Clock, 'wallTime'>) {
    this.#files = files;
    this.#root = root;
    this.#clock = clock;
  }

  /** To be called before each scan of `tree`. Then no listing is older than this call. */
  async refresh(tree: Files): Promise<void> {
    const { ino } = await tree.stat('/');
    const { sec } = this.#clock.wallTime();
    const isRecent = ino === this.#walked.ino && Math.abs(sec - this.#walked.sec) < KEPT_SECONDS;
    if (!isRecent || !(await this.#catchUp())) {
      this.#cursor = undefined;
      this.#stale.all = true;
      this.#cursor = (await this.#page('', ChangesUpTo.UNSPECIFIED))?.cursor;
      this.#hasJournal = this.#cursor !== undefined;
      this.#walked = { ino, sec };
    }
    this.#dropStale();
    this.#refreshes.tell();
  }

  async list(tree: Files, directory: string): Promise<Listing<RemoteEntry>> {
    const listing = this.#listings.get(directory) ?? (await listRemote(tree, directory));
    if (this.#cursor !== undefined) this.#listings.set(directory, listing);
    return listing;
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
  async #catchUp(): Promise<boolean> {
    for (let pages = 0; pages < BACKLOG_PAGES_MAX; pages++) {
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

  #changed({ type, path, from }: FileChange): void {
    const { directories, trees } = this.#stale;
    for (const whole of from === undefined ? [path] : [path, from]) {
      const below = textOf(whole.subarray(rootedPath(this.#root).length + 1));
      this.doubt(below);
      if (type === 'attributes') continue;
      // The entry of a directory has the time and the version of its last change.
      this.#note(directories, parentOf(parentOf(below)));
      if (type === 'modify') continue;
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
