import { LruMap } from '../../../../base/lru-map.ts';
import { BUSY_DIRECTORIES_MAX } from '../../../../core/namespace/lending.ts';
import type { ChangeSet } from '../../../../core/namespace/types.ts';
import { DELEGATIONS_GIVEN_BACK, DELEGATIONS_HELD_MAX, FILES_HELD_MAX } from '../../../limits.ts';
import type { HolderPolicy, LastUses, ReturnOccasion } from './policy.ts';
import { WriteThroughPolicy } from './write-through.ts';

/** Time after a change for which a directory is busy. A pause between two files is shorter. */
export const BUSY_MS = 4;
/** Cost of a hand-over, in commits. A reader needs a flush callback, and causes an upgrade. */
const HAND_OVER_COMMITS = { reader: 4, writer: 1 };
/** The part of a time slice that may pass in one pause. */
const IDLE_SHARE_MAX = 1 / 4;
/** Minimum time between two requests for one directory. */
const WANTED_MS = 1_000;
const WANTED_DIRECTORIES_MAX = 64;
/**
 * Time for which a directory is staging after a subdirectory has moved out of its delegation.
 * Installers move each package. A commit for each mkdir(2) is then faster than a new delegation.
 */
export const STAGING_MS = 10_000;
const STAGING_DIRECTORIES_MAX = 16;

function leastUsed(uses: LastUses, count: number): number[] {
  const byUse = [...uses].sort(([, a], [, b]) => a.usedAt - b.usedAt);
  return byUse.slice(0, count).map(([ino]) => ino);
}

export class DefaultHolderPolicy extends WriteThroughPolicy implements HolderPolicy {
  /** Time of the last change of each recently changed unit. */
  readonly #changedMs = new LruMap<number, number>(BUSY_DIRECTORIES_MAX);
  /** Earliest time of the next request for each recently requested directory. */
  readonly #nextRequestMs = new LruMap<number, number>(WANTED_DIRECTORIES_MAX);
  /** Staging directories, each with the target of its last move. */
  readonly #staging = new LruMap<number, { untilMs: number; target: number }>(STAGING_DIRECTORIES_MAX);
  /** The highest `usedAt` of a file when the timer last fired. */
  #checkedUse = 0;

  changed(changes: ChangeSet, unit: number): void {
    this.#changedMs.set(unit, this.facts.timers.nowMs());
    this.countChange(changes, unit);
  }

  moved(source: number, target: number, isLocal: boolean): void {
    if (!isLocal) this.#staging.set(source, { untilMs: this.facts.timers.nowMs() + STAGING_MS, target });
    else if (this.#staging.peek(source)?.target === target) this.#staging.delete(source);
  }

  busyUnits(): number[] {
    const sinceMs = this.facts.timers.nowMs() - BUSY_MS;
    return [...this.#changedMs.keys()].filter((unit) => this.#changedMs.peek(unit)! >= sinceMs);
  }

  pauseMs(waiter: 'reader' | 'writer', sliceMs: number): number {
    return Math.min(HAND_OVER_COMMITS[waiter] * this.facts.log.answerMs, IDLE_SHARE_MAX * sliceMs);
  }

  requests(directory: number, scope: 'directory' | 'tree'): boolean {
    // `ChangedTrees` paces its own requests.
    if (scope === 'tree') return true;
    const now = this.facts.timers.nowMs();
    if (now < (this.#nextRequestMs.peek(directory) ?? 0)) return false;
    this.#nextRequestMs.set(directory, now + WANTED_MS);
    return true;
  }

  isStaging(directory: number): boolean {
    return this.facts.timers.nowMs() < (this.#staging.peek(directory)?.untilMs ?? 0);
  }

  surplus(occasion: ReturnOccasion): number[] {
    const { directories, files } = this.facts.explicit;
    switch (occasion) {
      case 'grant':
        return directories.size < DELEGATIONS_HELD_MAX ? [] : leastUsed(directories, DELEGATIONS_GIVEN_BACK);
      case 'commit':
        // A batch precedes the commit anyway, so the return costs no further batch.
        return files.size < FILES_HELD_MAX ? [] : leastUsed(files, files.size - FILES_HELD_MAX / 2);
      case 'idle':
        return [...directories.keys(), ...files.keys()];
      case 'timer': {
        // Once an idle file is returned, its readers never wait for a holder that has died.
        const idle = [...files].filter(([, { usedAt }]) => usedAt <= this.#checkedUse);
        for (const { usedAt } of files.values()) this.#checkedUse = Math.max(this.#checkedUse, usedAt);
        return idle.map(([ino]) => ino);
      }
    }
  }
}
