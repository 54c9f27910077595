import { LruMap } from '../../../base/lru-map.ts';

/** Directories that are remembered. It exceeds the delegations of a session. */
const MEMORY_MAX = 4096;
/** A client that has recalled a guess counts as a rival for this long. */
const RIVAL_MS = 1_000;
/** If the run pauses for longer, that client works after it, and not beside it. */
const RIVAL_PAUSE_MS = 200;

export interface GuessesComponents {
  readonly nowMs: () => number;
  readonly delegations: { holds(directory: number): boolean };
}

/** The directories that a run of changes has asked for, and has not changed yet. */
export class Guesses {
  readonly #c: GuessesComponents;
  readonly #askedMs = new LruMap<number, number>(MEMORY_MAX);
  #reachedMs = 0;
  #rivalUntilMs = 0;

  constructor(components: GuessesComponents) {
    this.#c = components;
  }

  /** Whether another client changes the same tree at the same time. */
  get hasRival(): boolean {
    return this.#c.nowMs() < Math.min(this.#rivalUntilMs, this.#reachedMs + RIVAL_PAUSE_MS);
  }

  /** Undefined: the directory is no guess. */
  askedMs(directory: number): number | undefined {
    return this.#askedMs.peek(directory);
  }

  add(directory: number, nowMs: number): void {
    this.#askedMs.set(directory, nowMs);
  }

  /**
   * The run has reached a directory. If its request has not brought it, the other missing ones of
   * that request are dropped, so that they are asked for again. Returns their number. A request can
   * meet the recall of a cover, or the limit on the delegations of a session.
   */
  reach(directory: number): number {
    const { delegations, nowMs } = this.#c;
    if (!this.hasRival) this.#rivalUntilMs = 0;
    this.#reachedMs = nowMs();
    const askedMs = this.askedMs(directory);
    if (!this.#askedMs.delete(directory) || delegations.holds(directory)) return 0;
    return this.#drop((ino) => this.askedMs(ino) === askedMs && !delegations.holds(ino)).length;
  }

  /**
   * Returns further directories to give back with these. A client that needs one guess probably
   * needs more, and each would cost it a recall.
   */
  recalled(directories: readonly number[]): number[] {
    if (!directories.some((ino) => this.#askedMs.has(ino))) return [];
    this.#rivalUntilMs = this.#c.nowMs() + RIVAL_MS;
    return this.#drop((ino) => this.#c.delegations.holds(ino));
  }

  clear(): void {
    this.#askedMs.clear();
  }

  #drop(matches: (directory: number) => boolean): number[] {
    const dropped = [...this.#askedMs.keys()].filter(matches);
    for (const ino of dropped) this.#askedMs.delete(ino);
    return dropped;
  }
}
