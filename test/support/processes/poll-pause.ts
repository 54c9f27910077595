import { setTimeout as sleep } from 'node:timers/promises';

const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 1_000;
const PAUSE_FACTOR_MIN = 4;
const PAUSE_FACTOR_PER_SECOND = 4;

/**
 * The pause after a look that began at `lookMs`, in a wait that began at `waitMs`. Both are times
 * of performance.now(). The pause grows with the cost of the look, so that a wait leaves the cores
 * to the work that it waits for. It also grows with the length of the wait, because a long wait is
 * for a timer of the product.
 */
export function pollPause(lookMs: number, waitMs: number): Promise<void> {
  const nowMs = performance.now();
  const factor = PAUSE_FACTOR_MIN + (PAUSE_FACTOR_PER_SECOND * (lookMs - waitMs)) / 1_000;
  return sleep(Math.min(PAUSE_MS_MIN + factor * (nowMs - lookMs), PAUSE_MS_MAX));
}
