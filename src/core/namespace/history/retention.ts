import type { RemoveRetention, Retention } from '../../../gen/ringfs/v1/namespace.ts';
import { RETENTIONS_KEY } from '../keys.ts';
import { RETENTIONS_MAX } from '../limits.ts';
import { done, refused } from '../outcome.ts';
import { RETENTIONS } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { isNamedDirectory } from './snapshots.ts';
import { changeHistory } from './totals.ts';

/**
 * A retention says for how long the past of a directory is kept. It holds for all below it, down to
 * the next directory with one. It outlives its directory, whose past it keeps.
 */

/** Adds a retention, or replaces it. */
export function setRetention(rows: Rows, index: number, retention: Retention): ApplyOutcome {
  if (!isNamedDirectory(rows, retention.root)) return refused(index, 'ENOENT', 'the directory was removed');
  const others = allBut(rows, retention.root);
  if (others.length >= RETENTIONS_MAX) {
    return refused(index, 'ENOSPC', `${RETENTIONS_MAX} directories have a retention of their own`);
  }
  store(rows, index, [...others, retention]);
  return done(index);
}

export function removeRetention(rows: Rows, index: number, { root }: RemoveRetention): ApplyOutcome {
  store(rows, index, allBut(rows, root));
  return done(index);
}

const allBut = (rows: Rows, ino: number): Retention[] =>
  (rows.read(RETENTIONS_KEY, RETENTIONS)?.retentions ?? []).filter(({ root }) => root !== ino);

function store(rows: Rows, index: number, retentions: Retention[]): void {
  rows.write(RETENTIONS_KEY, RETENTIONS, { retentions });
  changeHistory(rows, index, { keepSeconds: longestOf(retentions) });
}

export const longestOf = (retentions: readonly Retention[]): number =>
  Math.max(0, ...retentions.map(({ keepSeconds }) => keepSeconds));
