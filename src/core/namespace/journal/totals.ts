import type { HistoryRow } from '../../../gen/ringfs/v1/rows.ts';
import { historyOf } from '../history/totals.ts';
import { HISTORY_KEY } from '../keys.ts';
import { HISTORY } from '../rows.ts';
import type { Rows } from '../types.ts';

/**
 * The journal is written while there is a moment. So it is complete from the oldest moment on,
 * whatever the retentions were meanwhile.
 */
export const isJournaling = ({ moments }: HistoryRow): boolean => moments > 0;

export function addToJournal(rows: Rows, bytes: number): void {
  const before = historyOf(rows);
  rows.write(HISTORY_KEY, HISTORY, { ...before, journalBytes: (before.journalBytes ?? 0) + bytes });
}
