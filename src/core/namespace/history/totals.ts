import type { HistoryRow } from '../../../gen/ringfs/v1/rows.ts';
import { HISTORY_KEY } from '../keys.ts';
import { HISTORY } from '../rows.ts';
import type { Rows } from '../types.ts';

/** The totals of a cluster that has never kept any past. It has no row. */
export const NO_HISTORY: HistoryRow = {
  lastMoment: 0,
  snapshots: 0,
  schedules: 0,
  pastRows: 0,
  heldBytes: 0,
  version: 0,
  keepSeconds: 0,
  moments: 0,
  newest: undefined,
  orderedFrom: 0,
};

export const historyOf = (rows: Rows): HistoryRow => rows.read(HISTORY_KEY, HISTORY) ?? NO_HISTORY;

export function addToHistory(
  rows: Rows,
  { pastRows = 0, heldBytes = 0 }: Partial<Pick<HistoryRow, 'pastRows' | 'heldBytes'>>,
): void {
  const before = historyOf(rows);
  rows.write(HISTORY_KEY, HISTORY, {
    ...before,
    pastRows: before.pastRows + pastRows,
    heldBytes: before.heldBytes + heldBytes,
  });
}

/** After a change of a snapshot, a schedule or a retention. */
export function changeHistory(rows: Rows, index: number, changes: Partial<HistoryRow>): void {
  rows.write(HISTORY_KEY, HISTORY, withLastMoment({ ...historyOf(rows), ...changes, version: index }));
}

/** Without a moment to read, changes copy nothing. */
export const withLastMoment = (history: HistoryRow): HistoryRow =>
  history.snapshots + history.moments === 0 ? { ...history, lastMoment: 0 } : history;
