import type { Clock } from '../../../../../ports/clock.ts';
import { LOSS_PAUSE_MS_MIN, nextPause, type Pause } from './pause.ts';

/** Number of time slices that are judged together. */
const SLICES_JUDGED = 8;
/** Time slices thrash below this number of uses for each log entry. A plain commit has one use. */
const USES_PER_ENTRY_MIN = 2;
/** A slice needs one batch. A holder that sends this many with one file syncs each file. */
const SYNCS_PER_SLICE_MAX = 3;

const noCounts = () => ({ slices: 0, entries: 0, uses: 0 });

/** Pauses time slices that save no commits. */
export class ThrashingGuard {
  /** It judges units with different writers. Most slices then bring only a part of the units. */
  isMixed = false;
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** The counts since the last judgement. */
  #counts = noCounts();
  #pause: Pause | undefined;
  #mayRestart = true;
  #syncsInSlice = 0;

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

  /**
   * The holder has sent a batch with one file, while other writers wait. If it syncs each file,
   * the slices pause at once, because the others could commit during its fsync(2).
   */
  synced(): void {
    if (this.#counts.slices === 0 || ++this.#syncsInSlice < SYNCS_PER_SLICE_MAX) return;
    this.#pause = nextPause(this.#pause, this.#clock.nowMs(), LOSS_PAUSE_MS_MIN);
    this.#counts = noCounts();
  }

  /** The holder has changed a unit that it lacks. That change, and no sync, has sent its batch. */
  committedOutside(): void {
    this.#syncsInSlice = 0;
  }

  /** Forgets slices that have lacked a unit. It works once per judgement. */
  restart(): void {
    if (this.#mayRestart) this.#counts = noCounts();
    this.#mayRestart = false;
  }

  /** A slice begins. Its grant is a log entry. */
  sliceBegan(): void {
    this.#syncsInSlice = 0;
    if (this.#counts.slices >= SLICES_JUDGED * (this.isMixed ? 2 : 1)) this.#judge();
    if (this.isPaused) return;
    this.#counts.slices++;
    this.#counts.entries++;
  }

  #judge(): void {
    const { entries, uses } = this.#counts;
    if (uses < entries * USES_PER_ENTRY_MIN) {
      // The first slices of a queue can be that poor by chance.
      const hasLost = uses < entries && this.#pause !== undefined;
      this.#pause = nextPause(this.#pause, this.#clock.nowMs(), hasLost ? LOSS_PAUSE_MS_MIN : undefined);
    }
    this.#counts = noCounts();
    this.#mayRestart = true;
  }
}
