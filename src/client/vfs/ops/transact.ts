import type { Ino } from '../../../base/ids.ts';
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
import { keepsInodes, outdatedXattrs } from './write-over.ts';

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
  for (const change of changes) {
    if (change.type === 'write' && change.old?.hasXattrs === true) {
      ops.push(...(await outdatedXattrs(ctx, change.old.ino as Ino)));
    }
  }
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
  const write = { extents, clearSuidSgid: true, keepSize: false, keepTimes: false };
  if (old !== undefined && (keepsInodes(ctx) || coversOld(old, content.size, extents))) {
    const { ino } = old;
    if (oldMarks !== undefined) ops.push(markOp(ino, oldMarks));
    ops.push(op.writeExtents({ ino, ...write, ...(keepsInodes(ctx) && { whole: true }) }));
    return false;
  }
  if (old !== undefined) ops.push(op.unlink(parent, name));
  const ino = RELATIVE_INO_MAX - ops.length;
  ops.push(nodeOp(ctx, { parent, name, mode: S_IFREG | newMarks.mode }));
  if (extents.length > 0) ops.push(op.writeExtents({ ino, ...write }));
  // A further chmod would undo the umask or the default access list.
  const { atime } = newMarks;
  if (atime !== undefined) ops.push(op.setAttr({ ino, atime, clearSuidSgid: false }));
  return true;
}

const markOp = (ino: number, marks: Marks): Op => op.setAttr({ ino, ...marks, clearSuidSgid: false });

/** Below level 7, shorter content needs a new file, because a commit may truncate few files. */
const coversOld = (old: Attr, size: number, extents: readonly Extent[]): boolean =>
  size >= old.size && (size === 0 || extents[0]?.inline.length === size);
