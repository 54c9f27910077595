/**
 * What the long jobs share: a pace, a progress with an estimated end, and a stored
 * position. A job of a block node runs as a `Chore`. See docs/internals/blocks.md.
 */

import type { AbortSignalLike } from '../base/abort.ts';
import { RateLimiter } from '../base/rate-limiter.ts';
import type { JobRates } from '../core/space/job-rates.ts';
import type { JobStatus } from '../gen/ringfs/v1/block.ts';
import type { ClientWaits } from './client-waits.ts';
import type { Clock, Timers } from './clock.ts';
import type { Logger } from './logger.ts';

/** An estimate from a shorter time would be a guess. */
const ESTIMATE_AFTER_MS = 2_000;
/** A kill repeats at most this much of a job. */
export const SAVE_INTERVAL_MS = 1_000;

/** Limits a job to its full rate, and to less while clients wait longer. */
export class JobPace extends RateLimiter {
  readonly #waits: ClientWaits;
  readonly #rates: () => JobRates;

  constructor(
    { timers, waits }: { readonly timers: Timers; readonly waits: ClientWaits },
    rates: () => JobRates,
  ) {
    super(timers);
    this.#waits = waits;
    this.#rates = rates;
  }

  get rates(): JobRates {
    return this.#rates();
  }

  /** True while the job gives way to clients. */
  get isSlowed(): boolean {
    return this.bytesPerSecond < this.rates.full;
  }

  override get bytesPerSecond(): number {
    const { least, full } = this.rates;
    return Math.round(Math.max(least, full * this.#waits.share));
  }

  override async take(bytes: number, signal?: AbortSignalLike): Promise<void> {
    await super.take(bytes, signal);
    const { restMs } = this.#waits;
    if (restMs > 0) await this.timers.sleep(Math.ceil(restMs), signal as AbortSignal | undefined);
    this.#waits.jobWorks();
  }
}

/** Estimates the end of a run from its mean speed in this process. */
export class JobProgress {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #startMs: number;
  readonly #startBytes: number;
  doneBytes: number;
  /** It may change during the run. */
  totalBytes: number;

  /** `doneBytes`: what the run has done before a restart. */
  constructor(clock: Pick<Clock, 'nowMs'>, totalBytes: number, doneBytes: number = 0) {
    this.#clock = clock;
    this.#startMs = clock.nowMs();
    this.#startBytes = doneBytes;
    this.doneBytes = doneBytes;
    this.totalBytes = totalBytes;
  }

  status(name: string, slowed: boolean): JobStatus {
    const { doneBytes } = this;
    const totalBytes = Math.max(this.totalBytes, doneBytes);
    const [tookMs, bytes] = [this.#clock.nowMs() - this.#startMs, doneBytes - this.#startBytes];
    const isKnown = tookMs >= ESTIMATE_AFTER_MS && bytes > 0;
    const remainingMs = isKnown ? Math.round(((totalBytes - doneBytes) * tookMs) / bytes) : undefined;
    return { name, doneBytes, totalBytes, remainingMs, slowed };
  }
}

/** Keeps the positions of jobs across restarts. A position may be lost, or be an older one. */
export interface JobPositions {
  position(job: string): Promise<Uint8Array | undefined>;
  setPosition(job: string, position: Uint8Array): Promise<void>;
}

interface Codec<Position> {
  encode(position: Position): { finish(): Uint8Array };
  decode(bytes: Uint8Array): Position;
}

interface StoredPositionComponents {
  readonly positions: JobPositions;
  readonly timers: Pick<Clock, 'nowMs'>;
  readonly logger: Logger;
}

/** The position of one job. */
export class StoredPosition<Position> {
  readonly #c: StoredPositionComponents;
  readonly #job: string;
  readonly #codec: Codec<Position>;
  #savedMs = Number.NEGATIVE_INFINITY;

  constructor(components: StoredPositionComponents, job: string, codec: Codec<Position>) {
    this.#c = components;
    this.#job = job;
    this.#codec = codec;
  }

  /** Throws the errors of the store. */
  async load(): Promise<Position | undefined> {
    const bytes = await this.#c.positions.position(this.#job);
    return bytes && this.#codec.decode(bytes);
  }

  /** Never rejects: a job goes on beside a full disk, and only repeats more after a restart. */
  async save(position: Position): Promise<void> {
    const { positions, timers, logger } = this.#c;
    this.#savedMs = timers.nowMs();
    try {
      await positions.setPosition(this.#job, this.#codec.encode(position).finish());
    } catch (error) {
      logger.debug({ err: error, job: this.#job }, 'the position of a job was not saved');
    }
  }

  /** For each step of a job. Most calls write nothing. */
  async saveIfDue(position: Position): Promise<void> {
    if (this.#c.timers.nowMs() - this.#savedMs >= SAVE_INTERVAL_MS) await this.save(position);
  }
}
