import { DELEGATION_PAUSE_MS_MAX, DELEGATION_PAUSE_MS_MIN } from '../../../limits.ts';

/**
 * The shortest pause of grants that were slower than plain commits. Each try loses 0.1 s or more.
 */
export const LOSS_PAUSE_MS_MIN = 4_000;

/** A time without grants. */
export interface Pause {
  readonly untilMs: number;
  readonly lengthMs: number;
}

/** A pause from `nowMs` on. It is twice as long as the last one if that has ended lately. */
export function nextPause(
  last: Pause | undefined,
  nowMs: number,
  lengthMsMin = DELEGATION_PAUSE_MS_MIN,
): Pause {
  const recent = last !== undefined && nowMs < last.untilMs + DELEGATION_PAUSE_MS_MAX;
  const lengthMs = Math.max(lengthMsMin, recent ? Math.min(last.lengthMs * 2, DELEGATION_PAUSE_MS_MAX) : 0);
  return { untilMs: nowMs + lengthMs, lengthMs };
}

/** The length of the pause is kept, so the next pause still doubles. */
export const endedPause = (pause: Pause, nowMs: number): Pause => ({ ...pause, untilMs: nowMs });
