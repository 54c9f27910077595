import { count } from '../../../base/counts.ts';
import { isRegular } from '../../../base/posix.ts';
import { isCreated } from '../../../core/namespace/change-set.ts';
import { entriesNamedBy, hasSubject, inodeUsedBy } from '../../../core/namespace/operations.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import type { Attr, Op } from '../../../gen/ringfs/v1/namespace.ts';

/**
 * A unit is a directory or a regular file in which sessions may take turns.
 *
 * - A change of an entry uses its directory.
 * - A change or a lock of a file uses the file.
 * - A visit is a session's first change of a file for a while. It also uses the directory. A
 *   program that stays with a few files is faster if it gets only these.
 */

/** A busy writer stays busy for so long without a change. It may be waiting for its turn. */
export const BUSY_MS = 250;
/** A session counts as a writer of a unit for so long after its last change there. */
export const WRITER_MS = 1_000;
/** More writers would wait too long for their turns. Their commits share the log's writes. */
export const MEMBERS_MAX = 8;

/** The directories whose entries the operations change. */
export function directoriesUsedBy(ops: readonly Op[]): number[] {
  return [...new Set(ops.flatMap(entriesNamedBy).map(({ parent }) => parent))];
}

/** The inode that all operations change or lock. */
export function soleInodeOf(ops: readonly Op[]): number | undefined {
  const inos = ops.map(inodeUsedBy);
  return inos.every((ino) => ino === inos[0]) ? inos[0] : undefined;
}

/** The units that operations use. `attr` is that of `soleInodeOf`. `isNew`: it is a visit. */
export function unitsOfFile(attr: Attr, [op]: readonly Op[], isNew: boolean): number[] {
  if (!isRegular(attr) || attr.nlink === 0) return [];
  // Not the home of a file with names in several directories. It may be outside the client's path.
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
