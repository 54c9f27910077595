import { S_IFDIR, S_IFREG } from '../../../base/posix.ts';
import { RELATIVE_INO_MAX } from '../../../core/namespace/limits.ts';
import type { Attr, Extent, Op } from '../../../gen/ringfs/v1/namespace.ts';
import { BlocksMissing } from '../../../ports/meta-service.ts';
import { type Expectation, type FileChange, FileChanged, type Marks } from '../../../ports/whole-files.ts';
import type { VfsContext } from '../context.ts';
import { VFS_INLINE_BYTES_PER_TRANSACTION_MAX, VFS_INLINE_FILE_BYTES_MIN } from '../limits.ts';
import * as op from '../op.ts';
import type { WholeContents } from '../whole-contents.ts';
import { commitExpected, nodeOp } from './make.ts';

/** See WholeFiles. */
export async function transact(
  ctx: VfsContext,
  contents: WholeContents,
  expected: readonly Expectation[],
  changes: readonly FileChange[],
): Promise<ReadonlySet<FileChange>> {
  const written = changes.flatMap((change) => (change.type === 'write' ? [change.content] : []));
  const { inlineBytesMax } = ctx.core.options;
  const inline = written.reduce((sum, { size }) => sum + (size <= inlineBytesMax ? size : 0), 0);
  const fits = inline <= VFS_INLINE_BYTES_PER_TRANSACTION_MAX && ctx.core.meta.sparesMetadata !== true;
  const inlineMax = fits ? inlineBytesMax : Math.min(inlineBytesMax, VFS_INLINE_FILE_BYTES_MIN);
  const stored = await Promise.all(
    changes.map(async (change) =>
      change.type === 'write' ? await contents.store(change.content, inlineMax) : undefined,
    ),
  );
  const ops: Op[] = [];
  const made = changes.filter((change, i) => addOps(ctx, ops, change, stored[i]?.extents ?? []));
  const uploads = stored.map((each) => each?.uploadedAt ?? 0).filter((index) => index > 0);
  try {
    await commitExpected(ctx, ops, expected, uploads.length > 0 ? { uploadedAt: Math.min(...uploads) } : {});
    return new Set(made);
  } catch (thrown) {
    if (!(thrown instanceof BlocksMissing)) throw thrown;
    for (const content of written) contents.forget(content);
    throw new FileChanged({ cause: thrown });
  }
}

/** Returns whether the change makes a new file. */
function addOps(ctx: VfsContext, ops: Op[], change: FileChange, extents: Extent[]): boolean {
  const { parent, name } = change.entry;
  if (change.type === 'remove') ops.push(op.unlink(parent, name));
  if (change.type === 'mkdir') ops.push(nodeOp(ctx, { parent, name, mode: S_IFDIR | change.mode }));
  if (change.type === 'mark') ops.push(markOp(change.old.ino, change.marks));
  if (change.type === 'rename') {
    ops.push(op.rename({ parent, name, newParent: parent, newName: change.newName, flags: 0 }));
  }
  if (change.type !== 'write') return false;
  const { old, content, oldMarks, newMarks } = change;
  const inPlace = old !== undefined && fitsInPlace(old, content.size, extents);
  if (!inPlace && old !== undefined) ops.push(op.unlink(parent, name));
  const ino = inPlace ? old.ino : RELATIVE_INO_MAX - ops.length;
  if (!inPlace) ops.push(nodeOp(ctx, { parent, name, mode: S_IFREG | newMarks.mode }));
  if (extents.length > 0) {
    ops.push(op.writeExtents({ ino, extents, clearSuidSgid: false, keepSize: false, keepTimes: false }));
  }
  const marks = inPlace ? oldMarks : newMarks.atime && newMarks;
  if (marks !== undefined) ops.push(markOp(ino, marks));
  return !inPlace;
}

const markOp = (ino: number, marks: Marks): Op => op.setAttr({ ino, ...marks, clearSuidSgid: false });

/**
 * Whether small content can replace that of the same file. That takes one operation instead of
 * three. Shorter content cannot, because a commit may truncate few files.
 */
function fitsInPlace(file: Attr, size: number, extents: readonly Extent[]): boolean {
  const inline = size === 0 || extents[0]?.inline.length === size;
  return file.nlink === 1 && size >= file.size && inline;
}
