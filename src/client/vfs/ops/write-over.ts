import { toBinary } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isOfContent } from '../../../core/access/copied-mode.ts';
import { knownLevel, LEVEL } from '../../../core/namespace/level.ts';
import type { Attr, Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { Overwrite } from '../../../ports/file-system.ts';
import type { VfsContext } from '../context.ts';
import * as op from '../op.ts';
import type { OpenFile } from '../open-file.ts';
import { interruptible } from '../wait.ts';
import { commitExpected, touchedAttr } from './make.ts';

/** Whether the cluster can replace all content of an inode in one operation. */
export const keepsInodes = ({ core }: VfsContext): boolean =>
  knownLevel(core.meta.stamp) >= LEVEL.wholeContent;

/** The operations that remove what belongs to the present content of a file. */
export async function outdatedXattrs({ core, signal }: VfsContext, ino: Ino): Promise<Op[]> {
  const names = (await core.meta.listxattr(ino, signal).catch(unless('ESTALE'))) ?? [];
  return names.filter((name) => isOfContent(toBinary(name))).map((name) => op.removeXattr(ino, name));
}

/** See ConditionalFileSystem. */
export async function writeOver(ctx: VfsContext, { state }: OpenFile, target: Overwrite): Promise<Attr> {
  const { core, writeBack, signal } = ctx;
  const { ino, xattrs, attributes } = target;
  if (!keepsInodes(ctx)) throw new FsError('EOPNOTSUPP', 'the cluster has not reached level 7');
  if (!state.unnamed) throw new FsError('EINVAL', 'not an unnamed file');
  // Earlier writes of this process must not land on top of the new content.
  for (const written of [state, core.inodes.get(ino)]) {
    if (written !== undefined) await interruptible(writeBack.flush(written), signal);
  }
  const range = { offset: 0, sourceOffset: 0, length: state.size() };
  const ops = [
    op.copyRange({ ino, source: state.ino, ...range, whole: true, clearSuidSgid: true }),
    // Otherwise a quota would count the content twice.
    op.setAttr({ ino: state.ino, size: 0, clearSuidSgid: false }),
    ...(await outdatedXattrs(ctx, ino)),
    ...xattrs.map(({ name, value }) => op.setXattr({ ino, name, value, flags: 0, clearSgid: false })),
  ];
  if (Object.keys(attributes).length > 0) ops.push(op.setAttr({ ino, ...attributes, clearSuidSgid: false }));
  return await core.view(touchedAttr(await commitExpected(ctx, ops, [target]), ino), signal);
}
