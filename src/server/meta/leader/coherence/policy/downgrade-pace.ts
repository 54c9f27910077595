import { deferred } from '../../../../../base/async.ts';
import { FILES_PER_COMMIT } from './grant-choice.ts';
import type { DowngradePolicy, LeaderView, ReaderActivity } from './policy.ts';

/**
 * After a read, an upgrade waits for the reader's next read, such as for the next part of a path.
 * It waits as long as another flush callback would take, within these limits.
 */
const READER_PAUSE_MS_MIN = 2;
const READER_PAUSE_MS_MAX = 10;
/** The limit of that wait for a reader that has been reading for at least as long. */
const STEADY_READER_PAUSE_MS_MAX = 30;
/**
 * The time slice of the readers, as a multiple of the flush callback, and its limits. Their first
 * requests only fetch the inodes that the last upgrade has recalled.
 */
const READERS_SLICE_FLUSHES = 8;
const READERS_SLICE_MS_MIN = 25;
const READERS_SLICE_MS_MAX = 100;
/** Consecutive waits without a new read, after which the reader probably waits for the holder. */
const VAIN_WAITS_MAX = 2;
/** After VAIN_WAITS_MAX, only one in this number of upgrades waits. */
const WAIT_PROBE_UPGRADES = 8;
/**
 * A reader that returns this soon after an upgrade was using its cache, such as for paths through
 * the directory. The leader cannot see that use otherwise.
 */
const PROMPT_RETURN_MS = 3;
/** A return is also prompt within this part of a flush callback. A slow link delays both. */
const PROMPT_RETURN_FLUSHES = 1 / 3;
/** Between these counts, each prompt return doubles the pause that the reader may make. */
const RETURNS_MIN = 2;
const RETURNS_MAX = 6;
/** The longest wait of an upgrade for reads in progress, which would have to begin again. */
const BEGUN_READS_MS = 250;
/** Ratio of the holder's time slice to the time that it has waited. */
const HOLDERS_SHARE = 3;
/** Waits of the holder up to this sum delay no reader. So an occasional reader never waits. */
const HOLDERS_FREE_WAIT_MS = 40;
/** A flush callback right behind an upgrade would take the directory before its use. */
const HOLDERS_SLICE_MS_MIN = 1;
/** The limit grows by the time that the readers have had, up to READERS_SLICE_MS_MAX. */
const HOLDERS_SLICE_MS_MAX = 100;
/** A shorter time slice ends before the holder could report a pause. */
const WATCHED_SLICE_MS_MIN = 8;
const POLL_MS = 1;
/** A holder with more consecutive upgrades is traversing a tree. */
export const CONSECUTIVE_UPGRADES_MAX = 3;
/** Extra inodes to upgrade on both sides of the named ones, for each consecutive upgrade. */
const NEIGHBOUR_INODES_PER_UPGRADE = 16;

/** Only the holder or the readers can go on without messages. So each side gets time slices. */
export class DowngradePace implements DowngradePolicy {
  readonly #timers: LeaderView['timers'];
  readonly #sharedFiles: (directory: number, most: number) => number;
  /** The holder has had its share of time at this moment. */
  #evenAtMs = Number.NEGATIVE_INFINITY;
  #upgradedMs = Number.NEGATIVE_INFINITY;
  #flushedMs = Number.NEGATIVE_INFINITY;
  #pauseMs = READER_PAUSE_MS_MIN;
  #sliceMs = READERS_SLICE_MS_MIN;
  #promptMs = PROMPT_RETURN_MS;
  #vainWaits = 0;
  /** Number of prompt returns of readers, less the late returns. */
  #returns = 0;
  #hasReturned = true;
  /** Resolved when the holder pauses in its slice. */
  #pause = deferred();
  #hasPaused = false;

  constructor({ timers, sharedFiles }: Pick<LeaderView, 'timers' | 'sharedFiles'>, holder: number) {
    this.#timers = timers;
    this.#sharedFiles = (directory, most) => sharedFiles(directory, holder, most);
  }

  flushed(sentMs: number): void {
    this.#flushedMs = this.#timers.nowMs();
    const tookMs = this.#flushedMs - sentMs;
    this.#pauseMs = Math.min(Math.max(tookMs, READER_PAUSE_MS_MIN), READER_PAUSE_MS_MAX);
    this.#promptMs = Math.max(PROMPT_RETURN_MS, PROMPT_RETURN_FLUSHES * tookMs);
    this.#sliceMs = Math.min(
      Math.max(READERS_SLICE_FLUSHES * tookMs, READERS_SLICE_MS_MIN),
      READERS_SLICE_MS_MAX,
    );
  }

  async readersSlice(shared: () => readonly ReaderActivity[]): Promise<void> {
    const timers = this.#timers;
    const startMs = timers.nowMs();
    const isBegun = ({ usedMs, readers }: ReaderActivity): boolean => readers > 0 || usedMs > startMs;
    const isInUse = (activity: ReaderActivity): boolean => this.#isInUse(activity, startMs);
    if (!shared().some(isInUse)) return;
    const isPatient = this.#vainWaits < VAIN_WAITS_MAX || this.#vainWaits % WAIT_PROBE_UPGRADES === 0;
    if (isPatient || shared().some(isBegun)) while (shared().some(isInUse)) await timers.sleep(POLL_MS);
    this.#vainWaits = shared().some(isBegun) ? 0 : this.#vainWaits + 1;
  }

  #isInUse({ usedMs, readers }: ReaderActivity, startMs: number): boolean {
    const now = this.#timers.nowMs();
    if (now - startMs >= BEGUN_READS_MS) return false;
    if (readers > 0) return true;
    // The readers have only had a pause of the holder, whose slice goes on.
    if (this.#hasPaused && startMs < this.#owedUntilMs) return false;
    // After many reads, a reader has a larger cache, and works from it for longer.
    const pauseMs = Math.max(this.#pauseMs, Math.min(usedMs - this.#flushedMs, STEADY_READER_PAUSE_MS_MAX));
    // A holder that asks only after the last read may be what the reader waits for.
    const doublings = usedMs > startMs ? Math.max(0, this.#returns - RETURNS_MIN) : 0;
    return (
      now - usedMs < pauseMs * 2 ** doublings && now - Math.max(startMs, this.#flushedMs) < this.#sliceMs
    );
  }

  /**
   * The directories that were downgraded just after and before the named ones. Readers and holders
   * traverse in similar orders. The recall costs at most about as much as one more upgrade.
   */
  alsoUpgraded(named: readonly number[], shared: () => readonly number[], consecutive: number): number[] {
    if (consecutive <= CONSECUTIVE_UPGRADES_MAX) return [];
    const all = shared();
    const from = all.findIndex((ino) => named.includes(ino));
    const most = Math.min(consecutive * NEIGHBOUR_INODES_PER_UPGRADE, FILES_PER_COMMIT);
    const neighbours: number[] = [];
    for (const step of [1, -1]) {
      for (let at = from + step, left = most; at >= 0 && at < all.length; at += step) {
        left -= 1 + this.#sharedFiles(all[at]!, left);
        if (left <= 0) break;
        neighbours.push(all[at]!);
      }
    }
    return neighbours;
  }

  holderWaited(startMs: number): number | undefined {
    const now = this.#timers.nowMs();
    const owedMs = Math.max(this.#evenAtMs - startMs, 0) + (now - startMs) * HOLDERS_SHARE;
    this.#upgradedMs = now;
    this.#hasReturned = false;
    const readersMs = Math.min(now - Math.max(startMs, this.#flushedMs), READERS_SLICE_MS_MAX);
    this.#evenAtMs =
      now + Math.min(owedMs, HOLDERS_FREE_WAIT_MS * HOLDERS_SHARE + HOLDERS_SLICE_MS_MAX + readersMs);
    this.#pause = deferred();
    this.#hasPaused = false;
    const sliceMs = Math.floor(this.#owedUntilMs - now);
    return sliceMs >= WATCHED_SLICE_MS_MIN ? sliceMs : undefined;
  }

  /** Readers may use the rest of the holder's slice, until it upgrades. */
  holderPaused(): void {
    this.#hasPaused = true;
    this.#pause.resolve();
  }

  get #owedUntilMs(): number {
    return this.#evenAtMs - HOLDERS_FREE_WAIT_MS * HOLDERS_SHARE;
  }

  holdersSlice(): Promise<void> | undefined {
    if (!this.#hasReturned) this.#returned(this.#timers.nowMs() - this.#upgradedMs);
    const endMs = Math.max(this.#owedUntilMs, this.#upgradedMs + HOLDERS_SLICE_MS_MIN);
    const leftMs = endMs - this.#timers.nowMs();
    if (leftMs <= 0 || this.#hasPaused) return undefined;
    return Promise.race([this.#timers.sleep(leftMs), this.#pause.promise]);
  }

  #returned(afterMs: number): void {
    this.#hasReturned = true;
    if (afterMs <= this.#promptMs) this.#returns = Math.min(this.#returns + 1, RETURNS_MAX);
    else this.#returns = afterMs > this.#sliceMs ? 0 : Math.max(this.#returns - 1, 0);
  }
}
