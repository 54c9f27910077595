import { ROOT_INO } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { type CountInodes, UsageStateRow } from '../../../gen/ringfs/v1/usage.ts';
import { COUNTERS_KEY, inodeKey } from '../keys.ts';
import { done } from '../outcome.ts';
import { ATTR, COUNTERS, USAGE_STATE } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { marksOf } from './change-marks.ts';
import { Charges } from './charge.ts';
import { keepEndedQuota } from './quotas.ts';
import { Sums } from './sums.ts';
import { directoryUsageKey, isCounted, queueLength, USAGE_STATE_KEY } from './tables.ts';

/**
 * Counts usage once for each command. Nothing is counted without the row of the state, which exists
 * only from level 3 on.
 */

const EMPTY_STATE: UsageStateRow = UsageStateRow.decode(new Uint8Array(0));

/** Counts what a commit or a batch has changed. */
export function countUsage(rows: Rows, outcome: ApplyOutcome): ApplyOutcome {
  const { changes } = outcome;
  if (changes === undefined || changes.inodes.length === 0) return outcome;
  const state = rows.read(USAGE_STATE_KEY, USAGE_STATE);
  if (state === undefined) return outcome;
  for (const { attr, previousVersion } of changes.inodes) {
    if (previousVersion === 0 && isDirectory(attr)) rows.knownAbsent(directoryUsageKey(attr.ino));
  }
  const sums = new Sums(rows, state);
  const { index } = outcome.result;
  const marks = state.markedAfter === undefined ? undefined : marksOf(changes);
  sums.add(
    Charges.of(changes, (ino) => isCounted(state, ino)),
    marks?.directories,
    index,
  );
  if (marks?.isComplete === false) sums.setState({ markedAfter: index });
  if (sums.state === state) return outcome;
  for (const quota of sums.endedLimits) keepEndedQuota(rows, index, quota);
  return { ...outcome, usageQueued: queueLength(sums.state), quotas: sums.endedQuotas };
}

/** Counts what `reap` does to these orphans. */
export function countReaped(rows: Rows, inos: readonly number[], reap: () => ApplyOutcome): ApplyOutcome {
  const state = rows.read(USAGE_STATE_KEY, USAGE_STATE);
  if (state === undefined) return reap();
  const keys = [...new Set(inos)].filter((ino) => isCounted(state, ino)).map(inodeKey);
  rows.require(keys);
  const before = keys.map((key) => rows.read(key, ATTR));
  const outcome = reap();
  const charges = new Charges();
  for (const [i, key] of keys.entries()) charges.replace(before[i], rows.read(key, ATTR));
  new Sums(rows, state).add(charges);
  return outcome;
}

/** For a cluster that begins at level 3. */
export function beginUsage(rows: Rows, root: Attr): void {
  const sums = new Sums(rows, EMPTY_STATE);
  sums.setState({});
  const charges = new Charges();
  charges.replace(undefined, root);
  sums.add(charges);
}

/** One step of counting the inodes of a cluster that was raised to level 3. */
export function countInodes(rows: Rows, index: number, { from, end, inos }: CountInodes): ApplyOutcome {
  const state = rows.read(USAGE_STATE_KEY, USAGE_STATE);
  if (state === undefined) {
    const uncountedEnd = rows.read(COUNTERS_KEY, COUNTERS)?.nextIno ?? 0;
    new Sums(rows, EMPTY_STATE).setState({ uncountedFrom: ROOT_INO, uncountedEnd });
    return done(index);
  }
  if (from !== state.uncountedFrom || end <= from || end > state.uncountedEnd) return done(index, 0, true);
  const keys = [...new Set(inos)].filter((ino) => from <= ino && ino < end).map(inodeKey);
  rows.require(keys);
  const charges = new Charges();
  for (const key of keys) charges.replace(undefined, rows.read(key, ATTR));
  const sums = new Sums(rows, state);
  sums.add(charges);
  sums.setState({ uncountedFrom: end });
  return { ...done(index), usageQueued: queueLength(sums.state) };
}
