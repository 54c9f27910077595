import { isRegular, S_IFDIR } from '../../base/posix.ts';
import type { RecalledInode } from '../../gen/ringfs/v1/meta.ts';
import type { Attr, CommitOk, Edits, Op, TouchedInode } from '../../gen/ringfs/v1/namespace.ts';
import { placedExtents } from './content.ts';
import { extentsSentBy } from './operations.ts';
import type { ChangedInode, ChangeSet } from './types.ts';

/**
 * A change set is the one record of what a commit did. `CommitContext` writes it while the
 * operations run. The leader's recalls and the caches of clients read it, so they need no rules for
 * single operations.
 *
 * It is not stored. The stored answer has only its inodes, as `CommitOk.touched`.
 */

/** The change sets of a batch as one. An inode has its first versions and its last attributes. */
export function mergeChangeSets(sets: readonly ChangeSet[]): ChangeSet {
  if (sets.length === 1) return sets[0]!;
  const inodes = new Map<number, ChangedInode>();
  const before: (Attr | undefined)[] = [];
  const edits: Edits = { entries: [], content: [], xattrs: [] };
  for (const set of sets) {
    for (let i = 0; i < set.inodes.length; i++) {
      const inode = set.inodes[i]!;
      const { attr, removed } = inode;
      const first = inodes.get(attr.ino);
      if (first === undefined) before.push(set.before[i]);
      inodes.set(attr.ino, first === undefined ? inode : { ...first, attr, removed });
    }
    for (const edit of set.edits.entries) edits.entries.push(edit);
    for (const edit of set.edits.content) edits.content.push(edit);
    for (const edit of set.edits.xattrs) edits.xattrs.push(edit);
  }
  return { inodes: [...inodes.values()], before, edits };
}

/**
 * The edits for the answer to a commit, without extents and values. The client has sent most of
 * them itself, and a client with a path must not learn the names of packs.
 */
export function editsForAnswer({ entries, content, xattrs }: Edits): Edits {
  return {
    entries,
    content: content.map((edit) => ({ ...edit, extents: [], leftOut: edit.extents.length > 0 })),
    xattrs: xattrs.map((edit) => ({ ...edit, value: undefined, leftOut: edit.value !== undefined })),
  };
}

/** A change set as a client knows it. `edits` is undefined if the answer had none. */
export interface AnsweredChangeSet {
  readonly inodes: ChangeSet['inodes'];
  readonly edits: Edits | undefined;
}

/** The change set in the answer to `ops`. The extents that `ops` have carried are put back. */
export function changeSetOfAnswer(
  ops: readonly Op[],
  { touched }: CommitOk,
  edits: Edits | undefined,
): AnsweredChangeSet {
  const inodes = touched.filter(hasAttr);
  if (edits === undefined) return { inodes, edits };
  const content = edits.content.map((edit) => {
    const { sent } = edit;
    const op = sent && ops[sent.op];
    if (sent === undefined || op === undefined) return edit;
    return { ...edit, extents: placedExtents(extentsSentBy(op), sent), leftOut: false };
  });
  return { inodes, edits: { ...edits, content } };
}

const hasAttr = (inode: TouchedInode): inode is TouchedInode & { attr: Attr } => inode.attr !== undefined;

export const isCreated = ({ previousVersion }: ChangedInode): boolean => previousVersion === 0;

/** Whether the content of a file has changed, or the entries of a directory. */
export const hasNewData = (inode: ChangedInode): boolean =>
  inode.attr.dataVersion !== inode.previousDataVersion;

/** Whether a directory has lost a name, and has got one. */
export function renamesDirectory({ entries }: Edits): boolean {
  const left = new Set<number>();
  for (const { before } of entries) if (before?.type === S_IFDIR) left.add(before.ino);
  return left.size > 0 && entries.some(({ after }) => after !== undefined && left.has(after.ino));
}

/** The notice for those that have the inode in a cache. */
export function recallOf(inode: ChangedInode): RecalledInode {
  const { attr, removed } = inode;
  return { ino: attr.ino, version: attr.version, dataChanged: hasNewData(inode), removed };
}

/** The regular file that is the only inode of a change. */
export function loneFile({ inodes }: Pick<ChangeSet, 'inodes'>): number | undefined {
  const attr = inodes.length === 1 ? inodes[0]!.attr : undefined;
  return attr !== undefined && isRegular(attr) ? attr.ino : undefined;
}
