import { count } from '../../../../../base/counts.ts';
import { isRegular } from '../../../../../base/posix.ts';
import { hasNewData, isCreated } from '../../../../../core/namespace/change-set.ts';
import { entriesNamedBy, hasSubject } from '../../../../../core/namespace/operations.ts';
import type { ChangeSet } from '../../../../../core/namespace/types.ts';
import type { Attr, Op } from '../../../../../gen/ringfs/v1/namespace.ts';

/**
 * The uses of units, which decide about time slices:
 *
 * - A change of an entry uses its directory.
 * - A change or a lock of a file uses the file.
 * - A visit is a session's first change of a file for a while. It also uses the directory. A
 *   program that stays with a few files is faster if it gets only these.
 */

/** Time without a change for which a writer stays busy. It may be waiting for its time slice. */
export const BUSY_MS = 250;
/** Time after its last use of a unit for which a session counts as a writer there. */
export const WRITER_MS = 1_000;
/** More writers would wait too long for their slices. Their commits share the log's writes. */
export const MEMBERS_MAX = 8;

/** The directories whose entries the operations change. */
export function directoriesUsedBy(ops: readonly Op[]): number[] {
  return [...new Set(ops.flatMap(entriesNamedBy).map(({ parent }) => parent))];
}

/** Whether the changes make or write exactly one file. */
export function writesOneFile({ inodes }: ChangeSet): boolean {
  return (
    inodes.filter((inode) => isRegular(inode.attr) && (isCreated(inode) || hasNewData(inode))).length === 1
  );
}

/** The units of operations that change or lock only `attr`. `isNew`: they are a visit. */
export function unitsOfFile(attr: Attr, [op]: readonly Op[], isNew: boolean): number[] {
  if (!isRegular(attr) || attr.nlink === 0) return [];
  // `parent` is 0 for a file with names in several directories. The visited one is not known.
  const directory = isNew && hasSubject(op?.body, 'inode') ? attr.parent : 0;
  return directory === 0 ? [attr.ino] : [attr.ino, directory];
}

/**
 * How many commits the changes would have taken in each unit. `isVisit`: the changes of this file
 * also count for its directory.
 */
export function usesIn(
  { inodes, edits }: ChangeSet,
  isVisit: (file: number, directory: number) => boolean,
): Map<number, number> {
  const uses = new Map<number, number>();
  const named = new Set<number | undefined>();
  for (const { parent, before, after } of edits.entries) {
    count(uses, parent, 1);
    named.add(before?.ino).add(after?.ino);
  }
  for (const inode of inodes) {
    const { attr, previousVersion } = inode;
    if (isCreated(inode) || !isRegular(attr) || named.has(attr.ino)) continue;
    const changes = attr.version - previousVersion;
    count(uses, attr.ino, changes);
    if (isVisit(attr.ino, attr.parent)) count(uses, attr.parent, changes);
  }
  return uses;
}
