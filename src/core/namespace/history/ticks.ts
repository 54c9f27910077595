import { isBefore } from '../../../base/instant.ts';
import type { DropMoments, Moment, Tick } from '../../../gen/ringfs/v1/namespace.ts';
import { HISTORY_KEY, momentKey } from '../keys.ts';
import { CLOCK_STEP_BACK_SECONDS_MAX } from '../limits.ts';
import { isUnfinished, mirrorOf } from '../mirror/row.ts';
import { done, refused } from '../outcome.ts';
import { HISTORY, MOMENT } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { historyOf, withLastMoment } from './totals.ts';

/** The commands that add and drop the moments of history. moments.ts reads them. */

/**
 * Makes a moment, except within the delta of a standby. The value is the newest moment, or 0 if the
 * cluster keeps no history.
 */
export function tick(rows: Rows, index: number, command: Tick): ApplyOutcome {
  const history = historyOf(rows);
  if (history.keepSeconds === 0) return done(index);
  if (isUnfinished(mirrorOf(rows))) return done(index, history.newest?.index ?? 0);
  const time = command.quietIndex === index - 1 ? (command.quietSince ?? command.time) : command.time;
  if (time === undefined) return refused(index, 'EINVAL', 'a moment has a time');
  const before = history.newest?.time ?? time;
  // One wrong clock must not spoil the times of all later moments.
  const beginsOrder = before.sec - time.sec > CLOCK_STEP_BACK_SECONDS_MAX;
  const moment: Moment = {
    index,
    time: isBefore(time, before) && !beginsOrder ? before : time,
    elapsedMs: Math.max(command.elapsedMs, history.newest?.elapsedMs ?? 0),
  };
  // Only this command writes keys with its index, so the store has no such row.
  rows.knownAbsent(momentKey(index));
  rows.write(momentKey(index), MOMENT, moment);
  rows.write(HISTORY_KEY, HISTORY, {
    ...history,
    lastMoment: index,
    moments: history.moments + 1,
    newest: moment,
    orderedFrom: beginsOrder ? index : history.orderedFrom,
  });
  return done(index, index);
}

/** The value is the number of dropped moments. Their rows of the past stay until Forget. */
export function dropMoments(rows: Rows, index: number, command: DropMoments): ApplyOutcome {
  const keys = [...new Set(command.moments)].map(momentKey);
  rows.require(keys);
  const found = keys.filter((key) => rows.read(key, MOMENT) !== undefined);
  if (found.length === 0) return done(index, 0, true);
  for (const key of found) rows.del(key);
  const history = historyOf(rows);
  const moments = history.moments - found.length;
  const newest = moments === 0 ? undefined : history.newest;
  rows.write(HISTORY_KEY, HISTORY, withLastMoment({ ...history, moments, newest }));
  return done(index, found.length);
}
