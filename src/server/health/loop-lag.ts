/** Five seconds of ticks. */
const TICKS_AVERAGED = 20;
/** A tick that is so late shows that the process has stood still. */
const STALL_MS = 500;
/** So one long pause, as of a virtual machine, does not make a process slow. */
const LATE_MS_MAX = 2_000;

/** How late the timers of this process are. A busy process sees all its disks and peers as slow. */
export class LoopLag {
  readonly #lateMs: number[] = [];
  #runsSinceMs = Number.NEGATIVE_INFINITY;
  #dueMs = Number.POSITIVE_INFINITY;

  tick(nowMs: number, nextDueMs: number): void {
    const lateMs = Math.max(0, nowMs - this.#dueMs);
    if (this.#lateMs.push(Math.min(lateMs, LATE_MS_MAX)) > TICKS_AVERAGED) this.#lateMs.shift();
    if (lateMs >= STALL_MS) this.#runsSinceMs = nowMs;
    this.#dueMs = nextDueMs;
  }

  get lagMs(): number {
    return Math.round(this.#lateMs.reduce((sum, ms) => sum + ms, 0) / Math.max(1, this.#lateMs.length));
  }

  /** The time since the last stall of the process. */
  runningMs(nowMs: number): number {
    return nowMs - this.#dueMs >= STALL_MS ? 0 : nowMs - this.#runsSinceMs;
  }
}
