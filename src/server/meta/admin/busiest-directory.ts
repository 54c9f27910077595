import { getOrInsert } from '../../../base/get-or-insert.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import { chargedDirectory } from '../../../core/namespace/usage/charge.ts';
import type { DirectoryParents } from '../replica/directory-parents.ts';

/** A deeper path is too long to show. The limit also ends a walk that moves lead in a circle. */
const DEPTH_MAX = 2_048;

/**
 * The deepest directory that has more than half of `places` in or below it. So a program that works
 * through a tree is shown at the top of that tree. Places that are gone, or outside `root`, do not
 * count. Undefined if none is left.
 */
export async function busiestDirectory(
  state: RowSource,
  parents: Pick<DirectoryParents, 'parentOf'>,
  places: readonly number[],
  root: number = ROOT_INO,
): Promise<number | undefined> {
  const votes = new Map<number, { count: number }>();
  const distinct = [...new Set(places)];
  for (const [i, attr] of (await findAttrs(state, distinct)).entries()) {
    const way = [attr === undefined ? 0 : chargedDirectory(attr)];
    for (
      let at = way[0]!;
      at !== root && at !== ROOT_INO && at !== 0 && way.length < DEPTH_MAX;
      way.push(at)
    ) {
      at = await parents.parentOf(at);
    }
    if (way.at(-1) !== root) continue;
    const count = places.filter((place) => place === distinct[i]).length;
    // From the top, so that the map has each directory after those above it.
    for (const directory of way.reverse()) getOrInsert(votes, directory, () => ({ count: 0 })).count += count;
  }
  const half = (votes.get(root)?.count ?? 0) / 2;
  return [...votes].findLast(([, { count }]) => count > half)?.[0];
}
