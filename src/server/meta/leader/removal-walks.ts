import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { ChangedInode } from '../../../core/namespace/types.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import { DELEGATION_MEMORY_MAX } from '../limits.ts';

/** Directories of the first grant to a removal. Each further grant has twice as many. */
const DIRECTORIES_MIN = 32;
const DIRECTORIES_MAX = 256;
/** A removal is over if the session has removed nothing for this long. */
const REMOVAL_PAUSE_MS = 2_000;
/** Directories above a changed one that are looked at, and emptied ones that are remembered. */
const DEPTH_MAX = 64;
/** After so many removals in a row in one directory, a session probably empties it. */
const REMOVALS_IN_A_ROW_MIN = 4;

export interface RemovalWalksComponents {
  readonly timers: Timers;
  readonly readDirectory: (ino: number) => Promise<Attr | undefined>;
  readonly listSubdirectories: (directory: number) => Promise<readonly number[]>;
  readonly isHeldByOthers: (session: number, directory: number) => boolean;
  /** False if its holder has lent the directory, and has not changed it since. */
  readonly isBusy: (session: number, directory: number) => boolean;
  readonly recall: (directories: readonly number[]) => Promise<void>;
  readonly isWorthGranting: (directory: number) => boolean;
}

interface Removal {
  /** Directories of which the session has removed a subdirectory. */
  readonly emptied: LruMap<number, true>;
  lastMs: number;
  window: number;
  /** The highest directory that is known to be removed. */
  top: number | undefined;
  /** Directories that were chosen for the session, less those that it has removed since. */
  lead: number;
  isSearching: boolean;
}

/** Removals of one session in a directory, with no other commit in between. */
interface Run {
  readonly session: number;
  readonly removals: number;
}

/**
 * Recognises `rm -r`: a session has removed a subdirectory, and then removes something in another
 * one. All below their parent will probably go too. Leases of other sessions do not speak against
 * that, because the writer of a tree keeps its leases. Nor do delegations that it has lent.
 */
export class RemovalWalks {
  readonly #c: RemovalWalksComponents;
  readonly #removals = new LruMap<number, Removal>(DELEGATION_MEMORY_MAX);
  readonly #runs = new LruMap<number, Run>(DELEGATION_MEMORY_MAX);

  constructor(components: RemovalWalksComponents) {
    this.#c = components;
  }

  /** A commit has changed the entries of `directory`. Resolves with the directories to delegate. */
  async committed(session: number, directory: Attr, inodes: readonly ChangedInode[]): Promise<number[]> {
    // An unlink or rmdir changes two inodes. A rename that replaces one changes more.
    const removed = inodes.length === 2 ? inodes.find((inode) => inode.removed) : undefined;
    if (removed === undefined) {
      this.#runs.delete(directory.ino);
      return [];
    }
    const run = this.#runs.peek(directory.ino);
    const removals = run?.session === session ? run.removals + 1 : 1;
    this.#runs.set(directory.ino, { session, removals });
    const removal = this.#continued(session) ?? this.#begin(session);
    if (isDirectory(removed.attr)) removal.emptied.set(directory.ino, true);
    const top = removal.emptied.size > 0 ? await this.#topAbove(directory, removal) : undefined;
    removal.top = top ?? removal.top;
    const found = top === undefined ? [] : await this.#search(session, removal);
    return removals < REMOVALS_IN_A_ROW_MIN || found.includes(directory.ino)
      ? found
      : [...found, directory.ino];
  }

  /**
   * A batch of the session has removed so many directories. Resolves with those to delegate, so
   * that the session does not reach the end of its delegations.
   */
  async removedAhead(session: number, directories: number): Promise<number[]> {
    const removal = this.#continued(session);
    if (removal === undefined) return [];
    removal.lead = Math.max(0, removal.lead - directories);
    return 2 * removal.lead < removal.window ? await this.#search(session, removal) : [];
  }

  #continued(session: number): Removal | undefined {
    const nowMs = this.#c.timers.nowMs();
    const removal = this.#removals.get(session);
    if (removal === undefined || nowMs - removal.lastMs > REMOVAL_PAUSE_MS) return undefined;
    removal.lastMs = nowMs;
    return removal;
  }

  #begin(session: number): Removal {
    const removal = {
      emptied: new LruMap<number, true>(DEPTH_MAX),
      lastMs: this.#c.timers.nowMs(),
      window: DIRECTORIES_MIN,
      top: undefined,
      lead: 0,
      isSearching: false,
    };
    this.#removals.set(session, removal);
    return removal;
  }

  async #search(session: number, removal: Removal): Promise<number[]> {
    const { top, window } = removal;
    if (top === undefined || removal.isSearching) return [];
    removal.isSearching = true;
    try {
      let { found, idle } = await this.#below(session, top, window);
      if (idle.length > 0) {
        await this.#c.recall(idle.filter((ino) => !this.#c.isBusy(session, ino)));
        ({ found } = await this.#below(session, top, window));
      }
      removal.lead += found.length;
      // Without a find, only a commit leads to a new search.
      if (found.length === 0) removal.top = undefined;
      else removal.window = Math.min(2 * window, DIRECTORIES_MAX);
      return found;
    } finally {
      removal.isSearching = false;
    }
  }

  async #topAbove(directory: Attr, { emptied }: Removal): Promise<number | undefined> {
    let top: number | undefined;
    let at: Attr | undefined = directory;
    // The root is its own parent.
    for (let depth = 0; at !== undefined && at.parent !== at.ino && depth < DEPTH_MAX; depth++) {
      if (emptied.get(at.parent)) top = at.parent;
      at = await this.#c.readDirectory(at.parent);
    }
    return top;
  }

  /**
   * The first directories below `top` that can be delegated, in the order of the removal. `idle`
   * are those among them that another session holds and does not use.
   *
   * A found directory must not have the cover of another session. `top` has none, because the
   * session has changed it. Below it, a cover begins only in a directory that is delegated to its
   * holder.
   */
  async #below(session: number, top: number, count: number): Promise<{ found: number[]; idle: number[] }> {
    const [found, idle]: [number[], number[]] = [[], []];
    const stack = [{ directory: top, mayBeCovered: false }];
    for (let visits = 0; visits < 2 * count && found.length + idle.length < count; visits++) {
      const next = stack.pop();
      if (next === undefined) break;
      const { directory } = next;
      // The directory may have been removed.
      const children = await this.#c.listSubdirectories(directory).catch(() => []);
      const isHeld = this.#c.isHeldByOthers(session, directory);
      if (isHeld && this.#c.isBusy(session, directory)) continue;
      const mayBeCovered = next.mayBeCovered || isHeld;
      if (isHeld) idle.push(directory);
      else if (!mayBeCovered && this.#c.isWorthGranting(directory)) found.push(directory);
      stack.push(...children.toReversed().map((child) => ({ directory: child, mayBeCovered })));
    }
    return { found, idle };
  }
}
