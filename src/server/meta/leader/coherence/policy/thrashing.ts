import type { Clock } from '../../../../../ports/clock.ts';
import { endedPause, LOSS_PAUSE_MS_MIN, nextPause, type Pause } from './pause.ts';
import { Throughput } from './throughput.ts';

/** Number of time slices that are judged together. */
const SLICES_JUDGED = 8;
/** Time slices thrash below this number of uses for each log entry. A plain commit has one use. */
const USES_PER_ENTRY_MIN = 2;
/** Once stalls have lost this number of uses, the slices are judged at once. */
const LOST_USES_MAX = 4;
/** That judgement waits for the holder's speed, but only up to this slice. */
const STALLED_SLICES_MAX = 3;

const noCounts = () => ({ slices: 0, entries: 0, uses: 0, lostUses: 0 });

/**
 * Pauses time slices that save no commits.
 *
 * A slice needs only one batch. A stall is a further batch that writes a file. The holder waits for
 * it, mostly in fsync(2). Without slices, each writer could have made a commit in that time.
 * That holds only while commits do not slow each other. So `Throughput` may end such a pause.
 */
export class ThrashingGuard {
  /** It judges units with different writers. Most slices then bring only a part of the units. */
  isMixed = false;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #throughput: Throughput;
  /** The counts since the last judgement. */
  #counts = noCounts();
  #pause: Pause | undefined;
  #hasStalled = false;
  /** Number of writers at the last stall. */
  #writers = 1;
  #mayRestart = true;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
    this.#throughput = new Throughput(clock);
  }

  get isPaused(): boolean {
    return this.#clock.nowMs() < (this.#pause?.untilMs ?? 0);
  }

  get isPausedByStalls(): boolean {
    return this.#hasStalled && this.isPaused;
  }

  /** Whether the slices run in spite of stalls, because commits were slower. */
  get hasResumed(): boolean {
    return this.#throughput.favoursSlices;
  }

  /** Counts log entries and the uses in them, from the first time slice on. */
  add(entries: number, uses: number): void {
    if (this.#counts.slices === 0) return;
    this.#counts.entries += entries;
    this.#counts.uses += uses;
  }

  /** Times a log entry with `changes` of directory entries. See `Throughput.add`. */
  measure(changes: number, stallMs: number | undefined): void {
    if (changes === 0) return;
    this.#throughput.add(changes, stallMs);
    if (!this.isPausedByStalls || !this.#throughput.tryResume()) return;
    this.#pause = endedPause(this.#pause!, this.#clock.nowMs());
  }

  /** Members wait for a holder that stalls. Its delegation counts as the first slice. */
  beginWithHolder(): void {
    if (this.#counts.slices === 0) this.sliceBegan();
  }

  /** `add` for a stall. It costs a use for each of the `writers` that waits. */
  addStall(writers: number, uses: number): void {
    this.#writers = writers;
    if (this.#throughput.hasResumedSlices && writers > 1) {
      this.add(0, uses);
      if (!this.hasResumed) this.#judge(true);
      return;
    }
    this.add(Math.max(1, (writers - 1) / USES_PER_ENTRY_MIN), uses);
    if (this.#counts.slices === 0 || writers < 2) return;
    this.#counts.lostUses += writers - uses;
    const isKnown = this.#throughput.canPredict || this.#counts.slices >= STALLED_SLICES_MAX;
    if (isKnown && this.#counts.lostUses >= LOST_USES_MAX && this.#thrashes) this.#judge();
  }

  /** Forgets slices that have lacked a unit, but not their stalls. It works once per judgement. */
  restart(): void {
    if (this.#mayRestart) this.#counts = { ...noCounts(), lostUses: this.#counts.lostUses };
    this.#mayRestart = false;
  }

  /** A slice begins. Its grant costs as much as `grantEntries` log entries. */
  sliceBegan(grantEntries = 1, slicesJudged = SLICES_JUDGED * (this.isMixed ? 2 : 1)): void {
    if (this.#counts.slices >= slicesJudged) this.#judge();
    if (this.isPaused) return;
    this.#counts.slices++;
    this.#counts.entries += grantEntries;
  }

  get #thrashes(): boolean {
    return this.#counts.uses < this.#counts.entries * USES_PER_ENTRY_MIN;
  }

  #judge(pauses = this.#thrashes): void {
    if (pauses) {
      const { entries, uses, lostUses } = this.#counts;
      this.#hasStalled = lostUses >= LOST_USES_MAX || this.#throughput.hasResumedSlices;
      this.#throughput.pause(this.#writers);
      // The first slices of a queue can be that poor by chance.
      const hasLost = this.#hasStalled || (uses < entries && this.#pause !== undefined);
      this.#pause = nextPause(this.#pause, this.#clock.nowMs(), hasLost ? LOSS_PAUSE_MS_MIN : undefined);
    }
    this.#counts = noCounts();
    this.#mayRestart = true;
  }
}
