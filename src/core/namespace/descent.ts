import type { Descent, Milestone, SetMilestone } from '../../gen/ringfs/v1/descent.ts';
import { TABLE } from './keys.ts';
import { done, refused } from './outcome.ts';
import { DESCENT } from './rows.ts';
import type { ApplyOutcome, RowSource, Rows } from './types.ts';

/**
 * A cloned disk needs an election before it commits, and each leader draws a random timeline. So a
 * clone and its original share exactly the milestones from before the image, however far their logs
 * grow.
 */

/** Keeps the row below 28 KiB. A forgotten milestone counts as that of another copy. */
export const TIMELINES_MAX = 1_024;

const DESCENT_KEY: Uint8Array = Uint8Array.of(TABLE.descent);

/** Whether a history with these milestones contains `point`. */
export const hasPassed = (milestones: readonly Milestone[], point: Milestone): boolean =>
  milestones.some(({ timeline, index }) => timeline === point.timeline && index >= point.index);

export function setMilestone(rows: Rows, index: number, { timeline }: SetMilestone): ApplyOutcome {
  if (timeline === '') return refused(index, 'EINVAL', 'incomplete');
  const known = rows.read(DESCENT_KEY, DESCENT)?.milestones ?? [];
  const milestones = [...known.filter((each) => each.timeline !== timeline), { timeline, index }];
  rows.write(DESCENT_KEY, DESCENT, { milestones: milestones.slice(-TIMELINES_MAX) });
  return done(index);
}

export async function readDescent(source: RowSource): Promise<Descent> {
  const bytes = await source.get(DESCENT_KEY);
  return bytes === undefined ? { milestones: [] } : DESCENT.decode(bytes);
}
