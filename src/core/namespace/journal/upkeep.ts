import type { DropJournal } from '../../../gen/ringfs/v1/namespace.ts';
import type { HistoryRow, SessionRow } from '../../../gen/ringfs/v1/rows.ts';
import { historyOf } from '../history/totals.ts';
import { done } from '../outcome.ts';
import { AUTHOR } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { authorKey, journalKey } from './keys.ts';
import { addToJournal, isJournaling } from './totals.ts';

/** The row that takes the place of a session. Undefined if no readable journal row can name it. */
export function authorRow(
  history: HistoryRow,
  session: number,
  { nextSequence, client, keyName = '', version }: SessionRow,
): readonly [key: Uint8Array, value: Uint8Array] | undefined {
  if (nextSequence === 1 || !isJournaling(history)) return undefined;
  return [authorKey(session), AUTHOR.encode({ client, keyName, last: version })];
}

/** Keeps the name of a session that ends. */
export function keepAuthor(rows: Rows, session: number, row: SessionRow): void {
  const author = authorRow(historyOf(rows), session, row);
  if (author === undefined) return;
  const [key, value] = author;
  rows.knownAbsent(key);
  rows.put(key, value);
  addToJournal(rows, key.length + value.length);
}

/**
 * Deletes rows of the journal. The value is their number.
 *
 * The leader has found them older than all moments. That stays true, because a new moment is later.
 */
export function dropJournal(rows: Rows, index: number, command: DropJournal): ApplyOutcome {
  const keys = droppedKeys(command);
  rows.require(keys);
  let count = 0;
  let bytes = 0;
  for (const key of keys) {
    const value = rows.get(key);
    if (value === undefined) continue;
    rows.del(key);
    count++;
    bytes += key.length + value.length;
  }
  if (count > 0) addToJournal(rows, -bytes);
  return done(index, count);
}

export const droppedKeys = ({ indexes, sessions }: DropJournal): Uint8Array[] => [
  ...indexes.map(journalKey),
  ...sessions.map(authorKey),
];
