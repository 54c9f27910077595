import { DELEGATIONS_WANTED_MAX } from '../../../base/limits.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import { entriesNamedBy } from '../../../core/namespace/operations.ts';
import type { Attr, Op } from '../../../gen/ringfs/v1/namespace.ts';
import {
  type ChangedTreesComponents,
  DIRECTORIES_PER_MISS,
  DIRECTORIES_PER_REQUEST_MIN,
  DIRECTORIES_PER_USE,
  RUN_PAUSE_MS,
} from './changed-trees.ts';

type Components = Omit<ChangedTreesComponents, 'listAfter'>;

/** Renames and removals of subdirectories of one parent, each soon after the last. */
interface Run {
  readonly parent: number;
  lastMs: number;
  /** Subdirectories that it may still ask for. */
  earned: number;
  /** Those that it has asked for, and has not reached yet. */
  readonly asked: Set<number>;
}

/**
 * Recognises programs that rename or remove many subdirectories of one directory, such as `mv *`
 * and `rmdir *`. Each such change needs the delegation of the subdirectory, and of nothing below
 * it. A wrong guess costs time, and never correctness.
 */
export class ChangedSiblings {
  readonly #c: Components;
  #run: Run | undefined;

  constructor(components: Components) {
    this.#c = components;
  }

  /** A program is about to commit `op`. */
  changing(op: Op): void {
    const directory = this.#subdirectoryOf(op);
    if (directory === undefined) return;
    const run = this.#run;
    const isMiss = run?.asked.delete(directory.ino) !== true;
    if (isMiss && this.#c.delegations.holds(directory.ino)) return;
    const lastMs = this.#c.nowMs();
    if (run?.parent !== directory.parent || lastMs - run.lastMs >= RUN_PAUSE_MS) {
      this.#run = { parent: directory.parent, lastMs, earned: 0, asked: new Set() };
      return;
    }
    run.lastMs = lastMs;
    this.#c.directories.reach(directory, run.parent);
    const earned = isMiss ? DIRECTORIES_PER_MISS : DIRECTORIES_PER_USE;
    run.earned = Math.min(run.earned + earned, DELEGATIONS_WANTED_MAX);
    const isDue = run.earned >= DIRECTORIES_PER_REQUEST_MIN && run.asked.size < DELEGATIONS_WANTED_MAX;
    if (isMiss || isDue) this.#askAfter(directory, run);
  }

  #subdirectoryOf(op: Op): Attr | undefined {
    if (op.body?.$case !== 'rename' && op.body?.$case !== 'removeDir') return undefined;
    const { parent, name } = entriesNamedBy(op)[0]!;
    const entry = this.#c.cache.entry(parent, name);
    return entry?.type === S_IFDIR ? this.#c.cache.newestAttr(entry.ino) : undefined;
  }

  #askAfter(from: Attr, run: Run): void {
    const { directories, delegations } = this.#c;
    const wanted: number[] = [];
    for (const { ino, parent } of directories.after(from, undefined)) {
      if (parent !== run.parent || run.asked.has(ino) || delegations.holds(ino)) continue;
      run.asked.add(ino);
      if (wanted.push(ino) === run.earned) break;
    }
    run.earned = 0;
    if (wanted.length > 0) delegations.wantTree(from.ino, wanted);
  }
}
