import { setTimeout as sleep } from 'node:timers/promises';

const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 750;
const PAUSE_FACTOR = 4;

/**
 * The pause after a look that began at `beganMs`, by performance.now(). It grows with the cost of
 * the look, so that a wait leaves the cores to the work that it waits for.
 */
export function pollPause(beganMs: number): Promise<void> {
  return sleep(Math.min(PAUSE_MS_MIN + PAUSE_FACTOR * (performance.now() - beganMs), PAUSE_MS_MAX));
}
