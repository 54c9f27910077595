import type { Forget } from '../../../gen/ringfs/v1/namespace.ts';
import { releaseHold } from '../blocks.ts';
import { addToCounters } from '../counters.ts';
import { blockKey, TABLE } from '../keys.ts';
import { done, refused } from '../outcome.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { blockIdOfHoldKey, PAST_TABLES } from './keys.ts';
import { lifetimeOf } from './lifetime.ts';
import { addToHistory } from './totals.ts';

/**
 * Deletes rows of the past. The value is their number.
 *
 * The leader has found that no moment needs them. That stays true, because a new moment is
 * later than `died`. But a hold or a guard can get a later `died` meanwhile. Then it stays.
 */
export function forget(rows: Rows, index: number, command: Forget): ApplyOutcome {
  if (!command.rows.every(({ key }) => PAST_TABLES.includes(key[0]!))) {
    return refused(index, 'EINVAL', 'not a row of the past');
  }
  rows.require(forgetKeys(command));
  let count = 0;
  for (const { key, died } of command.rows) {
    const value = rows.get(key);
    if (value === undefined || lifetimeOf(key, value).died !== died) continue;
    // A copy, because a view would keep the memory of the whole command.
    rows.del(key.slice());
    count++;
    if (key[0] !== TABLE.hold) continue;
    addToCounters(rows, index, { blockBytes: releaseHold(rows, index, blockIdOfHoldKey(key)) });
  }
  if (count > 0) addToHistory(rows, { pastRows: -count });
  return done(index, count);
}

/** The keys of the rows that `forget` reads, beside the totals. */
export const forgetKeys = (command: Forget): Uint8Array[] =>
  command.rows.flatMap(({ key }) => (key[0] === TABLE.hold ? [key, blockKey(blockIdOfHoldKey(key))] : [key]));
