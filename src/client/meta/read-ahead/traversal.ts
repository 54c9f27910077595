import { LruMap } from '../../../base/lru-map.ts';
import type { MetaCache } from '../cache/meta-cache.ts';

/** A save, a lock or the lookups of one program's paths use fewer directories. */
export const RUN_DIRECTORIES_MIN = 3;
/** Directories above a used one that are looked at. */
const DEPTH_MAX = 64;
/** Directories of which the last use is remembered. */
const USES_MAX = 4096;

/** Uses of one directory soon after another. */
interface Run {
  /** The lowest directory at which their paths part. While they lie on one path, the lowest one. */
  top: number;
  hasBranched: boolean;
  readonly kinds: Set<string | undefined>;
  directories: number;
  last: number;
  readonly startMs: number;
  lastMs: number;
}

/** False in a young run, which has not shown all its kinds of use yet. */
const isNewKind = ({ directories, kinds }: Run, kind: string | undefined): boolean =>
  directories >= RUN_DIRECTORIES_MIN && !kinds.has(kind);

export interface Use {
  /** The use before this one. Undefined: this one begins a run. */
  readonly previous: { readonly directory: number; readonly agoMs: number } | undefined;
  /** Nothing outside of this directory should be guessed. Undefined: nothing at all. */
  readonly top: number | undefined;
}

/**
 * Recognises a program that goes through a tree, from one sort of use of directories: listings,
 * reads of files, or changes. It need not use the directories that it passes, nor keep an order.
 */
export class Traversal {
  readonly #cache: MetaCache;
  readonly #nowMs: () => number;
  readonly #pauseMs: number;
  readonly #isTopDown: boolean;
  readonly #usedMs = new LruMap<number, number>(USES_MAX);
  #run: Run | undefined;

  /**
   * A run ends after `pauseMs` without a use. With `isTopDown`, a directory is used before those in
   * it, so a use above the only path of a run begins the path anew.
   */
  constructor(
    components: { readonly cache: MetaCache; readonly nowMs: () => number },
    pauseMs: number,
    { isTopDown = false } = {},
  ) {
    this.#cache = components.cache;
    this.#nowMs = components.nowMs;
    this.#pauseMs = pauseMs;
    this.#isTopDown = isTopDown;
  }

  /** A new `kind` of use outside the top of a run is another program, and begins a new run. */
  use(directory: number, kind?: string): Use {
    const lastMs = this.#nowMs();
    const run = this.#run;
    this.#usedMs.set(directory, lastMs);
    const fork = run && lastMs - run.lastMs < this.#pauseMs ? this.#above(run.top, directory) : undefined;
    const isBeside = fork !== run?.top && fork !== directory;
    if (run === undefined || fork === undefined || (isBeside && isNewKind(run, kind))) {
      const kinds = new Set([kind]);
      this.#run = {
        top: directory,
        hasBranched: false,
        kinds,
        directories: 1,
        last: directory,
        startMs: lastMs,
        lastMs,
      };
      return { previous: undefined, top: undefined };
    }
    const previous = { directory: run.last, agoMs: lastMs - run.lastMs };
    if (directory !== run.last) run.directories++;
    run.kinds.add(kind);
    run.last = directory;
    run.lastMs = lastMs;
    // To make or remove a tree changes its parent. That says nothing about its neighbours.
    const isAbove = fork === directory && directory !== run.top;
    if (isBeside) {
      run.top = fork;
      run.hasBranched = true;
    } else if (!run.hasBranched && (!isAbove || this.#isTopDown)) run.top = directory;
    return { previous, top: isAbove || run.directories < RUN_DIRECTORIES_MIN ? undefined : run.top };
  }

  wasUsed(directory: number): boolean {
    return this.#usedMs.has(directory);
  }

  /** Whether the last use of the directory is less than a pause ago. */
  isRecent(directory: number): boolean {
    return this.#nowMs() - (this.#usedMs.peek(directory) ?? Number.NEGATIVE_INFINITY) < this.#pauseMs;
  }

  /**
   * The highest used directory from `directory` up to the top, once the run has branched. A few
   * listed siblings are no walk of their parent.
   */
  topOf(directory: number): number | undefined {
    const run = this.#run;
    if (run?.hasBranched !== true || this.#nowMs() - run.lastMs >= this.#pauseMs) return undefined;
    const isUsed = (ino: number): boolean =>
      (this.#usedMs.get(ino) ?? Number.NEGATIVE_INFINITY) >= run.startMs;
    const path = isUsed(directory) ? this.pathOf(directory) : [];
    const top = path.slice(0, path.indexOf(run.top) + 1).findLast(isUsed);
    return top === directory && top !== run.top ? undefined : top;
  }

  /** The directory and those above it. A recall may have taken the attributes of the last one. */
  pathOf(directory: number): number[] {
    const path = [directory];
    while (path.length < DEPTH_MAX) {
      const parent = this.#cache.newestAttr(path.at(-1)!)?.parent;
      // The root is its own parent.
      if (!parent || parent === path.at(-1)) break;
      path.push(parent);
    }
    return path;
  }

  /** The lowest directory that has both at or below it. Undefined: the cache does not tell. */
  #above(one: number, other: number): number | undefined {
    const path = this.pathOf(one);
    return this.pathOf(other).find((ino) => path.includes(ino));
  }
}
