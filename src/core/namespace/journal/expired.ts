import { MIB } from '../../../base/limits.ts';
import type { DropJournal } from '../../../gen/ringfs/v1/namespace.ts';
import { momentAfter } from '../history/moments.ts';
import { numberOfKey } from '../keys.ts';
import { AUTHOR } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { authorKey, journalKey } from './keys.ts';

/** One DropJournal reads and deletes at most so much, and one row more. */
const DROPPED_ROWS_MAX = 1_024;
const DROPPED_BYTES_MAX = MIB;

/**
 * The commands that delete what is older than all moments. Each is made after the one before was
 * taken. `applied` is a log index that `source` has. Journal rows below `from` are not looked for.
 *
 * Rows go before the names of their sessions, so each row has its author at all times.
 */
export async function* expiredRows(
  source: RowSource,
  applied: number,
  from = 0,
): AsyncGenerator<DropJournal, number> {
  // A moment that is made from now on is later than `applied`.
  const horizon = Math.min((await momentAfter(source, 0))?.index ?? applied + 1, applied + 1);
  for await (const indexes of pages(source, journalKey, from, horizon, () => true)) {
    yield { indexes, sessions: [] };
  }
  const isUnused = (value: Uint8Array): boolean => AUTHOR.decode(value).last < horizon;
  for await (const sessions of pages(source, authorKey, 0, horizon, isUnused)) {
    yield { indexes: [], sessions };
  }
  return horizon;
}

/** The numbers in [from, to) whose rows are wanted. No scan is open while the caller runs. */
async function* pages(
  source: RowSource,
  keyOf: (number: number) => Uint8Array,
  from: number,
  to: number,
  isWanted: (value: Uint8Array) => boolean,
): AsyncGenerator<number[], void> {
  for (let next = from; next < to; ) {
    const numbers: number[] = [];
    const start = next;
    let bytes = 0;
    for await (const [key, value] of source.scan({
      gte: keyOf(next),
      lt: keyOf(to),
      limit: DROPPED_ROWS_MAX,
    })) {
      next = numberOfKey(key) + 1;
      if (isWanted(value)) numbers.push(next - 1);
      bytes += value.length;
      if (bytes >= DROPPED_BYTES_MAX) break;
    }
    if (next === start) return;
    if (numbers.length > 0) yield numbers;
  }
}
