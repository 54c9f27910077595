import { type ErrnoName, unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { CHUNK_SIZE_BYTES, CHUNKS_PER_REQUEST } from '../../base/limits.ts';
import { isRegular } from '../../base/posix.ts';
import type { Attr, Chunk } from '../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../ports/meta-service.ts';

/** The chunks of a regular file, in order. It skips long holes. */
export async function* chunksOf(
  tree: Pick<MetaService, 'getChunks' | 'nextChunk'>,
  { ino, size, allocatedBytes }: Pick<Attr, 'ino' | 'size' | 'allocatedBytes'>,
  signal?: AbortSignal,
  firstChunk?: Chunk,
): AsyncGenerator<Chunk, void> {
  const end = allocatedBytes === 0 ? 0 : Math.ceil(size / CHUNK_SIZE_BYTES);
  if (firstChunk !== undefined) yield firstChunk;
  for (let first = firstChunk === undefined ? 0 : 1; first < end; ) {
    const count = Math.min(CHUNKS_PER_REQUEST, end - first);
    const { chunks } = await tree.getChunks(ino as Ino, first, count, signal);
    yield* chunks;
    first += count;
    if (chunks.length === 0 && first < end) first = (await tree.nextChunk(ino as Ino, first, signal)) ?? end;
  }
}

/** Brings the first chunks of up to PAGE_ENTRIES files into the cache, with few requests. */
export function loadLayouts(tree: MetaService, attrs: readonly Attr[]): Promise<readonly Chunk[]> {
  const files = attrs.filter((attr) => isRegular(attr) && attr.allocatedBytes > 0);
  return tree.firstChunks(files.map(({ ino, size }) => ({ ino, bytes: size })));
}

export interface NamedValue {
  readonly name: Uint8Array;
  readonly value: Uint8Array;
}

/** Leaves out an attribute whose value gives one of the errors `skipped`. */
export async function xattrsOf(
  tree: Pick<MetaService, 'listxattr' | 'getxattr'>,
  { ino, hasXattrs }: Attr,
  signal?: AbortSignal,
  ...skipped: ErrnoName[]
): Promise<NamedValue[]> {
  const all: NamedValue[] = [];
  for (const name of hasXattrs ? await tree.listxattr(ino as Ino, signal) : []) {
    const value = await tree.getxattr(ino as Ino, name, signal).catch(unless(...skipped));
    if (value !== undefined) all.push({ name, value });
  }
  return all;
}
