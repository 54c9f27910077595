import { equalBytes } from '../../../base/bytes.ts';
import { isDirectory } from '../../../base/posix.ts';
import { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { CLUSTER_KEY } from '../keys.ts';
import { LEVEL, levelOf } from '../level.ts';
import { directoriesOf, hasUnlistedNames } from '../names.ts';
import { CLUSTER, DIRECTORY_USAGE, USAGE_STATE } from '../rows.ts';
import type { ApplyOutcome, ChangeSet, RowSource, Rows } from '../types.ts';
import { directoryUsageKey, USAGE_STATE_KEY } from './tables.ts';

/**
 * The **mark** of a directory is the log index of the last change in it or below it. It rises to
 * the root with the sums. So it tells what has changed since any index, and needs no history for
 * that.
 */

/** Follows each command that may complete level 7 and the row of the state. */
export function beginMarks(rows: Rows, outcome: ApplyOutcome): ApplyOutcome {
  const state = rows.read(USAGE_STATE_KEY, USAGE_STATE);
  if (state === undefined || state.markedAfter !== undefined) return outcome;
  if (levelOf(rows.read(CLUSTER_KEY, CLUSTER)) < LEVEL.changeMarks) return outcome;
  rows.write(USAGE_STATE_KEY, USAGE_STATE, { ...state, markedAfter: outcome.result.index });
  return outcome;
}

export interface Marks {
  readonly directories: ReadonlySet<number>;
  /** False: a changed file has names in directories that its row does not list. */
  readonly isComplete: boolean;
}

/** A new or lost name marks only its own directory, and not the other directories of its file. */
export function marksOf({ inodes, before, edits }: ChangeSet): Marks {
  const directories = new Set<number>();
  let isComplete = true;
  inodes.forEach(({ attr }, at) => {
    if (attr.nlink === 0) return;
    if (isDirectory(attr) || attr.parent !== 0) {
      directories.add(isDirectory(attr) ? attr.ino : attr.parent);
      return;
    }
    const old = before[at];
    // All names of a new file are new, so their directories have changed too.
    if (old === undefined) return;
    if (differsOnlyInNames(old, attr) && !edits.xattrs.some(({ ino }) => ino === attr.ino)) return;
    for (const { ino, count } of directoriesOf(attr)) if (count > 0) directories.add(ino);
    isComplete &&= !hasUnlistedNames(attr);
  });
  return { directories, isComplete };
}

function differsOnlyInNames(before: Attr, after: Attr): boolean {
  const { nlink, parent, names, version, ctimeSec, ctimeNsec } = before;
  const renamed = { ...after, nlink, parent, names, version, ctimeSec, ctimeNsec };
  return equalBytes(Attr.encode(before).finish(), Attr.encode(renamed).finish());
}

/**
 * Those of the directories that have had no change after `since`, as far as changes are rolled up.
 * Undefined if the marks do not reach back so far.
 */
export async function unmarkedSince(
  source: RowSource,
  directories: readonly number[],
  since: number,
): Promise<number[] | undefined> {
  const [state, ...rows] = await source.getMany([USAGE_STATE_KEY, ...directories.map(directoryUsageKey)]);
  const markedAfter = state && USAGE_STATE.decode(state).markedAfter;
  if (markedAfter === undefined || markedAfter > since) return undefined;
  return directories.filter((_, at) => {
    const row = rows[at];
    return row !== undefined && (DIRECTORY_USAGE.decode(row).changedAt ?? 0) <= since;
  });
}
