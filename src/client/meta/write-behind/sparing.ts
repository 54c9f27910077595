import { LruMap } from '../../../base/lru-map.ts';
import { isCreated, loneFile } from '../../../core/namespace/change-set.ts';
import { BUSY_DIRECTORIES_MAX } from '../../../core/namespace/lending.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import type { Timers } from '../../../ports/clock.ts';
import { FILES_HELD_MAX } from './held-files.ts';

/** Readers are spared for this long after a reclaim. The next one shows whether they have left. */
export const SPARING_MS = 2_000;
/** A directory has a steady reader after so many reclaims in a row. */
const RECLAIMS_MIN = 3;
/** Reclaims are in a row within this time. It exceeds the turns of holder and reader together. */
const RECLAIM_GAP_MS_MAX = 400;
/** A slow writer pauses for as long as a commit takes. It may omit so many of these pauses. */
const BURST_CHANGES_MAX = 3;

export interface SparingComponents {
  readonly timers: Timers;
  readonly log: { readonly answerMs: number };
}

interface Contest {
  /** In a row. */
  reclaims: number;
  reclaimedMs: number;
  /** The time of the last change that found the directory lent. */
  lentMs: number;
  /** When a slow writer would have made all changes so far, as a value of `#freeMs`. */
  dueMs: number;
}

/**
 * Chooses between a reclaim and a commit, for a change in a lent directory. A reclaim stops the
 * readers, and may recall all its files. A commit recalls only what it changes, but the
 * writer waits for it. Both are safe, so a wrong guess costs only time.
 */
export class Sparing {
  readonly #c: SparingComponents;
  /** When a change of each of these files alone has last caused a reclaim. */
  readonly #files = new LruMap<number, number>(FILES_HELD_MAX / 2);
  readonly #directories = new LruMap<number, Contest>(BUSY_DIRECTORIES_MAX);
  #newestFile = 0;
  #waitedMs = 0;
  #waitedUntilMs = 0;

  constructor(components: SparingComponents) {
    this.#c = components;
  }

  /**
   * True if the change should be committed. Otherwise the caller reclaims `lent`. `isSynced`: the
   * writer waits for the cluster either way.
   */
  spares(changes: ChangeSet, lent: number, isSynced: boolean): boolean {
    const file = loneFile(changes);
    if (file === lent && !isSynced) return false;
    const now = this.#c.timers.nowMs();
    // After a few commits, the leader delegates a log or a database by itself.
    const fileMs = file === undefined ? undefined : this.#files.peek(file);
    if (fileMs !== undefined && now - fileMs < SPARING_MS) return true;
    const known = this.#directories.get(lent);
    const goesOn = known !== undefined && now - known.lentMs <= RECLAIM_GAP_MS_MAX;
    const contest = goesOn ? known : { reclaims: 0, reclaimedMs: now, lentMs: now, dueMs: 0 };
    this.#directories.set(lent, contest);
    contest.lentMs = now;
    const isRead = contest.reclaims >= RECLAIMS_MIN && now - contest.reclaimedMs < SPARING_MS;
    if (isRead && contest.dueMs - this.#freeMs < BURST_CHANGES_MAX * this.#c.log.answerMs) {
      this.changed(changes, lent);
      return true;
    }
    contest.reclaims++;
    contest.reclaimedMs = now;
    if (file !== undefined) this.#files.set(file, now);
    return false;
  }

  /** Must be called for each directory of a change that is answered ahead. */
  changed(changes: ChangeSet, directory: number): void {
    const contest = this.#directories.peek(directory);
    // The commit that makes a file also delegates it. So its content would cost no further one.
    if (contest === undefined || loneFile(changes) === this.#newestFile) return;
    this.#newestFile = changes.inodes.find(isCreated)?.attr.ino ?? this.#newestFile;
    const [now, { answerMs }] = [this.#freeMs, this.#c.log];
    const latestMs = now + BURST_CHANGES_MAX * answerMs + RECLAIM_GAP_MS_MAX;
    contest.dueMs = Math.min(Math.max(contest.dueMs, now) + answerMs, latestMs);
  }

  /** A change has waited for a reclaim or a commit since `startMs`. Its writer did not pause. */
  waited(startMs: number): void {
    const now = this.#c.timers.nowMs();
    this.#waitedMs += now - Math.max(startMs, this.#waitedUntilMs);
    this.#waitedUntilMs = now;
  }

  /** The time without those waits. */
  get #freeMs(): number {
    return this.#c.timers.nowMs() - this.#waitedMs;
  }
}
