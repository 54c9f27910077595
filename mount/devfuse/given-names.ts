import { type Deferred, deferred } from '../../src/base/async.ts';
import { SetMap } from '../../src/base/set-map.ts';
import type { TimerHandle, Timers } from '../../src/ports/clock.ts';
import type { ThreadProgress } from '../thread-progress.ts';
import { NAME_POLL_MS, NAME_SWEEP_MS, NAME_VALIDITY_MARGIN_MS, NAME_VALIDITY_MS } from './limits.ts';

/** The names that were given between two sweeps. They expire together. */
class Generation {
  readonly directories = new Set<number>();
  /** The directories of these names, by the inode to which they lead. */
  readonly parents = new SetMap<number, number>();
  /** Directories between which a rename may have moved one of these names. */
  readonly joined = new Set<number>();
  /** Inodes whose lease has ended since. */
  readonly recalled = new Set<number>();
  /** Directories with names that may be wrong. */
  readonly closed = new Set<number>();
  /** Threads that got a name and may not have run since, with their progress at the last look. */
  readonly threads = new Map<number, string | undefined>();
  /** The validity of the names of all other threads began at this time at the latest. */
  begunMs = 0;
  readonly expired: Deferred<void> = deferred();
}

/**
 * The names that the kernel may still use without a LOOKUP.
 *
 * The kernel starts to count NAME_VALIDITY_MS when the thread that asked runs again. On a busy
 * machine, that can be long after the reply. So a name has expired only when its thread has run,
 * and the validity is over after that.
 */
export class GivenNames {
  readonly #timers: Timers;
  readonly #progress: ThreadProgress;
  /** Oldest first. A thread that does not run keeps only the generation of its last reply. */
  #generations: Generation[] = [];
  /** The generation that takes new names. */
  #current: Generation | undefined;
  #sweep: TimerHandle | undefined;

  constructor(timers: Timers, progress: ThreadProgress) {
    this.#timers = timers;
    this.#progress = progress;
  }

  get isEmpty(): boolean {
    return this.#generations.length === 0;
  }

  /** A name goes to `thread` in this turn of the event loop. `ino` is undefined if it is absent. */
  add(thread: number, directory: number, ino: number | undefined): void {
    if (this.#current?.threads.has(thread) !== true) this.#hasRun(thread);
    if (this.#current === undefined) {
      this.#current = new Generation();
      this.#generations.push(this.#current);
      this.#sweep ??= this.#timers.after(NAME_SWEEP_MS, () => this.#look());
    }
    this.#current.threads.set(thread, undefined);
    this.#current.directories.add(directory);
    if (ino !== undefined) this.#current.parents.add(ino, directory);
  }

  /** Whether there are names in the directory. */
  hasNamesIn(directory: number): boolean {
    return this.#generations.some(({ directories }) => directories.has(directory));
  }

  /** The directories with a name of the inode. */
  parentsOf(ino: number): number[] {
    return this.#generations.flatMap(({ parents }) => [...(parents.get(ino) ?? [])]);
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
    for (const { parents, recalled } of this.#generations) if (parents.has(ino)) recalled.add(ino);
  }

  /** Marks the directory until its names have expired. Returns all that have some of them. */
  close(directory: number): Set<number> {
    const all = new Set<number>();
    for (const { directories, joined, closed } of this.#generations) {
      if (!directories.has(directory)) continue;
      for (const other of joined.has(directory) ? joined : [directory]) {
        closed.add(other);
        all.add(other);
      }
    }
    if (all.size === 0) return all;
    this.#current = undefined;
    this.#sweep?.cancel();
    this.#sweep = this.#timers.after(0, () => this.#look());
    return all;
  }

  isMarked(ino: number): boolean {
    return this.#generations.some(({ recalled, closed }) => recalled.has(ino) || closed.has(ino));
  }

  /** Resolves when the names of a closed directory have expired. Undefined: it is not closed. */
  reopened(directory: number): Promise<unknown> | undefined {
    const waits = this.#generations.filter(({ closed }) => closed.has(directory));
    return waits.length === 0 ? undefined : Promise.all(waits.map(({ expired }) => expired.promise));
  }

  #hasRun(thread: number): void {
    for (const generation of this.#generations) {
      if (generation.threads.delete(thread)) generation.begunMs = this.#timers.nowMs();
    }
  }

  #look(): void {
    this.#current = undefined;
    for (const { threads } of this.#generations) {
      for (const [thread, before] of threads) {
        const progress = this.#progress(thread);
        if (progress === undefined || (before !== undefined && progress !== before)) this.#hasRun(thread);
        else threads.set(thread, progress);
      }
    }
    const begunBeforeMs = this.#timers.nowMs() - NAME_VALIDITY_MS - NAME_VALIDITY_MARGIN_MS;
    this.#generations = this.#generations.filter(({ threads, begunMs, expired }) => {
      const lasts = threads.size > 0 || begunMs > begunBeforeMs;
      if (!lasts) expired.resolve();
      return lasts;
    });
    const delayMs = this.#generations.some(({ closed }) => closed.size > 0) ? NAME_POLL_MS : NAME_SWEEP_MS;
    this.#sweep = this.isEmpty ? undefined : this.#timers.after(delayMs, () => this.#look());
  }
}
