import { assert } from '../../base/assert.ts';
import { cutIntoBlocks } from '../../content/block-cutter.ts';
import { keptBlocks } from '../../content/block-upload.ts';
import type { CommitOptions, UnstoredBlocks } from '../../ports/meta-service.ts';
import type { VfsCore } from './core.ts';
import { isStored, type WriteSlice } from './write-slice.ts';

/**
 * The content of the blocks of one commit. Its memory is used again once the commit has succeeded
 * and the cluster has applied it. Until then, the blocks may have to be put again.
 */
export class CommittedContent {
  readonly #core: VfsCore;
  readonly #slices: readonly WriteSlice[];
  /** The first pin is that of the commit. It stays if the commit fails. */
  #pins = 1;

  constructor(core: VfsCore, group: readonly WriteSlice[]) {
    this.#core = core;
    this.#slices = group.filter(({ storage }) => storage.state === 'blocks');
  }

  options(unstored: UnstoredBlocks | undefined): Pick<CommitOptions, 'uploadedAt' | 'blocks'> {
    const starts = this.#slices.flatMap(({ storage }) =>
      storage.state === 'blocks' ? [storage.upload.uploadedAt] : [],
    );
    if (starts.length === 0) return {};
    const bytes = this.#slices.reduce((sum, slice) => sum + slice.bytes, 0);
    const kept = keptBlocks(this.#core, bytes, () => this.#contents());
    return { uploadedAt: Math.min(...starts), blocks: { ...kept, unstored, pin: () => this.#pin(bytes) } };
  }

  #pin(bytes: number): () => void {
    const { memory } = this.#core.inodes;
    this.#pins++;
    memory.pinnedBytes += bytes;
    return () => {
      memory.pinnedBytes -= bytes;
      this.unpin();
    };
  }

  unpin(): void {
    assert(this.#pins > 0, 'each pin ends once');
    if (--this.#pins > 0) return;
    for (const { buffer } of this.#slices.filter(isStored)) {
      for (const { data } of buffer.runs()) this.#core.inodes.memory.give(data);
    }
  }

  #contents(): Uint8Array[] {
    const { inodes, options } = this.#core;
    const blocks = this.#slices.flatMap(({ buffer }) => cutIntoBlocks(buffer.runs(), options.blockSizeBytes));
    for (const { data } of blocks) inodes.memory.expose(data);
    return blocks.map(({ data }) => data);
  }
}
