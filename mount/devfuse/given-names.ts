import { type Deferred, deferred } from '../../src/base/async.ts';
import { toBinary } from '../../src/base/bytes.ts';
import type { TimerHandle, Timers } from '../../src/ports/clock.ts';
import type { Entry } from '../../src/ports/file-system.ts';
import { hasRunSince, type ThreadProgress } from '../thread-progress.ts';
import { CHECKED_NAMES_MAX, NAME_POLL_MS, NAME_SWEEP_MS, NAME_VALIDITY_MARGIN_MS } from './limits.ts';

export interface GivenName {
  /** A binary string, because the bytes of a request are used again. */
  readonly name: string;
  /** Undefined if the name is absent. */
  readonly ino: number | undefined;
}

export interface NameValidity {
  /** The kernel has not used the name without a LOOKUP since then. Undefined: it still may. */
  readonly expiredMs: number | undefined;
}

/** The names of one validity that were given between two sweeps. They expire together. */
class Generation implements NameValidity {
  readonly validityMs: number;
  expiredMs: number | undefined;
  readonly directories = new Set<number>();
  /** All names in some of these directories. A directory that has lost its list gets no new one. */
  readonly lists = new Map<number, GivenName[]>();
  /** The directories of these names, by the inode to which they lead. */
  readonly parents = new Map<number, number[]>();
  /** Directories between which a rename may have moved one of these names. */
  readonly joined = new Set<number>();
  /** Inodes whose lease has ended since. */
  readonly recalled = new Set<number>();
  /** Directories with names that may be wrong. */
  readonly closed = new Set<number>();
  /** Threads that got a name and may not have run since, with their progress at the last look. */
  readonly threads = new Map<number, number | undefined>();
  /** The validity of the names of all other threads began at this time at the latest. */
  begunMs = 0;
  readonly expired: Deferred<void> = deferred();

  constructor(validityMs: number) {
    this.validityMs = validityMs;
  }

  add({ parent, name }: Entry, ino: number | undefined): void {
    if (!this.directories.has(parent)) this.lists.set(parent, []);
    this.directories.add(parent);
    const list = this.lists.get(parent);
    if (list?.length === CHECKED_NAMES_MAX) this.lists.delete(parent);
    else list?.push({ name: toBinary(name), ino });
  }

  /** The directories whose gates close with that of `directory`, including itself. */
  joinedWith(directory: number): number[] {
    return this.joined.has(directory) ? [...this.joined] : [directory];
  }
}

/**
 * The names that the kernel may still use without a LOOKUP.
 *
 * The kernel starts to count the validity when the thread that asked runs again. On a busy
 * machine, that can be long after the reply. So a name has expired only when its thread has run,
 * and the validity is over after that.
 */
export class GivenNames {
  readonly #timers: Timers;
  readonly #progress: ThreadProgress;
  /** Oldest first. A thread that does not run keeps only the generation of its last reply. */
  #generations: Generation[] = [];
  /** The generations that take new names, by validity. */
  readonly #current = new Map<number, Generation>();
  /** False: no generation has a recalled inode or a closed directory. */
  #hasMarks = false;
  #sweep: TimerHandle | undefined;

  constructor(timers: Timers, progress: ThreadProgress) {
    this.#timers = timers;
    this.#progress = progress;
  }

  get isEmpty(): boolean {
    return this.#generations.length === 0;
  }

  /**
   * A name goes to `thread` in this turn of the event loop. `ino` is undefined if it is absent. All
   * names of one reply must have the same validity.
   */
  add(thread: number, entry: Entry, ino: number | undefined, validityMs: number): NameValidity {
    const current = this.#current.get(validityMs) ?? this.#begin(validityMs);
    if (!current.threads.has(thread)) {
      this.#hasRun(thread);
      current.threads.set(thread, undefined);
    }
    current.add(entry, ino);
    if (ino === undefined) return current;
    const parents = current.parents.get(ino);
    if (parents === undefined) current.parents.set(ino, [entry.parent]);
    else if (!parents.includes(entry.parent)) parents.push(entry.parent);
    return current;
  }

  #begin(validityMs: number): Generation {
    const generation = new Generation(validityMs);
    this.#current.set(validityMs, generation);
    this.#generations.push(generation);
    this.#sweep ??= this.#timers.after(NAME_SWEEP_MS, () => this.#look());
    return generation;
  }

  /** Whether there are names of the inode, or in it. */
  concerns(ino: number): boolean {
    return this.#generations.some(({ directories, parents }) => directories.has(ino) || parents.has(ino));
  }

  /** All inodes that it `concerns`. */
  get inos(): number[] {
    return this.#generations.flatMap(({ directories, parents }) => [...directories, ...parents.keys()]);
  }

  /** The directories with a name of the inode. */
  parentsOf(ino: number): number[] {
    return this.#generations.flatMap(({ parents }) => parents.get(ino) ?? []);
  }

  /** All names that the kernel may use in the directory. Undefined if they are not known. */
  namesIn(directory: number): GivenName[] | undefined {
    const lists = this.#generations
      .filter(({ directories }) => directories.has(directory))
      .map(({ lists }) => lists.get(directory));
    return lists.every((list) => list !== undefined) ? lists.flat() : undefined;
  }

  /** The names that were given in the directory do not tell what the kernel has there. */
  unlist(directory: number): void {
    for (const { lists } of this.#generations) lists.delete(directory);
  }

  /** A rename keeps the validity of the name that it moves. */
  join(from: number, to: number): void {
    for (const { directories, joined } of this.#generations) {
      if (!directories.has(from) && !directories.has(to)) continue;
      for (const directory of [from, to]) {
        directories.add(directory);
        joined.add(directory);
      }
    }
  }

  /** Marks the inode until its names have expired. */
  recall(ino: number): void {
    this.#hasMarks = true;
    for (const { parents, recalled } of this.#generations) if (parents.has(ino)) recalled.add(ino);
  }

  /** Marks the directory until its names have expired. Returns all that have some of them. */
  close(directory: number): Set<number> {
    const all = new Set<number>();
    for (const generation of this.#generations) {
      if (!generation.directories.has(directory)) continue;
      for (const other of generation.joinedWith(directory)) {
        generation.closed.add(other);
        all.add(other);
      }
    }
    if (all.size === 0) return all;
    this.#hasMarks = true;
    this.#current.clear();
    this.#sweep?.cancel();
    this.#sweep = this.#timers.after(0, () => this.#look());
    return all;
  }

  isMarked(ino: number): boolean {
    return (
      this.#hasMarks && this.#generations.some(({ recalled, closed }) => recalled.has(ino) || closed.has(ino))
    );
  }

  /** Resolves when the names of a closed directory have expired. Undefined: it is not closed. */
  reopened(directory: number): Promise<unknown> | undefined {
    const waits = this.#generations.filter(({ closed }) => closed.has(directory));
    return waits.length === 0 ? undefined : Promise.all(waits.map(({ expired }) => expired.promise));
  }

  /** A closed directory, and those whose names may have moved into it. */
  closedWith(directory: number): number[] {
    return this.#generations.flatMap((each) =>
      each.closed.has(directory) ? each.joinedWith(directory) : [],
    );
  }

  #hasRun(thread: number): void {
    for (const generation of this.#generations) {
      if (generation.threads.delete(thread)) generation.begunMs = this.#timers.nowMs();
    }
  }

  #look(): void {
    // A busy thread soon asks again, which is cheaper than /proc.
    const youngest = new Set(this.#current.values());
    this.#current.clear();
    for (const { threads } of this.#generations.filter((generation) => !youngest.has(generation))) {
      for (const [thread, before] of threads) {
        const progress = this.#progress(thread);
        if (hasRunSince(before, progress)) this.#hasRun(thread);
        else threads.set(thread, before ?? progress);
      }
    }
    const begunBeforeMs = this.#timers.nowMs() - NAME_VALIDITY_MARGIN_MS;
    this.#generations = this.#generations.filter((generation) => {
      const { threads, begunMs, validityMs, expired } = generation;
      const lasts = threads.size > 0 || begunMs + validityMs > begunBeforeMs;
      if (lasts) return true;
      generation.expiredMs = this.#timers.nowMs();
      expired.resolve();
      return false;
    });
    this.#hasMarks = this.#generations.some(({ recalled, closed }) => recalled.size + closed.size > 0);
    const delayMs = this.#generations.some(({ closed }) => closed.size > 0) ? NAME_POLL_MS : NAME_SWEEP_MS;
    this.#sweep = this.isEmpty ? undefined : this.#timers.after(delayMs, () => this.#look());
  }
}
