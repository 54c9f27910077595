import type { Timers } from '../../../ports/clock.ts';

export interface Pace {
  /** The pause is so many times as long as the step. */
  readonly factor: number;
  readonly pauseMsMax: number;
}

/**
 * Pauses after a step of background work that began at `startMs`. A busy cluster makes the step
 * slow, and so the pause long. Rejects when `signal` is aborted.
 */
export function pauseAfterStep(
  { timers, signal }: { readonly timers: Timers; readonly signal: AbortSignal },
  startMs: number,
  { factor, pauseMsMax }: Pace,
): Promise<void> {
  return timers.sleep(Math.min(factor * (timers.nowMs() - startMs), pauseMsMax), signal);
}
