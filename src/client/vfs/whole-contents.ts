import { EMPTY_BYTES, totalLength } from '../../base/bytes.ts';
import { PACKED_FILE_BYTES_MAX } from '../../base/limits.ts';
import { wholeBlock } from '../../content/block-cutter.ts';
import { type Stored, storeBlocks } from '../../content/block-upload.ts';
import { fetchExtents } from '../../content/extents.ts';
import { smallExtents } from '../../content/small-files.ts';
import { isCutPiece } from '../../core/namespace/extents.ts';
import type { Extent } from '../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../ports/meta-service.ts';
import { FileChanged, type WholeContent } from '../../ports/whole-files.ts';
import type { VfsCore } from './core.ts';
import { Gatherer } from './gatherer.ts';
import { VFS_COPIED_EXTENTS_MAX } from './limits.ts';
import { newUpload, SharedPack, type Upload } from './shared-packs.ts';

type Layouts = Pick<MetaService, 'getChunks'>;

/** Reads and stores the content of files as a whole. See WholeFiles. */
export class WholeContents {
  readonly #core: VfsCore;
  /** Where bytes were stored, so that a commit that is tried again does not store them again. */
  readonly #stored = new WeakMap<Uint8Array, Promise<Stored>>();
  readonly #packs: Gatherer<Upload>;

  constructor(core: VfsCore) {
    this.#core = core;
    this.#packs = new Gatherer(core.timers, () => new SharedPack(core));
  }

  async read(content: WholeContent, layouts: Layouts = this.#core.meta): Promise<Uint8Array> {
    if (content.bytes !== undefined || content.size === 0) return content.bytes ?? EMPTY_BYTES;
    const extents = await locate(content, layouts);
    const only = extents[0]?.sealed ? undefined : extents[0]?.inline;
    const bytes = only?.length === content.size ? only : new Uint8Array(content.size);
    if (bytes !== only) {
      for (const { offset, data } of await fetchExtents(this.#core, extents)) bytes.set(data, offset);
    }
    content.bytes = bytes;
    return bytes;
  }

  /**
   * The place of the content for a commit. Content of more than `inlineMax` bytes goes to the block
   * ring. A copy of stored content refers to the same blocks, and has `uploadedAt` 0.
   */
  async store(content: WholeContent, inlineMax: number): Promise<Stored> {
    if (content.bytes === undefined) {
      const extents = [...(await locate(content, this.#core.meta))];
      // A file that another client wrote may have holes, cut pieces, or many small extents.
      const fits = content.size <= inlineMax || extents.every(({ blockId }) => blockId.length > 0);
      const whole = totalLength(extents) === content.size && !extents.some(isCutPiece);
      if (fits && whole && extents.length <= VFS_COPIED_EXTENTS_MAX) return { extents, uploadedAt: 0 };
    }
    const bytes = await this.read(content);
    if (bytes.length > inlineMax) return await this.upload(bytes);
    return { extents: smallExtents(this.#core.blocks, bytes), uploadedAt: 0 };
  }

  /** Stores bytes in the block ring, once. */
  upload(bytes: Uint8Array): Promise<Stored> {
    let stored = this.#stored.get(bytes);
    if (stored === undefined) {
      stored = this.#put(bytes);
      this.#stored.set(bytes, stored);
      stored.catch(() => this.#stored.delete(bytes));
    }
    return stored;
  }

  #put(bytes: Uint8Array): Promise<Stored> {
    const size = this.#core.options.blockSizeBytes;
    const isPackable = bytes.length > 0 && bytes.length <= Math.min(size, PACKED_FILE_BYTES_MAX);
    if (isPackable && this.#core.smallInlineBytesMax > 0) {
      const upload = newUpload(bytes);
      this.#packs.add(upload);
      return upload.stored.promise;
    }
    const blocks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) =>
      wholeBlock(bytes.subarray(i * size, (i + 1) * size), i * size),
    );
    return storeBlocks(this.#core, blocks, { atOnce: blocks.length });
  }

  /** The blocks may have been deleted again. The next commit stores them anew. */
  forget({ bytes }: WholeContent): void {
    if (bytes !== undefined) this.#stored.delete(bytes);
  }
}

async function locate(content: WholeContent, layouts: Layouts): Promise<readonly Extent[]> {
  if (content.extents !== undefined || content.file === undefined) return content.extents ?? [];
  const { chunks, attr } = await layouts.getChunks(content.file.ino, 0, 1);
  if (attr.version !== content.file.version) throw new FileChanged();
  content.extents = chunks[0]?.extents ?? [];
  return content.extents;
}
