import type { Time } from '../../gen/ringfs/v1/namespace.ts';
import { fail } from './context.ts';

/**
 * The decoder of the wire format refuses larger seconds, and with them the whole message. So only a
 * client meets this limit, when it answers a change ahead of the cluster.
 */
const SECONDS_MAX = Number.MAX_SAFE_INTEGER;

/** The nearest time that can be stored. Linux treats the limits of each file system in this way. */
export function clampTime(time: Time): Time {
  return Math.abs(time.sec) > SECONDS_MAX ? { sec: Math.sign(time.sec) * SECONDS_MAX, nsec: 0 } : time;
}

export function checkTime(time: Time): void {
  if (!Number.isSafeInteger(time.sec)) fail('EINVAL', 'seconds out of range');
  if (time.nsec >= 1_000_000_000) fail('EINVAL', 'nanoseconds out of range');
}
