import { msOfInstant } from '../../../base/instant.ts';
import type { Timers } from '../../../ports/clock.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { warn } from '../../../text/terminal-text.ts';
import { Stopped } from '../../../text/until-signal.ts';

/** After a failure, a schedule tries again so soon. */
const RETRY_MS = 300_000;
/** A longer timer would not count the time in which the machine sleeps. */
const WAIT_STEP_MS = 60_000;

/** A forgotten unit shortens a period by a factor of 60 or more. */
const SLIP_FACTOR = 30;

/**
 * Refuses a period without a unit if the backups so far, at `timesMs`, lie much further apart. With
 * `--keep` it would push them all out. A schedule that has always counted in seconds goes on.
 */
export function checkBarePeriod(seconds: number, timesMs: readonly number[]): void {
  const gapsMs = timesMs
    .slice(1)
    .map((ms, at) => ms - timesMs[at]!)
    .sort((a, b) => a - b);
  if ((gapsMs[(gapsMs.length - 1) >> 1] ?? 0) < SLIP_FACTOR * seconds * 1000) return;
  throw usageError(
    `the time ${seconds} has no unit, and as seconds it would soon push out all backups`,
    `write ${seconds}h for hours, or ${seconds}s for seconds`,
  );
}

/**
 * Calls `once` in each period after `lastMs`, the Unix time of the last backup. `once` calls
 * `onMade` between its backup and its prune. Throws Stopped, and a failure of the very first run.
 */
export async function onSchedule(
  timers: Pick<Timers, 'wallTime' | 'sleep'>,
  everyMs: number,
  lastMs: number | undefined,
  once: (hasBackups: boolean, onMade: () => void) => Promise<void>,
): Promise<never> {
  const nowMs = (): number => msOfInstant(timers.wallTime());
  let dueMs = lastMs === undefined ? 0 : lastMs + everyMs;
  if (lastMs !== undefined && lastMs > nowMs() + WAIT_STEP_MS) {
    warn('the last backup is dated in the future, so a clock is or was wrong');
  }
  for (let isProven = lastMs !== undefined; ; isProven = true) {
    for (let leftMs = dueMs - nowMs(); leftMs > 0; leftMs = dueMs - nowMs()) {
      // No wrong clock makes the wait longer than a period.
      dueMs = Math.min(dueMs, nowMs() + everyMs);
      await timers.sleep(Math.min(leftMs, everyMs, WAIT_STEP_MS));
    }
    dueMs = nowMs() + everyMs;
    let isMade = false;
    try {
      await once(isProven, () => {
        isMade = true;
      });
    } catch (error) {
      if (!isProven || !(error instanceof CliError) || error instanceof Stopped) throw error;
      // Backups before their time would push the old ones out, once a prune succeeds.
      if (!isMade) dueMs = Math.min(dueMs, nowMs() + RETRY_MS);
      warn(`the ${isMade ? 'prune' : 'backup'} has failed, and is tried again: ${error.message}`);
    }
  }
}
