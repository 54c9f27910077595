import { LruMap } from '../../../base/lru-map.ts';
import type { Timers } from '../../../ports/clock.ts';
import { DELEGATION_MEMORY_MAX } from '../limits.ts';

/** A recall of so many files is always worth it. */
export const FREE_FILES = 4096;
/** A recall of so many files takes about as long as a commit. */
export const FILES_PER_COMMIT = 512;
/** A writer with longer pauses gains little from working ahead. */
export const BURST_GAP_MS_MAX = 400;

export interface RecallPricesComponents {
  readonly timers: Timers;
  /** See `DirectoryRecalls.sharedFiles`. */
  readonly sharedFiles: (directory: number, session: number, most: number) => readonly number[];
}

/** Refusals of one directory in a row. */
interface Burst {
  /** Files that they have paid for. */
  paid: number;
  /** The recall concerns at least so many. A count takes time for each, so it is seldom made. */
  counted: number;
  /** It stays paid while a rename pays for its other directory. */
  isPaid: boolean;
  lastMs: number;
}

/**
 * The grant of a directory can end the leases of all others for its files. In a large directory
 * that stops the writer, and the readers must read everything again. So the writer first commits,
 * until that has cost it as much. A wrong guess costs only time.
 */
export class RecallPrices {
  readonly #c: RecallPricesComponents;
  readonly #bursts = new LruMap<number, Burst>(DELEGATION_MEMORY_MAX);

  constructor(components: RecallPricesComponents) {
    this.#c = components;
  }

  /** The files that a recall of the directory for `session` would concern, or `most` if less. */
  of(directory: number, session: number, most: number): number {
    return this.#c.sharedFiles(directory, session, most).length;
  }

  /** Whether the session shall get the directory now. Each refusal counts as a commit. */
  isPaid(directory: number, session: number): boolean {
    const nowMs = this.#c.timers.nowMs();
    const known = this.#bursts.peek(directory);
    const goesOn = known !== undefined && nowMs - known.lastMs <= BURST_GAP_MS_MAX;
    const burst = goesOn ? known : { paid: FREE_FILES, counted: 0, isPaid: false, lastMs: nowMs };
    burst.lastMs = nowMs;
    if (burst.isPaid) return true;
    if (burst.counted <= burst.paid) burst.counted = this.of(directory, session, 2 * burst.paid);
    burst.isPaid = burst.counted <= burst.paid;
    burst.paid += FILES_PER_COMMIT;
    if (!burst.isPaid) this.#bursts.set(directory, burst);
    return burst.isPaid;
  }
}
