import { assert } from '../../base/assert.ts';
import type { Extent } from '../../gen/ringfs/v1/namespace.ts';
import { isSameExtent } from './extents.ts';

/** The difference between two lists of extents. */
export interface ExtentChanges {
  /** Positions in the old list, in order. */
  readonly dropped: number[];
  readonly added: Extent[];
}

/** Successive rows of the state machine share the objects of their unchanged extents. */
const isKept = (a: Extent, b: Extent): boolean =>
  a === b || (isSameExtent(a, b) && a.packable === b.packable);

export function extentChanges(before: readonly Extent[], after: readonly Extent[]): ExtentChanges {
  const dropped: number[] = [];
  const added: Extent[] = [];
  let at = 0;
  for (const extent of after) {
    while (at < before.length && before[at]!.offset < extent.offset) dropped.push(at++);
    if (at < before.length && isKept(before[at]!, extent)) at++;
    else added.push(extent);
  }
  while (at < before.length) dropped.push(at++);
  return { dropped, added };
}

export function withExtentChanges(before: readonly Extent[], { dropped, added }: ExtentChanges): Extent[] {
  const after: Extent[] = [];
  let [nextDropped, nextAdded] = [0, 0];
  before.forEach((extent, at) => {
    while (nextAdded < added.length && added[nextAdded]!.offset < extent.offset) {
      after.push(added[nextAdded++]!);
    }
    if (dropped[nextDropped] === at) nextDropped++;
    else after.push(extent);
  });
  assert(nextDropped === dropped.length, 'only extents of the old list are dropped');
  return after.concat(added.slice(nextAdded));
}
