import type { Clock } from '../../../ports/clock.ts';
import { nextPause, type Pause } from './pause.ts';

/** So many turns are judged together. */
const TURNS_JUDGED = 8;
/** Turns go on if each log entry has brought so many uses. A commit without turns brings one. */
const USES_PER_ENTRY_MIN = 2;

/** Pauses turns that save no commits. */
export class TurnYield {
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** Since the last judgement. */
  #counts = { turns: 0, entries: 0, uses: 0 };
  #pause: Pause | undefined;
  #mayRestart = true;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  get isPaused(): boolean {
    return this.#clock.nowMs() < (this.#pause?.untilMs ?? 0);
  }

  /** So many log entries have brought so many uses. They count only after a first turn. */
  add(entries: number, uses: number): void {
    if (this.#counts.turns === 0) return;
    this.#counts.entries += entries;
    this.#counts.uses += uses;
  }

  /** Forgets turns that have lacked a unit. It delays each judgement only once. */
  restart(): void {
    if (this.#mayRestart) this.#counts = { turns: 0, entries: 0, uses: 0 };
    this.#mayRestart = false;
  }

  /** A turn begins. Its grant costs as much as `grantEntries` log entries. */
  turned(grantEntries = 1, turnsJudged = TURNS_JUDGED): void {
    const { turns, entries, uses } = this.#counts;
    if (turns >= turnsJudged) {
      this.#counts = { turns: 0, entries: 0, uses: 0 };
      this.#mayRestart = true;
      if (uses < entries * USES_PER_ENTRY_MIN) {
        this.#pause = nextPause(this.#pause, this.#clock.nowMs());
        return;
      }
    }
    this.#counts.turns++;
    this.#counts.entries += grantEntries;
  }
}
