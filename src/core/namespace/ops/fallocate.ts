import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { withoutSuidSgid } from '../../../base/posix.ts';
import type { Attr, Fallocate, OpResult } from '../../../gen/ringfs/v1/namespace.ts';
import { checkRegular, punchContent, reserveContent } from '../content.ts';
import { type CommitContext, fail } from '../context.ts';
import { chunkOf } from '../extents.ts';
import { chunkKey, inodeKey } from '../keys.ts';
import { LEVEL } from '../level.ts';
import { type InodeOperation, NONE } from '../operation.ts';

/**
 * fallocate(2). Punches a hole, also for FALLOC_FL_ZERO_RANGE, because a hole reads as zeros.
 * Then reserves the range, and extends the file unless `keepSize` is set.
 */
function apply(ctx: CommitContext, op: Fallocate): OpResult {
  const attr = ctx.inode(ctx.resolve(op.ino));
  checkRegular(attr);
  if (op.length === 0) fail('EINVAL', 'empty range');
  const end = op.offset + op.length;
  if (end > FILE_SIZE_BYTES_MAX) fail('EFBIG');
  const { allocatedBytes, reserved } = op.punch ? punchContent(ctx, attr, op.offset, end) : attr;
  const reserves = op.reserve === true && ctx.level >= LEVEL.reservations;
  const size = op.keepSize ? attr.size : Math.max(attr.size, end);
  const changes: Partial<Attr> = {
    size,
    allocatedBytes,
    reserved: reserves
      ? reserveContent(ctx.rows, { ...attr, allocatedBytes, reserved }, { from: op.offset, to: end })
      : reserved,
    ...ctx.mtime(),
    ...ctx.ctime(),
  };
  if (op.clearSuidSgid) changes.mode = withoutSuidSgid(attr.mode);
  ctx.update(attr, changes, allocatedBytes !== attr.allocatedBytes || size !== attr.size);
  return { ino: attr.ino, offset: 0 };
}

export const fallocate: InodeOperation<Fallocate> = {
  subject: 'inode',
  apply,
  rows: ({ ino, offset, punch, reserve }) =>
    punch || reserve ? [inodeKey(ino), chunkKey(ino, chunkOf(offset))] : [inodeKey(ino)],
  changes: ({ ino }) => [ino],
  extents: () => NONE,
  content: () => 'offsets',
  readsXattrsIf: () => undefined,
};
