import { CHUNK_SIZE_BYTES } from '../../../base/limits.ts';
import { withoutSuidSgid } from '../../../base/posix.ts';
import type {
  AppendExtents,
  Attr,
  Extent,
  OpResult,
  SentExtents,
  WriteExtents,
} from '../../../gen/ringfs/v1/namespace.ts';
import { checkRegular, placedExtents, replaceAllContent, writeContent } from '../content.ts';
import { type CommitContext, fail } from '../context.ts';
import { chunkOf, endOf } from '../extents.ts';
import { blockKey, chunkKey, inodeKey, RECLAIM_KEY } from '../keys.ts';
import { LEVEL } from '../level.ts';
import type { InodeOperation } from '../operation.ts';
import { checkTime } from '../times.ts';

/** write(2) at given offsets. Compaction also uses it to rewrite content. */
function write(ctx: CommitContext, op: WriteExtents): OpResult {
  const attr = ctx.inode(ctx.resolve(op.ino));
  checkRegular(attr);
  if (op.mtime !== undefined) checkTime(op.mtime);
  const times = op.keepTimes ? {} : { ...ctx.mtime(op.mtime), ...ctx.ctime() };
  if (op.whole === true && ctx.level >= LEVEL.wholeContent) storeWhole(ctx, attr, times, op.clearSuidSgid);
  else store(ctx, attr, { base: 0, end: op.keepSize ? attr.size : undefined }, times, op.clearSuidSgid);
  return { ino: attr.ino, offset: 0 };
}

/** It frees at most one chunk. So a commit may have many of these, unlike truncations. */
function storeWhole(ctx: CommitContext, attr: Attr, times: Partial<Attr>, clearSuidSgid: boolean): void {
  if (attr.size > CHUNK_SIZE_BYTES) fail('EINVAL', 'the file has more than one chunk');
  const extents = placedExtents(ctx.sent, { base: 0 });
  const allocation = replaceAllContent(ctx, attr, extents, { op: ctx.made.length, base: 0 });
  const last = extents.at(-1);
  const mode = clearSuidSgid ? withoutSuidSgid(attr.mode) : attr.mode;
  ctx.update(attr, { ...times, size: last === undefined ? 0 : endOf(last), ...allocation, mode }, true);
}

/** write(2) with O_APPEND. The offset is the size of the file when the commit is applied. */
function append(ctx: CommitContext, op: AppendExtents): OpResult {
  const attr = ctx.inode(ctx.resolve(op.ino));
  checkRegular(attr);
  if (op.mtime !== undefined) checkTime(op.mtime);
  store(ctx, attr, { base: attr.size }, { ...ctx.mtime(op.mtime), ...ctx.ctime() }, op.clearSuidSgid);
  return { ino: attr.ino, offset: attr.size };
}

function store(
  ctx: CommitContext,
  attr: Attr,
  place: Omit<SentExtents, 'op'>,
  times: Partial<Attr>,
  clearSuidSgid: boolean,
): void {
  const { extents, allocation } = writeContent(ctx, attr, place);
  const last = extents.at(-1);
  const changes: Partial<Attr> = {
    ...times,
    size: last === undefined ? attr.size : Math.max(attr.size, endOf(last)),
    ...allocation,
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

export const writeExtents: InodeOperation<WriteExtents> = {
  subject: 'inode',
  apply: write,
  rows: ({ ino, extents }) => [inodeKey(ino), ...chunkRows(ino, extents), ...blockRows(extents)],
  changes: ({ ino }) => [ino],
  extents: ({ extents }) => extents,
  content: () => 'offsets',
  readsXattrsIf: () => undefined,
};

export const appendExtents: InodeOperation<AppendExtents> = {
  subject: 'inode',
  apply: append,
  rows: ({ ino, extents }) => [inodeKey(ino), chunkKey(ino, 0), ...blockRows(extents)],
  changes: ({ ino }) => [ino],
  extents: ({ extents }) => extents,
  content: () => 'end',
  readsXattrsIf: () => undefined,
};
