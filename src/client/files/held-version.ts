import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { chunkOf, chunkStart, extentsIn } from '../../core/namespace/extents.ts';
import type { Attr, Chunk } from '../../gen/ringfs/v1/namespace.ts';
import type { FileHandle, OpContext } from '../../ports/file-system.ts';
import { REPLACE_TRIES_MAX } from './limits.ts';
import type { Span } from './sparse-stream.ts';
import type { Tree } from './tree.ts';

/** Appends change the last chunk. The one before it may still be compacted. */
const HELD_CHUNKS = 2;

interface OpenInode {
  readonly tree: Tree;
  readonly ctx: OpContext;
  readonly ino: Ino;
  readonly handle: FileHandle;
}

/** Unflushed writes of this process make no version, but they count as allocated. */
const hasSameContent = (a: Attr, b: Attr): boolean =>
  a.dataVersion === b.dataVersion && a.allocatedBytes === b.allocatedBytes && a.size === b.size;

const changed = (options?: ErrorOptions): FsError =>
  new FsError('EAGAIN', 'the file was changed while it was read; read it again', options);

/**
 * One version of an open file, which stays readable while other clients change the file in place.
 *
 * Blocks never change, so the chunk rows of a version are enough to read it. The last rows are kept
 * from the start. Each other row is read when it is needed, and tells the version of its last
 * change. So appends never disturb a reader, and the cost does not grow with the file.
 */
export class HeldVersion {
  readonly attr: Attr;
  readonly #file: OpenInode;
  /** By index. A chunk without a row is a hole. */
  readonly #chunks: ReadonlyMap<number, Chunk | undefined>;

  private constructor(file: OpenInode, attr: Attr, chunks: ReadonlyMap<number, Chunk | undefined>) {
    this.#file = file;
    this.attr = attr;
    this.#chunks = chunks;
  }

  /** The present version, with the writes of this process. The reader will stop at `end`. */
  static async of(file: OpenInode, end = Number.POSITIVE_INFINITY): Promise<HeldVersion> {
    const { tree, ctx, ino, handle } = file;
    const lastChunkOf = ({ size }: Attr): number => chunkOf(Math.max(1, Math.min(size, end)) - 1);
    let attr = await tree.files.getattr(ctx, ino, handle);
    if (tree.meta.isPast === true || attr.size === 0) return new HeldVersion(file, attr, new Map());
    for (let tries = 0; tries < REPLACE_TRIES_MAX; tries++) {
      const last = lastChunkOf(attr);
      const first = Math.max(0, last + 1 - HELD_CHUNKS);
      const layout = await tree.meta.getChunks(ino, first, last + 1 - first, ctx.signal);
      if (tries === 0 && !hasSameContent(attr, layout.attr)) await tree.files.fsync(ctx, ino, handle, true);
      else if (lastChunkOf(layout.attr) === last) {
        const rowOf = (index: number) => [index, layout.chunks.find((row) => row.index === index)] as const;
        return new HeldVersion(file, layout.attr, new Map([first, last].map(rowOf)));
      }
      attr = layout.attr;
    }
    throw changed();
  }

  /** Whether the file still has this version. Then so had each read that has ended since `of`. */
  async isCurrent(): Promise<boolean> {
    const { tree, ctx, ino, handle } = this.#file;
    if (tree.meta.isPast === true) return true;
    return hasSameContent(
      this.attr,
      tree.files.tryGetattr?.(ino) ?? (await tree.files.getattr(ctx, ino, handle)),
    );
  }

  /** The bytes in [from, to), which lie in one chunk. Throws EAGAIN if they are gone. */
  async read(from: number, to: number): Promise<Uint8Array> {
    const extents = extentsIn((await this.#chunk(chunkOf(from)))?.extents ?? [], from, to);
    const content = {
      size: to - from,
      extents: extents.map((each) => ({ ...each, offset: each.offset - from })),
    };
    try {
      // The result may be the inline data of a cached row.
      return new Uint8Array(await this.#file.tree.files.readWhole(content));
    } catch (thrown) {
      // Blocks that no version uses are deleted after the grace period.
      throw thrown instanceof FsError && thrown.code === 'EIO' ? changed({ cause: thrown }) : thrown;
    }
  }

  /** The spans within `whole` that are no holes. Throws EAGAIN if a change hides them. */
  async *data(whole: Span): AsyncGenerator<Span, void> {
    const { tree, ctx, ino } = this.#file;
    for (let index = chunkOf(whole.from); chunkStart(index) < whole.to; ) {
      const isHeld = this.#chunks.has(index);
      const row = isHeld ? this.#chunks.get(index) : await this.#row(index);
      index++;
      if (!isHeld && (row === undefined || row.version > this.attr.version)) {
        if (row === undefined) {
          index = (await tree.meta.nextChunk(ino, index, ctx.signal)) ?? chunkOf(whole.to) + 1;
        }
        if (!(await this.isCurrent())) throw changed();
      }
      for (const { offset, length } of extentsIn(row?.extents ?? [], whole.from, whole.to)) {
        yield { from: offset, to: offset + length };
      }
    }
  }

  /** The length of the start of the file that no change has touched since `of`. */
  async untouchedBytes(): Promise<number> {
    if (await this.isCurrent()) return this.attr.size;
    // The rows lack the unflushed writes of this process.
    const { tree, ctx, ino, handle } = this.#file;
    await tree.files.fsync(ctx, ino, handle, true);
    let index = 0;
    while (chunkStart(index) < this.attr.size && (await this.#untouchedRow(index)) !== undefined) index++;
    return Math.min(chunkStart(index), this.attr.size);
  }

  async #chunk(index: number): Promise<Chunk | undefined> {
    if (this.#chunks.has(index)) return this.#chunks.get(index);
    const row = await this.#untouchedRow(index);
    if (row === undefined) throw changed();
    return row;
  }

  /** Undefined also for a hole, because nothing tells since when a row is missing. */
  async #untouchedRow(index: number): Promise<Chunk | undefined> {
    const row = await this.#row(index);
    return row !== undefined && row.version <= this.attr.version ? row : undefined;
  }

  async #row(index: number): Promise<Chunk | undefined> {
    const { tree, ctx, ino } = this.#file;
    return (await tree.meta.getChunks(ino, index, 1, ctx.signal)).chunks[0];
  }
}
