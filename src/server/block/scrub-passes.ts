import { type JobStatus, type ScrubPass, ScrubPosition } from '../../gen/ringfs/v1/block.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { type JobPositions, JobProgress, StoredPosition } from '../../ports/long-job.ts';
import { SCRUB_PAUSE_MS_MIN, SCRUB_PERIOD_MS } from './limits.ts';

interface ScrubPassesComponents {
  readonly positions: JobPositions;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** The present pass of the scrubber, the last one, and the time of the next. All are stored. */
export class ScrubPasses {
  readonly #c: ScrubPassesComponents;
  readonly #intervalMs: number | undefined;
  readonly #stored: StoredPosition<ScrubPosition>;
  #position: ScrubPosition | undefined;
  #progress: JobProgress | undefined;
  /** Up to this time, `tookMs` of the present pass has been counted. */
  #countedMs = 0;
  /** When the next pass begins or the present one goes on. Infinite until `load` has succeeded. */
  dueMs = Number.POSITIVE_INFINITY;

  /** `intervalMs`: the pause between two passes. Default: a pass begins each week. */
  constructor(components: ScrubPassesComponents, intervalMs: number | undefined) {
    this.#c = components;
    this.#intervalMs = intervalMs;
    this.#stored = new StoredPosition(components, 'scrub', ScrubPosition);
  }

  get present(): Readonly<ScrubPass> | undefined {
    return this.#position?.present;
  }

  get last(): (Readonly<ScrubPass> & { readonly endedSec: number }) | undefined {
    const { last, restingSinceSec = 0 } = this.#position ?? {};
    return last && { ...last, endedSec: restingSinceSec };
  }

  job(slowed: boolean): JobStatus | undefined {
    return this.#progress?.status('scrub', slowed);
  }

  /** Only the first call that succeeds has an effect. Throws BlockStoreError. */
  async load(): Promise<void> {
    if (this.#position !== undefined) return;
    const stored = await this.#stored.load();
    // Two calls may overlap.
    if (this.#position !== undefined) return;
    this.#position = stored ?? { restingSinceSec: this.#nowSec };
    this.#plan(this.#position);
    if (stored === undefined) await this.save();
  }

  /** The next pass begins at once, and from the first block. */
  beginAnew(): void {
    if (this.#position !== undefined) this.#position.present = undefined;
    this.#progress = undefined;
    this.dueMs = this.#c.timers.nowMs();
  }

  /** The present pass, or else a new one. The caller changes it, and then calls `advanced`. */
  open(totalBytes: number): ScrubPass {
    const { timers } = this.#c;
    const position = this.#position!;
    position.present ??= { beganSec: this.#nowSec, totalBytes, bytes: 0, blocks: 0, bad: 0, tookMs: 0 };
    this.#progress = new JobProgress(timers, position.present.totalBytes, position.present.bytes);
    this.#countedMs = timers.nowMs();
    return position.present;
  }

  async advanced(pass: ScrubPass): Promise<void> {
    this.#countTime(pass);
    if (this.#progress !== undefined) this.#progress.doneBytes = pass.bytes;
    await this.#stored.saveIfDue(this.#position!);
  }

  async end(pass: ScrubPass): Promise<void> {
    this.#countTime(pass);
    this.#progress = undefined;
    this.#position = { last: pass, restingSinceSec: this.#nowSec };
    this.#plan(this.#position);
    await this.save();
  }

  /** Never rejects. */
  async save(): Promise<void> {
    if (this.#position !== undefined) await this.#stored.save(this.#position);
  }

  #countTime(pass: ScrubPass): void {
    const nowMs = this.#c.timers.nowMs();
    pass.tookMs += Math.round(nowMs) - Math.round(this.#countedMs);
    this.#countedMs = nowMs;
  }

  get #nowSec(): number {
    return this.#c.timers.wallTime().sec;
  }

  /** The wall clock may have been wrong, so no pause is longer than a whole one. */
  #plan({ present, last, restingSinceSec }: ScrubPosition): void {
    const tookMs = last === undefined ? SCRUB_PERIOD_MS : Math.max(0, restingSinceSec - last.beganSec) * 1000;
    const pauseMs = this.#intervalMs ?? Math.max(SCRUB_PAUSE_MS_MIN, SCRUB_PERIOD_MS - tookMs);
    const restedMs = Math.max(0, this.#nowSec - restingSinceSec) * 1000;
    this.dueMs = this.#c.timers.nowMs() + (present === undefined ? pauseMs - restedMs : 0);
  }
}
