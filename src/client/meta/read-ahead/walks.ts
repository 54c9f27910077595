import { LruMap } from '../../../base/lru-map.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';

/** Directories of which a visit is remembered. */
const VISITS_MAX = 4096;
/** Directories above a visited one that are looked at. */
const DEPTH_MAX = 64;
/** A directory belongs to no walk if nothing at or below it was visited for this long. */
const WALK_PAUSE_MS = 10_000;
/** Visits that are further apart belong to different paths, and not to one run of lookups. */
const BRANCH_PAUSE_MS = 100;
/** After such a run has left its path, lookups count as a walk for this long. */
const BRANCHING_MS = 1_000;

interface Visit {
  readonly ino: number;
  readonly parent: number;
  lastMs: number;
  /** Subdirectories that were visited after this directory. */
  children: number;
}

/**
 * Recognises programs that walk a tree. A walk is a directory that was visited, with the visited
 * directories below it. Visits of one path are no walk: it begins with a second subdirectory.
 */
export class Walks {
  readonly #nowMs: () => number;
  readonly #visits = new LruMap<number, Visit>(VISITS_MAX);

  #last = { ino: 0, atMs: Number.NEGATIVE_INFINITY };
  #branchedMs = Number.NEGATIVE_INFINITY;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /**
   * Returns false if the directory was visited a short time ago, unless the program comes straight
   * from another one. It then goes through the tree again.
   */
  visit({ ino, parent }: Attr): boolean {
    const nowMs = this.#nowMs();
    const isNew = this.#recent(ino, nowMs) === undefined;
    if (isNew) this.#visits.set(ino, { ino, parent, lastMs: nowMs, children: 0 });
    const path = this.#path(ino, nowMs);
    for (const visit of path) visit.lastMs = nowMs;
    if (isNew && path[1] !== undefined) path[1].children++;
    const last = this.#last;
    if (isNew && parent !== last.ino && nowMs - last.atMs < BRANCH_PAUSE_MS) this.#branchedMs = nowMs;
    this.#last = { ino, atMs: nowMs };
    return isNew || (ino !== last.ino && nowMs - last.atMs < BRANCH_PAUSE_MS);
  }

  /** Whether visits have lately followed each other quickly, other than down one path. */
  get isBranching(): boolean {
    return this.#nowMs() - this.#branchedMs < BRANCHING_MS;
  }

  /** The highest directory of the walk that has reached `directory`. Undefined: there is none. */
  topOf(directory: number): number | undefined {
    return this.#path(directory, this.#nowMs()).findLast(({ children }) => children > 1)?.ino;
  }

  #path(directory: number, nowMs: number): Visit[] {
    const path: Visit[] = [];
    for (let at = this.#recent(directory, nowMs); at !== undefined && path.length < DEPTH_MAX; ) {
      path.push(at);
      // The root is its own parent.
      at = at.parent === at.ino ? undefined : this.#recent(at.parent, nowMs);
    }
    return path;
  }

  #recent(ino: number, nowMs: number): Visit | undefined {
    const visit = this.#visits.get(ino);
    return visit !== undefined && nowMs - visit.lastMs < WALK_PAUSE_MS ? visit : undefined;
  }
}
