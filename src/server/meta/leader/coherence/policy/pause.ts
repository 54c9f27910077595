import { DELEGATION_PAUSE_MS_MAX, DELEGATION_PAUSE_MS_MIN } from '../../../limits.ts';

/** A time in which a directory is not delegated. */
export interface Pause {
  readonly untilMs: number;
  readonly lengthMs: number;
}

/** A pause from `nowMs` on. It is twice as long as the last one if that has ended lately. */
export function nextPause(last: Pause | undefined, nowMs: number): Pause {
  const recent = last !== undefined && nowMs < last.untilMs + DELEGATION_PAUSE_MS_MAX;
  const lengthMs = recent ? Math.min(last.lengthMs * 2, DELEGATION_PAUSE_MS_MAX) : DELEGATION_PAUSE_MS_MIN;
  return { untilMs: nowMs + lengthMs, lengthMs };
}
