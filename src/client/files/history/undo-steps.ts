import type { Removal } from '../../../gen/ringfs/v1/versions.ts';
import type { RestoreSums } from '../../tree/restore/past-copy.ts';
import type { RestoreOutcome } from '../../tree/restore/restore.ts';

/** A moment from which an undelete copies. `ino` is the directory, if it had another path then. */
interface UndoStep {
  readonly moment: number;
  readonly ino?: number;
}

/** Newest first. There is at least one. */
export function stepsOf({ next, moment, origin }: Removal): UndoStep[] {
  // The next moment has what was written in the second in which the removal began.
  const steps = [next, moment].filter((each) => each !== undefined).map((each) => ({ moment: each }));
  return origin === undefined ? steps : [...steps, origin];
}

/** The outcome of two steps of an undelete. */
export function joined<T extends RestoreOutcome>(newer: T, rest: T): T {
  const sum = (field: keyof RestoreSums): number => newer[field] + rest[field];
  const paths = [...new Set([...newer.skipped.paths, ...rest.skipped.paths])];
  const count = Math.max(paths.length, newer.skipped.count, rest.skipped.count);
  const skipped = { ...newer.skipped, ...rest.skipped, paths, count };
  return { ...rest, files: sum('files'), directories: sum('directories'), bytes: sum('bytes'), skipped };
}
