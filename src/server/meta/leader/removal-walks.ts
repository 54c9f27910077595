import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { ChangedInode } from '../../../core/namespace/types.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import { DELEGATION_MEMORY_MAX } from '../limits.ts';

/** Directories of the first grant to a removal. Each further grant has twice as many. */
const DIRECTORIES_MIN = 32;
const DIRECTORIES_MAX = 256;
/** A removal is over if the cluster has decided none of its changes for this long. */
const REMOVAL_PAUSE_MS = 2_000;
/** Directories above a changed one that are looked at, and emptied ones that are remembered. */
const DEPTH_MAX = 64;

export interface RemovalWalksComponents {
  readonly timers: Timers;
  readonly readDirectory: (ino: number) => Promise<Attr | undefined>;
  readonly listSubdirectories: (directory: number) => Promise<readonly number[]>;
  readonly isHeldByOthers: (session: number, directory: number) => boolean;
  readonly isWorthGranting: (directory: number) => boolean;
}

interface Removal {
  /** Directories of which the session has removed a subdirectory. */
  readonly emptied: LruMap<number, true>;
  lastMs: number;
  window: number;
  isSearching: boolean;
}

/**
 * Recognises `rm -r`: a session has removed a subdirectory, and then removes something in another
 * one. All below their parent will probably go too. Leases of other sessions do not speak against
 * that, because the writer of a tree keeps its leases.
 */
export class RemovalWalks {
  readonly #c: RemovalWalksComponents;
  readonly #removals = new LruMap<number, Removal>(DELEGATION_MEMORY_MAX);

  constructor(components: RemovalWalksComponents) {
    this.#c = components;
  }

  /** A commit has changed the entries of `directory`. Resolves with the directories to delegate. */
  async committed(session: number, directory: Attr, inodes: readonly ChangedInode[]): Promise<number[]> {
    // An unlink or rmdir changes two inodes. A rename that replaces one changes more.
    const removed = inodes.length === 2 ? inodes.find((inode) => inode.removed) : undefined;
    if (removed === undefined) return [];
    const nowMs = this.#c.timers.nowMs();
    let removal = this.#removals.get(session);
    if (removal === undefined || nowMs - removal.lastMs > REMOVAL_PAUSE_MS) {
      removal = {
        emptied: new LruMap(DEPTH_MAX),
        lastMs: nowMs,
        window: DIRECTORIES_MIN,
        isSearching: false,
      };
      this.#removals.set(session, removal);
    }
    removal.lastMs = nowMs;
    if (isDirectory(removed.attr)) removal.emptied.set(directory.ino, true);
    if (removal.emptied.size === 0 || removal.isSearching) return [];
    removal.isSearching = true;
    try {
      const top = await this.#topAbove(directory, removal);
      const found = top === undefined ? [] : await this.#below(session, top, removal.window);
      if (found.length > 0) removal.window = Math.min(2 * removal.window, DIRECTORIES_MAX);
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
   * The first directories below `top` that can be delegated, in the order of the removal.
   *
   * A directory must not have the cover of another session. `top` has none, because the session has
   * changed it. Below it, a cover begins only in a directory that is delegated to its holder.
   */
  async #below(session: number, top: number, count: number): Promise<number[]> {
    const found: number[] = [];
    const stack = [top];
    for (let visits = 0; visits < 2 * count && found.length < count; visits++) {
      const directory = stack.pop();
      if (directory === undefined) break;
      // The directory may have been removed.
      const children = await this.#c.listSubdirectories(directory).catch(() => []);
      if (this.#c.isHeldByOthers(session, directory)) continue;
      if (this.#c.isWorthGranting(directory)) found.push(directory);
      stack.push(...children.toReversed());
    }
    return found;
  }
}
