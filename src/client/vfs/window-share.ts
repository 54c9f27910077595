import type { Clock } from '../../ports/clock.ts';

/** A stream that has not read for this long needs no share. */
const PAUSE_MS = 2_000;

/**
 * Divides the room for prefetched blocks among the sequential streams of a mount. Otherwise many
 * streams would displace each other's blocks from the cache before these are read.
 */
export class WindowShare {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #roomBytes: number;
  /** The time of each stream's last read, in that order. */
  readonly #streams = new Map<object, number>();

  constructor(clock: Pick<Clock, 'nowMs'>, roomBytes: number) {
    this.#clock = clock;
    this.#roomBytes = roomBytes;
  }

  /** The stream reads now. Returns the most bytes that may be fetched ahead of it. */
  bytesFor(stream: object): number {
    const nowMs = this.#clock.nowMs();
    this.#streams.delete(stream);
    this.#streams.set(stream, nowMs);
    for (const [other, readMs] of this.#streams) {
      if (nowMs - readMs < PAUSE_MS) break;
      this.#streams.delete(other);
    }
    return this.#roomBytes / this.#streams.size;
  }

  end(stream: object): void {
    this.#streams.delete(stream);
  }
}
