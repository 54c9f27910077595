import type { Clock } from '../../../../../ports/clock.ts';
import { nextPause, type Pause } from './pause.ts';

/** Number of time slices that are judged together. */
const SLICES_JUDGED = 8;
/** Time slices thrash below this number of uses for each log entry. A plain commit has one use. */
const USES_PER_ENTRY_MIN = 2;

/** Pauses time slices that save no commits. */
export class ThrashingGuard {
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** The counts since the last judgement. */
  #counts = { slices: 0, entries: 0, uses: 0 };
  #pause: Pause | undefined;
  #mayRestart = true;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  get isPaused(): boolean {
    return this.#clock.nowMs() < (this.#pause?.untilMs ?? 0);
  }

  /** Counts log entries and the uses in them, from the first time slice on. */
  add(entries: number, uses: number): void {
    if (this.#counts.slices === 0) return;
    this.#counts.entries += entries;
    this.#counts.uses += uses;
  }

  /** Forgets slices that have lacked a unit. It delays each judgement only once. */
  restart(): void {
    if (this.#mayRestart) this.#counts = { slices: 0, entries: 0, uses: 0 };
    this.#mayRestart = false;
  }

  /** A slice begins. Its grant costs as much as `grantEntries` log entries. */
  sliceBegan(grantEntries = 1, slicesJudged = SLICES_JUDGED): void {
    const { slices, entries, uses } = this.#counts;
    if (slices >= slicesJudged) {
      this.#counts = { slices: 0, entries: 0, uses: 0 };
      this.#mayRestart = true;
      if (uses < entries * USES_PER_ENTRY_MIN) {
        this.#pause = nextPause(this.#pause, this.#clock.nowMs());
        return;
      }
    }
    this.#counts.slices++;
    this.#counts.entries += grantEntries;
  }
}
