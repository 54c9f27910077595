import type { TimerHandle } from '../../ports/clock.ts';

/** A timer is young for at most this long. Only timers with twice this delay can be young. */
const YOUNG_MS = 20;

class YoungTimer implements TimerHandle {
  readonly #dueMs: number;
  #callback: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(dueMs: number, callback: () => void) {
    this.#dueMs = dueMs;
    this.#callback = callback;
  }

  cancel(): void {
    this.#callback = undefined;
    if (this.#timer !== undefined) clearTimeout(this.#timer);
  }

  start(nowMs: number): void {
    if (this.#callback === undefined) return;
    this.#timer = setTimeout(this.#callback, Math.max(1, Math.ceil(this.#dueMs - nowMs))).unref();
  }
}

let young: YoungTimer[] = [];
let lastMs = Number.NEGATIVE_INFINITY;

function startYoung(): void {
  const nowMs = performance.now();
  for (const timer of young) timer.start(nowMs);
  young = [];
}

/**
 * Calls `callback` after `delayMs`, and keeps no process alive.
 *
 * Most timers are time limits, and are cancelled within a millisecond. While timers come in quick
 * succession, each gets a timer of Node.js only after YOUNG_MS, if it is still needed then.
 */
export function startTimer(delayMs: number, callback: () => void): TimerHandle {
  const nowMs = performance.now();
  const isBusy = nowMs - lastMs < YOUNG_MS;
  lastMs = nowMs;
  if (!isBusy || delayMs < 2 * YOUNG_MS) {
    // Node.js prints a warning for a time limit that has passed already.
    const started = setTimeout(callback, Math.max(0, delayMs)).unref();
    return { cancel: () => clearTimeout(started) };
  }
  const timer = new YoungTimer(nowMs + delayMs, callback);
  if (young.push(timer) === 1) setTimeout(startYoung, YOUNG_MS).unref();
  return timer;
}
