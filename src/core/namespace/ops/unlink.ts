import { checkName, isDirectory } from '../../../base/posix.ts';
import type { OpResult, Unlink } from '../../../gen/ringfs/v1/namespace.ts';
import { type CommitContext, fail } from '../context.ts';
import { dentryKey, inodeKey } from '../keys.ts';
import type { NameOperation } from '../operation.ts';

/** unlink(2). Throws EISDIR for a directory, as Linux does. */
function apply(ctx: CommitContext, op: Unlink): OpResult {
  const parentIno = ctx.resolve(op.parent);
  ctx.directory(parentIno);
  checkName(op.name);
  const dentry = ctx.dentry(parentIno, op.name) ?? fail('ENOENT');
  const attr = ctx.inode(dentry.ino);
  if (isDirectory(attr)) fail('EISDIR');

  ctx.deleteDentry(parentIno, op.name);
  ctx.updateDirectory(parentIno, -1, 0);
  ctx.dropLink(attr, parentIno);
  return { ino: attr.ino, offset: 0 };
}

export const unlink: NameOperation<Unlink> = {
  subject: 'names',
  apply,
  rows: ({ parent, name }) => [inodeKey(parent), dentryKey(parent, name)],
  changes: ({ parent }) => [parent],
  entries: (op) => [op],
  changesTargets: true,
  makes: () => undefined,
};
