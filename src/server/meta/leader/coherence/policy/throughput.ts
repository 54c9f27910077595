import type { Clock } from '../../../../../ports/clock.ts';
import { handOverPart } from './slice-length.ts';
import { BUSY_MS } from './units.ts';

/** Number of log entries that a measurement skips. They have waited for the change of mode. */
const ENTRIES_SKIPPED = 12;
/** Number of further log entries from which a measurement counts. They span several slices. */
const ENTRIES_MEASURED_MIN = 36;
/** Number of stalls that predict the slices. The first ones wait behind other writers' commits. */
const STALLS_TIMED_MIN = 2;
/** Time slices make each writer wait for the others. So they must bring this speed-up. */
const SPEED_UP_MIN = 1.1;
/**
 * The relative error of a measurement is about this number, divided by the root of its log entries.
 * Commits are judged after each entry, so a chance slowdown would otherwise resume the slices.
 */
const ERROR_FACTOR = 2.5;
/** The throughput of commits is measured again after this time, because the load changes. */
export const COMMITS_KNOWN_MS = 5_000;

/** Measures directory entries changed per millisecond. An idle time starts it anew. */
class Meter {
  #logEntries = 0;
  #changes = 0;
  #startMs = 0;
  #lastMs = 0;

  /** Undefined until enough log entries were added. */
  get perMs(): number | undefined {
    if (this.#logEntries < ENTRIES_SKIPPED + ENTRIES_MEASURED_MIN) return undefined;
    return this.#changes / (this.#lastMs - this.#startMs);
  }

  /** The relative error of `perMs`. */
  get error(): number {
    return ERROR_FACTOR / Math.sqrt(this.#logEntries - ENTRIES_SKIPPED);
  }

  add(changes: number, nowMs: number): void {
    if (nowMs - this.#lastMs > BUSY_MS) this.#logEntries = 0;
    this.#lastMs = nowMs;
    this.#changes += changes;
    if (++this.#logEntries > ENTRIES_SKIPPED) return;
    this.#changes = 0;
    this.#startMs = nowMs;
  }
}

/**
 * Compares the throughput of time slices and of plain commits, for writers that sync each file.
 *
 * Slices need fewer log entries, but only their holder works. Which mode is faster depends on the
 * link, the disks and the processors. Both modes change the same directory entries.
 */
export class Throughput {
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** Measures the present mode. */
  #meter = new Meter();
  #stalls = { count: 0, perMsMax: 0 };
  #slicesPerMs = 0;
  /** Set while the slices run because commits were slower. */
  #commits: { readonly perMs: number; readonly atMs: number } | undefined;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  get canPredict(): boolean {
    return this.#stalls.count >= STALLS_TIMED_MIN;
  }

  get hasResumedSlices(): boolean {
    return this.#commits !== undefined;
  }

  /** Whether resumed slices are faster than the commits were, and that figure is recent. */
  get favoursSlices(): boolean {
    if (this.#commits === undefined) return false;
    const { perMs, atMs } = this.#commits;
    const isFaster = (this.#meter.perMs ?? Number.POSITIVE_INFINITY) >= perMs * SPEED_UP_MIN;
    return isFaster && this.#clock.nowMs() - atMs <= COMMITS_KNOWN_MS;
  }

  /** A log entry has changed directory entries. A stall came `stallMs` after the batch before. */
  add(changes: number, stallMs: number | undefined): void {
    this.#meter.add(changes, this.#clock.nowMs());
    if (!stallMs) return;
    this.#stalls.count++;
    this.#stalls.perMsMax = Math.max(this.#stalls.perMsMax, changes / stallMs);
  }

  /** The slices pause. If they were too few to measure, the holder's speed predicts them. */
  pause(writers: number): void {
    const predicted = this.#stalls.perMsMax / (1 + handOverPart(writers));
    this.#slicesPerMs = this.hasResumedSlices ? (this.#meter.perMs ?? predicted) : predicted;
    this.#commits = undefined;
    this.#stalls = { count: 0, perMsMax: 0 };
    this.#meter = new Meter();
  }

  /** Returns true if the commits of this pause are slower than the slices. These then resume. */
  tryResume(): boolean {
    const { perMs, error } = this.#meter;
    if (perMs === undefined || perMs * Math.max(SPEED_UP_MIN, 1 + error) > this.#slicesPerMs) return false;
    this.#commits = { perMs, atMs: this.#clock.nowMs() };
    this.#meter = new Meter();
    return true;
  }
}
