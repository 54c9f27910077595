import { LruMap } from '../../../../base/lru-map.ts';
import { isCreated, loneFile } from '../../../../core/namespace/change-set.ts';
import { BUSY_DIRECTORIES_MAX } from '../../../../core/namespace/lending.ts';
import type { ChangeSet } from '../../../../core/namespace/types.ts';
import { FILES_HELD_MAX } from '../../../limits.ts';
import type { HolderFacts } from './policy.ts';

/** Duration of write-through after an upgrade. The next upgrade shows whether readers remain. */
export const WRITE_THROUGH_MS = 2_000;
/** Number of consecutive upgrades that indicate a steady reader. */
const UPGRADES_MIN = 3;
/** Longest gap between consecutive upgrades. It exceeds the time slices of holder and reader. */
const UPGRADE_GAP_MS_MAX = 400;
/** A slow writer pauses for the duration of a commit. This is the number of pauses it may omit. */
const BURST_CHANGES_MAX = 3;

interface Contest {
  /** Number of consecutive upgrades. */
  upgrades: number;
  upgradedMs: number;
  /** Time of the last change that found the unit Shared. */
  sharedMs: number;
  /** When a slow writer would have made all changes so far, as a value of `#freeMs`. */
  dueMs: number;
}

/**
 * The part of the default policy that chooses between an upgrade and a commit. An upgrade stops the
 * readers, and may recall all files. A commit recalls only changed inodes, but the writer waits.
 */
export class WriteThroughPolicy {
  protected readonly facts: HolderFacts;
  /** For each file, the time at which a change of only that file has last caused an upgrade. */
  readonly #files = new LruMap<number, number>(FILES_HELD_MAX / 2);
  readonly #directories = new LruMap<number, Contest>(BUSY_DIRECTORIES_MAX);
  #newestFile = 0;
  #waitedMs = 0;
  #waitedUntilMs = 0;

  constructor(facts: HolderFacts) {
    this.facts = facts;
  }

  writesThrough(changes: ChangeSet, unit: number, isSynced: boolean): boolean {
    const file = loneFile(changes);
    if (file === unit && !isSynced) return false;
    const now = this.facts.timers.nowMs();
    // After a few commits, the leader delegates a log or a database by itself.
    const fileMs = file === undefined ? undefined : this.#files.peek(file);
    if (fileMs !== undefined && now - fileMs < WRITE_THROUGH_MS) return true;
    const known = this.#directories.get(unit);
    const goesOn = known !== undefined && now - known.sharedMs <= UPGRADE_GAP_MS_MAX;
    const contest = goesOn ? known : { upgrades: 0, upgradedMs: now, sharedMs: now, dueMs: 0 };
    this.#directories.set(unit, contest);
    contest.sharedMs = now;
    const isRead = contest.upgrades >= UPGRADES_MIN && now - contest.upgradedMs < WRITE_THROUGH_MS;
    if (isRead && contest.dueMs - this.#freeMs < BURST_CHANGES_MAX * this.facts.log.answerMs) {
      this.countChange(changes, unit);
      return true;
    }
    contest.upgrades++;
    contest.upgradedMs = now;
    if (file !== undefined) this.#files.set(file, now);
    return false;
  }

  protected countChange(changes: ChangeSet, directory: number): void {
    const contest = this.#directories.peek(directory);
    // The commit that makes a file also delegates it. So its content would cost no further commit.
    if (contest === undefined || loneFile(changes) === this.#newestFile) return;
    this.#newestFile = changes.inodes.find(isCreated)?.attr.ino ?? this.#newestFile;
    const [now, { answerMs }] = [this.#freeMs, this.facts.log];
    const latestMs = now + BURST_CHANGES_MAX * answerMs + UPGRADE_GAP_MS_MAX;
    contest.dueMs = Math.min(Math.max(contest.dueMs, now) + answerMs, latestMs);
  }

  waited(startMs: number): void {
    const now = this.facts.timers.nowMs();
    this.#waitedMs += now - Math.max(startMs, this.#waitedUntilMs);
    this.#waitedUntilMs = now;
  }

  /** The clock without the waits for upgrades and commits, which are no pauses of the writer. */
  get #freeMs(): number {
    return this.facts.timers.nowMs() - this.#waitedMs;
  }
}
