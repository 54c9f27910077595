import { checkName, isDirectory } from '../../../base/posix.ts';
import type { Attr, Link, OpResult } from '../../../gen/ringfs/v1/namespace.ts';
import { type CommitContext, fail } from '../context.ts';
import { dentryKey, inodeKey } from '../keys.ts';
import { LINK_COUNT_MAX } from '../limits.ts';
import { withName } from '../names.ts';
import type { NameOperation } from '../operation.ts';

/**
 * link(2). An inode that has lost its last name cannot get a new one (ENOENT). An inode that was
 * made without a name may get its first one.
 */
function apply(ctx: CommitContext, op: Link): OpResult {
  const parentIno = ctx.resolve(op.parent);
  const parent = ctx.directory(parentIno);
  checkName(op.name);
  const attr = ctx.inode(ctx.resolve(op.ino));
  if (ctx.dentry(parentIno, op.name) !== undefined) fail('EEXIST');
  if (parent.nlink === 0) fail('ENOENT', 'the directory was removed');
  if (isDirectory(attr)) fail('EPERM', 'a directory has one name');
  if (attr.nlink === 0 && !ctx.adoptOrphan(attr)) fail('ENOENT', 'the inode has no name left');

  ctx.putDentry(parentIno, op.name, addLink(ctx, attr, parentIno));
  ctx.updateDirectory(parentIno, 1, 0);
  return { ino: attr.ino, offset: 0 };
}

/** Counts a new name in the directory `parent`, for an inode that is no directory. */
export function addLink(ctx: CommitContext, attr: Attr, parent: number): Attr {
  if (attr.nlink >= LINK_COUNT_MAX) fail('EMLINK');
  const place =
    attr.nlink === 0 || attr.parent === parent
      ? { parent, names: undefined }
      : ctx.severalNames(attr, withName(attr, parent));
  return ctx.update(attr, { nlink: attr.nlink + 1, ...place, ...ctx.ctime() }, false);
}

export const link: NameOperation<Link> = {
  subject: 'names',
  apply,
  rows: ({ ino, parent, name }) => [inodeKey(ino), inodeKey(parent), dentryKey(parent, name)],
  changes: ({ ino, parent }) => [parent, ino],
  entries: (op) => [op],
  changesTargets: false,
  makes: () => undefined,
};
