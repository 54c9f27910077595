import { KIB } from '../../../base/limits.ts';
import type { RaftEntry } from '../../../gen/ringfs/v1/raft.ts';
import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import { APPLY_BURST_MS_MAX, APPLY_BURST_PAUSE_MS, APPLY_DELAY_MS } from '../limits.ts';

/** A longer entry has about twenty changes or more, or content. */
const SHORT_ENTRY_BYTES_MAX = KIB;

/**
 * The time for which a follower gathers committed entries. It waits for the end of a burst of long
 * entries, such as those of `rm -r`. Its acknowledgements are prompt meanwhile, and a mount on the
 * same machine has the cores.
 */
export class ApplyDelay {
  readonly #timers: Timers;
  readonly #onEnd: () => void;
  #timer: TimerHandle | undefined;
  #latestMs = 0;

  /** `onEnd` must call `cancel`. */
  constructor(timers: Timers, onEnd: () => void) {
    this.#timers = timers;
    this.#onEnd = onEnd;
  }

  /** Begins the delay, or extends it if the queue `hasRoom` for more of a burst. */
  add(entries: readonly RaftEntry[], hasRoom: boolean): void {
    const timers = this.#timers;
    if (this.#timer === undefined) {
      this.#latestMs = timers.nowMs() + APPLY_BURST_MS_MAX;
      this.#timer = timers.after(APPLY_DELAY_MS, this.#onEnd);
    } else if (hasRoom && entries.some(({ data }) => data.length > SHORT_ENTRY_BYTES_MAX)) {
      const leftMs = this.#latestMs - timers.nowMs();
      if (leftMs <= 0) return;
      this.#timer.cancel();
      this.#timer = timers.after(Math.min(APPLY_BURST_PAUSE_MS, leftMs), this.#onEnd);
    }
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
