import type { MetaCache } from '../cache/meta-cache.ts';

/** A save, a lock or the lookups of one program's paths use fewer directories. */
export const RUN_DIRECTORIES_MIN = 3;
/** Directories above a used one that are looked at. */
const DEPTH_MAX = 64;

/** Uses of one directory soon after another. */
interface Run {
  /** The lowest directory at which their paths part. While they lie on one path, the lowest one. */
  top: number;
  hasBranched: boolean;
  readonly kinds: Set<string | undefined>;
  directories: number;
  last: number;
  lastMs: number;
}

/** False in a young run, which has not shown all its kinds of use yet. */
const isNewKind = ({ directories, kinds }: Run, kind: string | undefined): boolean =>
  directories >= RUN_DIRECTORIES_MIN && !kinds.has(kind);

export interface Use {
  readonly beginsRun: boolean;
  /** Nothing outside of this directory should be guessed. Undefined: nothing at all. */
  readonly top: number | undefined;
}

/**
 * Recognises programs that go through a tree by a list of paths. Unlike a walk, such a run need not
 * list the directories that it passes, nor keep an order.
 */
export class Runs {
  readonly #cache: MetaCache;
  readonly #nowMs: () => number;
  readonly #pauseMs: number;
  #run: Run | undefined;

  /** A run ends after `pauseMs` without a use. */
  constructor(components: { readonly cache: MetaCache; readonly nowMs: () => number }, pauseMs: number) {
    this.#cache = components.cache;
    this.#nowMs = components.nowMs;
    this.#pauseMs = pauseMs;
  }

  /** A new `kind` of use outside the top of a run is another program, and begins a new run. */
  use(directory: number, kind?: string): Use {
    const lastMs = this.#nowMs();
    const run = this.#run;
    const fork = run && lastMs - run.lastMs < this.#pauseMs ? this.#above(run.top, directory) : undefined;
    const isBeside = fork !== run?.top && fork !== directory;
    if (run === undefined || fork === undefined || (isBeside && isNewKind(run, kind))) {
      const kinds = new Set([kind]);
      this.#run = { top: directory, hasBranched: false, kinds, directories: 1, last: directory, lastMs };
      return { beginsRun: true, top: undefined };
    }
    if (directory !== run.last) run.directories++;
    run.kinds.add(kind);
    run.last = directory;
    run.lastMs = lastMs;
    // To make or remove a tree changes its parent. That says nothing about its neighbours.
    const isAbove = fork === directory && directory !== run.top;
    if (isBeside) {
      run.top = fork;
      run.hasBranched = true;
    } else if (!isAbove && !run.hasBranched) run.top = directory;
    return { beginsRun: false, top: isAbove || run.directories < RUN_DIRECTORIES_MIN ? undefined : run.top };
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
