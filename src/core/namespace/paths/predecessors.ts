import { ROOT_INO } from '../../../base/ids.ts';
import { isBefore } from '../../../base/instant.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import type { Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { restoredKey } from '../history/keys.ts';
import { readRow } from '../history/read.ts';
import { View } from '../history/view.ts';
import { findAttrs } from '../read.ts';
import { RESTORED } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { directoriesAlong, namesBelow, namesOfPath } from './names.ts';
import { Places } from './places.ts';

/** The directory that had a path in a snapshot or at a moment. */
export type Predecessors = (snapshot: Snapshot) => Promise<number | undefined>;

/**
 * Undefined unless a restore has made the directory. One that mkdir has made at a used path has no
 * predecessors: it may serve another tenant, who cannot reach the past through its parent.
 */
export async function predecessorsOf(
  source: RowSource,
  directory: number,
): Promise<Predecessors | undefined> {
  const restoredAt = await restoreOf(source, directory);
  const names = restoredAt === undefined ? undefined : await new Places(source).of(directory);
  if (restoredAt === undefined || names === undefined) return undefined;
  const onPath = (await directoriesAlong(source, ROOT_INO, names)) ?? [];
  return async ({ moment, root, path }) => {
    if (moment > restoredAt) return undefined;
    const view = new View(source, moment);
    const inSnapshot = namesBelow(namesOfPath(path), names);
    // The nearest directory that existed then may have been renamed since.
    const nearest = (await findAttrs(view, onPath)).at(-1)?.ino ?? ROOT_INO;
    const found = await directoriesAlong(view, nearest, names.slice(onPath.indexOf(nearest)));
    // A snapshot keeps no directory above its own.
    return (found ?? (inSnapshot && (await directoriesAlong(view, root, inSnapshot))))?.at(-1);
  };
}

/** The log index at which the restore that made a directory was noted. */
async function restoreOf(source: RowSource, directory: number): Promise<number | undefined> {
  let [attr] = await findAttrs(source, [directory]);
  const birth = { sec: attr?.btimeSec ?? 0, nsec: attr?.btimeNsec ?? 0 };
  for (let depth = 0; attr !== undefined && attr.ino !== ROOT_INO && depth < DIRECTORY_WALK_MAX; depth++) {
    const row = await readRow(source, restoredKey(attr.ino), RESTORED);
    if (row?.time !== undefined && !isBefore(row.time, birth)) return row.died;
    [attr] = await findAttrs(source, [attr.parent]);
  }
  return undefined;
}
