import { ReplyError } from '../resp/reply.ts';
import { numberOf } from './arguments.ts';

/** About 100,000 years from 1970. A file's time in seconds can hold it. */
const DEADLINE_MS_MAX = 2 ** 51;

export type TimeUnit = 'EX' | 'PX' | 'EXAT' | 'PXAT';

/**
 * The moment that a client gives in seconds or milliseconds, from now or from 1970. Throws
 * ReplyError.
 */
export function deadlineFrom(
  command: string,
  unit: TimeUnit,
  arg: Uint8Array | undefined,
  nowMs: number,
): number {
  const given = numberOf(arg) * (unit.startsWith('P') ? 1 : 1000);
  const deadlineMs = unit.endsWith('AT') ? given : nowMs + given;
  if (deadlineMs > DEADLINE_MS_MAX || deadlineMs < -DEADLINE_MS_MAX) throw invalidExpiry(command);
  return deadlineMs;
}

/** As above, for commands that refuse a time that is not positive. */
export function positiveDeadline(
  command: string,
  unit: TimeUnit,
  arg: Uint8Array | undefined,
  nowMs: number,
): number {
  if (numberOf(arg) <= 0) throw invalidExpiry(command);
  return deadlineFrom(command, unit, arg, nowMs);
}

const invalidExpiry = (command: string): ReplyError =>
  new ReplyError(`ERR invalid expire time in '${command.toLowerCase()}' command`);
