import { DIRECTORY_WALK_MAX } from '../../base/limits.ts';
import { isDirectory } from '../../base/posix.ts';
import type { MetaRequest } from '../../gen/ringfs/v1/meta.ts';
import type { Attr, Op, Precondition } from '../../gen/ringfs/v1/namespace.ts';
import { QuotaKind } from '../../gen/ringfs/v1/usage.ts';
import { RELATIVE_INO_MAX } from '../namespace/limits.ts';
import { directoriesOf } from '../namespace/names.ts';

/**
 * The rule for a client with a path. Its subtree is a directory and all that is below it.
 *
 * A directory is inside if a walk over its parents meets the root of the subtree. A file is inside
 * if one of its names is in such a directory, or was the last one. A request is allowed if each
 * inode that it names by number is inside.
 *
 * So such a client cannot leave its subtree, nor bring anything in, because a rename or a link
 * needs both ends inside. An entry leads only to an inode that is inside, so answers need no check.
 */

type RequestBody = NonNullable<MetaRequest['body']>;
type OpBody = NonNullable<Op['body']>;
type ConditionBody = NonNullable<Precondition['body']>;

/** A function for each kind of message. A new kind does not compile until it is here. */
type Table<Body extends { readonly $case: string; readonly value: unknown }, Result> = {
  readonly [C in Body['$case']]: (value: Extract<Body, { readonly $case: C }>['value']) => Result;
};

const apply = <Body extends { readonly $case: string; readonly value: unknown }, Result>(
  table: Table<Body, Result>,
  { $case, value }: Body,
): Result => (table[$case as Body['$case']] as (value: unknown) => Result)(value);

const none = (): readonly number[] => [];

const inoOf = ({ ino }: { readonly ino: number }): number[] => [ino];
const parentOf = ({ parent }: { readonly parent: number }): number[] => [parent];

const READ: Table<RequestBody, readonly number[]> = {
  lookup: parentOf,
  getAttr: inoOf,
  readDir: inoOf,
  getChunks: ({ ino, nextFiles }) => [ino, ...nextFiles],
  getXattr: inoOf,
  getXattrs: ({ inos }) => inos,
  listXattr: inoOf,
  getLock: ({ wanted }) => (wanted === undefined ? [] : [wanted.ino]),
  lockWait: inoOf,
  // Its handler leaves out those of `inos` that are outside.
  wantDelegation: inoOf,
  // Its handler leaves out the inodes that are outside.
  noteReads: none,
  getUsage: ({ inos }) => inos,
  listQuotas: ({ of }) => (of?.kind === QuotaKind.DIRECTORY ? [of.id] : []),
  listUsage: ({ kind, ino }) => (kind === QuotaKind.DIRECTORY ? [ino] : []),
  wantCredit: ({ ino }) => (ino === 0 ? [] : [ino]),
  statFs: ({ place }) => (place === undefined ? [] : [place.ino]),
  pathSettings: ({ question }) => {
    if (question?.$case === 'handOver') {
      return [question.value.top, question.value.aside ?? question.value.top];
    }
    if (question?.$case === 'plan') return [question.value.present, question.value.copy];
    // Mounted directories are checked when they are used.
    return question === undefined || question.$case === 'mounted' ? [] : [question.value.ino];
  },
  // `inodesOf` has its inodes.
  commit: none,
  hello: none,
  ping: none,
  goodbye: none,
  returnCredit: none,
  topology: none,
  knownBlocks: none,
  // These two concern only what the client has lent.
  looked: none,
  reclaim: none,
  paused: none,
  releasesFinished: none,
  recallAck: none,
  openInodesReply: none,
  // Their handlers judge the place of an inode at the moment of the snapshot.
  readAt: none,
  listSnapshots: none,
  getGuard: none,
  // These begin at the directory of the client.
  readVersions: none,
  holdTree: none,
  purgeOwn: none,
  // Its handler judges the place of each change at its time.
  readChanges: none,
  // Only servers or administrators may send these.
  changeSnapshots: none,
  changeQuota: none,
  blockNodeReport: none,
  reconcileBlocks: none,
  readPoint: none,
  forms: none,
  tiers: none,
  mirror: none,
};

const NAMED: Table<OpBody, readonly number[]> = {
  // `ino` is a reserved number, which the state machine checks.
  makeNode: parentOf,
  link: ({ ino, parent }) => [ino, parent],
  unlink: parentOf,
  removeDir: parentOf,
  rename: ({ parent, newParent }) => [parent, newParent],
  setAttr: inoOf,
  writeExtents: inoOf,
  appendExtents: inoOf,
  fallocate: inoOf,
  copyRange: ({ ino, source }) => [ino, source],
  setXattr: inoOf,
  removeXattr: inoOf,
  setLock: inoOf,
  cancelLock: inoOf,
};

const COMPARED: Table<ConditionBody, number> = {
  inode: ({ ino }) => ino,
  chunk: ({ ino }) => ino,
  dentry: ({ parent }) => parent,
};

/** The inodes whose state a request reads. */
export const inodesRead = (body: RequestBody): readonly number[] => apply(READ, body);

/** The inodes that a list of operations names by number, except those that it makes itself. */
export function inodesOf(ops: readonly Op[], preconditions: readonly Precondition[] = []): Set<number> {
  const named = ops.flatMap(({ body }) => (body === undefined ? [] : apply(NAMED, body)));
  const compared = preconditions.flatMap(({ body }) => (body === undefined ? [] : apply(COMPARED, body)));
  return new Set([...named, ...compared].filter((ino) => ino <= RELATIVE_INO_MAX - ops.length));
}

/** The known parents of directories. 0: there is no such directory. */
export type Parents = ReadonlyMap<number, number>;

/**
 * Whether an inode is inside the subtree of `root`. If the parent of a directory is not known yet,
 * returns its number. All parents are looked up without a pause, so the answer is that of one
 * moment.
 */
export function isInside(
  attr: Pick<Attr, 'ino' | 'mode' | 'nlink' | 'parent' | 'names'>,
  root: number,
  parents: Parents,
): boolean | { readonly unknown: number } {
  const starts = isDirectory(attr) ? [attr.ino] : directoriesOf(attr).map(({ ino }) => ino);
  for (const start of starts) {
    const found = isBelow(start, root, parents);
    if (found !== false) return found;
  }
  return false;
}

function isBelow(directory: number, root: number, parents: Parents): ReturnType<typeof isInside> {
  let ino = directory;
  for (let depth = 0; depth < DIRECTORY_WALK_MAX; depth++) {
    if (ino === root) return true;
    const parent = parents.get(ino);
    if (parent === undefined) return { unknown: ino };
    // The root of the cluster is its own parent.
    if (parent === ino || parent === 0) return false;
    ino = parent;
  }
  return false;
}
