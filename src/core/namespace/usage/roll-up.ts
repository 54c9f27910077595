import type { RollUp } from '../../../gen/ringfs/v1/usage.ts';
import { inodeKey } from '../keys.ts';
import { done, refused } from '../outcome.ts';
import { ATTR, DIRECTORY_USAGE, USAGE_QUEUE, USAGE_STATE } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { noUsage, plus } from './charge.ts';
import { Sums } from './sums.ts';
import { directoryUsageKey, queueLength, USAGE_STATE_KEY, usageQueueKey } from './tables.ts';

/** Reports of one command. Each changes a few rows, and no other command runs meanwhile. */
export const REPORTS_PER_ROLL_UP_MAX = 1024;

/**
 * Lets directories from the head of the queue report to their parents, which join the queue. If
 * that ends empty, all sums are exact as of this command.
 */
export function rollUp(rows: Rows, index: number, { wanted }: RollUp): ApplyOutcome {
  const state = rows.read(USAGE_STATE_KEY, USAGE_STATE);
  if (state === undefined) return refused(index, 'EINVAL', 'usage is not counted');
  const sums = new Sums(rows, state);
  let queueHead = state.queueHead;
  const last = queueHead + REPORTS_PER_ROLL_UP_MAX;
  while (queueHead < Math.min(last, sums.state.queueEnd)) {
    const directories: number[] = [];
    for (const end = Math.min(last, sums.state.queueEnd); queueHead < end; queueHead++) {
      const key = usageQueueKey(queueHead);
      directories.push(rows.read(key, USAGE_QUEUE)?.directory ?? 0);
      rows.del(key);
    }
    // Most directories are younger than their parents, which then report only once.
    for (const directory of directories.sort((a, b) => b - a)) report(rows, sums, directory);
  }
  if (queueHead > state.queueHead) sums.setState({ queueHead });
  return {
    ...done(index),
    usageQueued: queueLength(sums.state),
    usages: wanted.map((ino) => sums.sumOf(ino)),
  };
}

function report(rows: Rows, sums: Sums, directory: number): void {
  const key = directoryUsageKey(directory);
  const row = rows.read(key, DIRECTORY_USAGE);
  if (row?.reported === undefined) return;
  rows.write(key, DIRECTORY_USAGE, { ...row, reported: undefined });
  const parent = rows.read(inodeKey(directory), ATTR)?.parent;
  if (parent === undefined) return;
  sums.addToDirectory(parent, plus(row.sum ?? noUsage(), row.reported, -1), row.changedAt);
}
