import { equalBytes, toBinary } from '../base/bytes.ts';
import type { Ino } from '../base/ids.ts';
import { CHUNK_SIZE_BYTES, CHUNKS_PER_REQUEST } from '../base/limits.ts';
import type { Version } from '../client/files/history/compare-files.ts';
import { endOf, isSameExtent } from '../core/namespace/extents.ts';
import { isContentRecord, recordOfCopy } from '../core/namespace/paths/content-record.ts';
import type { Chunk, Extent } from '../gen/ringfs/v1/namespace.ts';

/** Compares one inode of the source with that of the standby. */

/** A range within one chunk. Its extents are not cut. */
export interface Difference {
  readonly from: number;
  readonly to: number;
  readonly wanted: readonly Extent[];
  readonly found: readonly Extent[];
}

export async function* chunksOf(
  { tree, attr }: Version,
  signal?: AbortSignal,
): AsyncGenerator<Chunk, undefined> {
  const [ino, end] = [attr.ino as Ino, Math.ceil(attr.size / CHUNK_SIZE_BYTES)];
  for (let first = attr.allocatedBytes === 0 ? end : 0; first < end; ) {
    const count = Math.min(CHUNKS_PER_REQUEST, end - first);
    const { chunks } = await tree.getChunks(ino, first, count, signal);
    yield* chunks;
    first += count;
    if (chunks.length === 0 && first < end) first = (await tree.nextChunk(ino, first, signal)) ?? end;
  }
  return undefined;
}

/** Leaves out the extents with which both lists begin and end. */
function differenceOf(a: readonly Extent[], b: readonly Extent[]): Difference | undefined {
  const shorter = Math.min(a.length, b.length);
  let [head, tail] = [0, 0];
  while (head < shorter && isSameExtent(a[head]!, b[head]!)) head++;
  while (head + tail < shorter && isSameExtent(a.at(-1 - tail)!, b.at(-1 - tail)!)) tail++;
  const [wanted, found] = [a.slice(head, a.length - tail), b.slice(head, b.length - tail)];
  const ends = [wanted[0], wanted.at(-1), found[0], found.at(-1)].filter((extent) => extent !== undefined);
  if (ends.length === 0) return undefined;
  return {
    from: Math.min(...ends.map(({ offset }) => offset)),
    to: Math.max(...ends.map(endOf)),
    wanted,
    found,
  };
}

/** Where two regular files have other extents. The caller may change each range that it gets. */
export async function* layoutDifferences(
  source: Version,
  target: Version,
  signal?: AbortSignal,
): AsyncGenerator<Difference, void> {
  const [sources, targets] = [chunksOf(source, signal), chunksOf(target, signal)];
  let [{ value: a }, { value: b }] = await Promise.all([sources.next(), targets.next()]);
  while (a !== undefined || b !== undefined) {
    const index = Math.min(a?.index ?? b!.index, b?.index ?? a!.index);
    const difference = differenceOf(a?.index === index ? a.extents : [], b?.index === index ? b.extents : []);
    if (difference !== undefined) yield difference;
    if (a?.index === index) a = (await sources.next()).value;
    if (b?.index === index) b = (await targets.next()).value;
  }
}

export interface Xattr {
  readonly name: Uint8Array;
  /** Undefined: only the standby has it. */
  readonly value: Uint8Array | undefined;
}

async function xattrsOf({ tree, attr }: Version, signal?: AbortSignal): Promise<Map<string, Xattr>> {
  const [ino, all] = [attr.ino as Ino, new Map<string, Xattr>()];
  for (const name of attr.hasXattrs ? await tree.listxattr(ino, signal) : []) {
    all.set(toBinary(name), { name, value: await tree.getxattr(ino, name, signal) });
  }
  return all;
}

/** Those to be removed come first, because they may take the room of the others. */
export async function xattrDifferences(
  source: Version,
  target: Version,
  signal?: AbortSignal,
): Promise<Xattr[]> {
  const [wanted, found] = await Promise.all([xattrsOf(source, signal), xattrsOf(target, signal)]);
  const surplus = [...found].filter(([key]) => !wanted.has(key));
  const other = [...wanted].filter(([key, { name, value }]) => {
    const has = found.get(key)?.value;
    if (has === undefined) return true;
    if (equalBytes(has, value!)) return false;
    // The two clusters count their own data versions.
    return (
      !isContentRecord(name) ||
      !equalBytes(recordOfCopy(has, target.attr, target.attr), recordOfCopy(value!, source.attr, target.attr))
    );
  });
  return [...surplus.map(([, { name }]) => ({ name, value: undefined })), ...other.map(([, xattr]) => xattr)];
}

/** The fields that both sides must agree on. Linking changes ctime, so that is not among them. */
export const COMPARED = ['mode', 'uid', 'gid', 'size', 'mtimeSec', 'mtimeNsec'] as const;
