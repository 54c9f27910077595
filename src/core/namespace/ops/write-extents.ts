import { withoutSuidSgid } from '../../../base/posix.ts';
import type {
  AppendExtents,
  Attr,
  Extent,
  OpResult,
  WriteExtents,
} from '../../../gen/ringfs/v1/namespace.ts';
import { checkedExtents, checkRegular, writeContent } from '../content.ts';
import type { CommitContext } from '../context.ts';
import { chunkOf, endOf, extentsIn } from '../extents.ts';
import { blockKey, chunkKey, inodeKey, RECLAIM_KEY } from '../keys.ts';
import { NO_ENTRIES, type Operation } from '../operation.ts';
import { checkTime } from '../times.ts';

/** write(2) at given offsets. Compaction also uses it to rewrite content. */
function write(ctx: CommitContext, op: WriteExtents): OpResult {
  const attr = ctx.inode(ctx.resolve(op.ino));
  checkRegular(attr);
  if (op.mtime !== undefined) checkTime(op.mtime);
  let extents = checkedExtents(op.extents, 0);
  if (op.keepSize) extents = extentsIn(extents, 0, attr.size);
  const times = op.keepTimes ? {} : { ...ctx.mtime(op.mtime), ...ctx.ctime() };
  store(ctx, attr, extents, times, op.clearSuidSgid);
  return { ino: attr.ino, offset: 0 };
}

/** write(2) with O_APPEND. The offset is the size of the file when the commit is applied. */
function append(ctx: CommitContext, op: AppendExtents): OpResult {
  const attr = ctx.inode(ctx.resolve(op.ino));
  checkRegular(attr);
  if (op.mtime !== undefined) checkTime(op.mtime);
  const extents = checkedExtents(op.extents, attr.size);
  store(ctx, attr, extents, { ...ctx.mtime(op.mtime), ...ctx.ctime() }, op.clearSuidSgid);
  return { ino: attr.ino, offset: attr.size };
}

function store(
  ctx: CommitContext,
  attr: Attr,
  extents: readonly Extent[],
  times: Partial<Attr>,
  clearSuidSgid: boolean,
): void {
  const added = writeContent(ctx.rows, ctx.index, attr, extents);
  const last = extents.at(-1);
  const changes: Partial<Attr> = {
    ...times,
    size: last === undefined ? attr.size : Math.max(attr.size, endOf(last)),
    allocatedBytes: attr.allocatedBytes + added,
  };
  if (clearSuidSgid) changes.mode = withoutSuidSgid(attr.mode);
  ctx.update(attr, changes, extents.length > 0);
}

/** Keys of the rows that are read for the blocks in `extents`. */
function blockRows(extents: readonly Extent[]): Uint8Array[] {
  const keys = extents.flatMap(({ blockId }) => (blockId.length > 0 ? [blockKey(blockId)] : []));
  return keys.length > 0 ? [RECLAIM_KEY, ...keys] : keys;
}

/**
 * Keys of the chunks that `extents` touch. A valid extent is shorter than a chunk, so it touches at
 * most two.
 */
function chunkRows(ino: number, extents: readonly Extent[]): Uint8Array[] {
  const chunks = new Set<number>();
  for (const extent of extents) {
    const first = chunkOf(extent.offset);
    chunks.add(first);
    if (chunkOf(endOf(extent) - 1) === first + 1) chunks.add(first + 1);
  }
  return Array.from(chunks, (chunk) => chunkKey(ino, chunk));
}

export const writeExtents: Operation<WriteExtents> = {
  apply: write,
  rows: ({ ino, extents }) => [inodeKey(ino), ...chunkRows(ino, extents), ...blockRows(extents)],
  changes: ({ ino }) => [ino],
  entries: () => NO_ENTRIES,
};

export const appendExtents: Operation<AppendExtents> = {
  apply: append,
  rows: ({ ino, extents }) => [inodeKey(ino), chunkKey(ino, 0), ...blockRows(extents)],
  changes: ({ ino }) => [ino],
  entries: () => NO_ENTRIES,
};
