import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { S_IFMT, withoutSuidSgid } from '../../../base/posix.ts';
import type { Attr, OpResult, SetAttr } from '../../../gen/ringfs/v1/namespace.ts';
import { checkRegular, punchContent } from '../content.ts';
import { type CommitContext, fail } from '../context.ts';
import { chunkKey, inodeKey } from '../keys.ts';
import { type InodeOperation, NONE } from '../operation.ts';
import { chmodAcl } from '../posix-acl.ts';
import { checkTime } from '../times.ts';
import { readAcl, writeAcl } from '../xattrs.ts';

/**
 * chmod(2), chown(2), utimensat(2) and truncate(2). Attributes that are not in the message stay.
 */
function apply(ctx: CommitContext, op: SetAttr): OpResult {
  const attr = ctx.inode(ctx.resolve(op.ino));
  for (const time of [op.atime, op.mtime, op.ctime]) if (time !== undefined) checkTime(time);
  const changes: Partial<Attr> = { ...ctx.ctime(op.ctime) };
  if (op.uid !== undefined) changes.uid = op.uid;
  if (op.gid !== undefined) changes.gid = op.gid;
  let mode = attr.mode;
  if (op.mode !== undefined) {
    mode = (attr.mode & S_IFMT) | (op.mode & 0o7777);
    const acl = readAcl(ctx, attr, 'access');
    if (acl !== undefined) Object.assign(changes, writeAcl(ctx, attr, 'access', chmodAcl(acl, mode)));
  }
  changes.mode = op.clearSuidSgid ? withoutSuidSgid(mode) : mode;
  if (op.atime !== undefined) {
    changes.atimeSec = op.atime.sec;
    changes.atimeNsec = op.atime.nsec;
  }
  if (op.mtime !== undefined) Object.assign(changes, ctx.mtime(op.mtime));
  if (op.size !== undefined) {
    Object.assign(changes, resize(ctx, attr, op.size));
    if (op.mtime === undefined) Object.assign(changes, ctx.mtime());
  }
  ctx.update(attr, changes, op.size !== undefined && op.size !== attr.size);
  return { ino: attr.ino, offset: 0 };
}

function resize(ctx: CommitContext, attr: Attr, size: number): Partial<Attr> {
  checkRegular(attr);
  if (size > FILE_SIZE_BYTES_MAX) fail('EFBIG');
  // No extent reaches beyond the size. So growing a file only adds a hole.
  if (size > attr.size) return { size };
  // As on ext4, a truncation to the same size gives back what is reserved beyond it.
  return { size, ...punchContent(ctx, attr, size, FILE_SIZE_BYTES_MAX) };
}

export const setAttr: InodeOperation<SetAttr> = {
  subject: 'inode',
  apply,
  rows: ({ ino, size }) => (size === undefined ? [inodeKey(ino)] : [inodeKey(ino), chunkKey(ino, 0)]),
  changes: ({ ino }) => [ino],
  extents: () => NONE,
  content: ({ size }) => (size === undefined ? undefined : 'offsets'),
  readsXattrsIf: ({ mode }) => (mode === undefined ? undefined : 'hasAccessAcl'),
};
