import type { BlockId } from '../../../base/ids.ts';
import { blockOf } from '../../../content/extents.ts';
import { chunkOf, endOf, extentsIn, isCutPiece } from '../../../core/namespace/extents.ts';
import { directoriesOf } from '../../../core/namespace/names.ts';
import type { Attr, Extent } from '../../../gen/ringfs/v1/namespace.ts';
import type { VfsContext } from '../context.ts';
import type { OpenFile } from '../open-file.ts';

/**
 * A client can read each block whose name it knows. So the copy of a range must not refer to a
 * block or a sealed piece that has other bytes of the source, if further users or clients may read
 * that copy.
 */

/** Source or destination of a copy. */
export interface CopyEnd {
  readonly file: OpenFile;
  readonly offset: number;
}

const [GROUP_READS, OTHERS_READ] = [0o040, 0o004];

/** Whether each reader of `target` can read `source`. An unnamed file has no directory yet. */
function hasSameReaders(source: Attr, target: Attr): boolean {
  const places = directoriesOf(source).map(({ ino }) => ino);
  if (!directoriesOf(target).every(({ ino }) => places.includes(ino))) return false;
  if (source.hasAccessAcl || target.hasAccessAcl) return false;
  const readers = GROUP_READS | OTHERS_READ;
  if ((source.mode & readers) === readers) return true;
  const allowed = source.gid === target.gid ? source.mode : 0;
  return source.uid === target.uid && (target.mode & readers & ~allowed) === 0;
}

/** Whether the call copies the whole source, or the rest of it after a short count. */
function completesCopy(from: CopyEnd, to: CopyEnd, length: number): boolean {
  const { state } = to.file;
  const goesOn = from.offset === to.offset && to.offset === state.size() && state.attr.allocatedBytes > 0;
  return (from.offset === 0 || goesOn) && from.offset + length >= from.file.state.size();
}

/**
 * The number of bytes at the start of a range that the copy may share. The source must be flushed.
 * It looks at the chunks in which the range begins and ends. The leader hides packs by itself.
 */
export async function shareableLength(
  { core, signal }: VfsContext,
  from: CopyEnd,
  to: CopyEnd,
  length: number,
): Promise<number> {
  const source = from.file.state;
  const [start, end] = [from.offset, Math.min(from.offset + length, source.size())];
  if (start >= end || completesCopy(from, to, length)) return length;
  if (source === to.file.state || hasSameReaders(source.attr, to.file.state.attr)) return length;
  const extents: Extent[] = [];
  for (const index of new Set([chunkOf(start), chunkOf(end - 1)])) {
    const { chunks } = await core.meta.getChunks(source.ino, index, 1, signal);
    extents.push(...(chunks[0]?.extents ?? []).filter(({ packable, sealed }) => packable !== true || sealed));
  }
  const cut = new Set<BlockId | undefined>(
    extents.filter((extent) => !extent.sealed && (extent.offset < start || endOf(extent) > end)).map(blockOf),
  );
  cut.delete(undefined);
  const first = extentsIn(extents, start, end).find(
    (extent) => isCutPiece(extent) || cut.has(blockOf(extent)),
  );
  return first === undefined ? length : first.offset - start;
}
