import { asFsError, type FsError } from '../../base/errno.ts';
import { PACKED_FILE_BYTES_MAX, PACKED_FILE_BYTES_MIN } from '../../base/limits.ts';
import { cutIntoBlocks } from '../../content/block-cutter.ts';
import { BlockUpload } from '../../content/block-upload.ts';
import type { Batch } from './batch.ts';
import type { VfsCore } from './core.ts';
import type { InodeState } from './inode-state.ts';

export interface WriteBackCounters {
  commits: number;
  blocksPut: number;
  bytesPut: number;
  failures: number;
  bytesLost: number;
}

/** Stores the content of frozen batches in blocks, several blocks of a file at the same time. */
export class BlockUploads {
  readonly #core: VfsCore;
  readonly #counters: WriteBackCounters;
  readonly #onStored: (state: InodeState) => void;

  /** `onStored` is called when all blocks of a batch are stored, unless the batch was dropped. */
  constructor(core: VfsCore, counters: WriteBackCounters, onStored: (state: InodeState) => void) {
    this.#core = core;
    this.#counters = counters;
    this.#onStored = onStored;
  }

  /** Starts to store the batches up to `through`. */
  start(state: InodeState, through: number): void {
    for (const batch of state.batches) if (batch.sequence <= through) this.#store(state, batch);
  }

  /** Resolves when the batch is stored. Returns the error if it could not be. */
  async done(state: InodeState, batch: Batch): Promise<FsError | undefined> {
    this.#store(state, batch);
    return batch.storage.state === 'blocks' ? await batch.storage.attempt : undefined;
  }

  #store(state: InodeState, batch: Batch): void {
    const { options } = this.#core;
    if (batch.storage.state === 'waiting') {
      if (isSmallNewContent(state, batch) && this.#core.meta.packs(state.attr)) {
        batch.storage = { state: 'packable' };
        return;
      }
      if (batch.bytes <= options.inlineBytesMax) {
        batch.storage = { state: 'inline' };
        return;
      }
      const upload = new BlockUpload(this.#core, cutIntoBlocks(batch.buffer.runs(), options.blockSizeBytes));
      batch.storage = { state: 'blocks', upload, attempt: undefined, done: false };
    }
    const { storage } = batch;
    if (storage.state !== 'blocks' || storage.done || storage.attempt) return;
    storage.attempt = this.#putBlocks(state, batch, storage);
  }

  /** Never rejects. */
  async #putBlocks(
    state: InodeState,
    batch: Batch,
    storage: Extract<Batch['storage'], { state: 'blocks' }>,
  ): Promise<FsError | undefined> {
    let failure: FsError | undefined;
    await Promise.all(
      storage.upload.missing.map(async (index) => {
        try {
          const bytes = await state.putSlots.run(() => storage.upload.put(index));
          this.#counters.blocksPut++;
          this.#counters.bytesPut += bytes;
        } catch (thrown) {
          failure ??= asFsError(thrown);
        }
      }),
    );
    storage.attempt = undefined;
    if (failure) return failure;
    storage.done = true;
    if (state.batches.includes(batch)) this.#onStored(state);
    return undefined;
  }
}

/** Whether the batch is the whole content of a small file that was empty. */
function isSmallNewContent(state: InodeState, { kind, bytes, buffer }: Batch): boolean {
  const isWhole =
    kind === 'write' && state.attr.size === 0 && state.batches.length === 1 && buffer.end === bytes;
  return isWhole && bytes >= PACKED_FILE_BYTES_MIN && bytes <= PACKED_FILE_BYTES_MAX;
}

/**
 * Makes these batches be uploaded again. Their blocks may have been deleted before the commit
 * arrived.
 */
export function uploadAgain(group: readonly Batch[]): void {
  for (const batch of group) if (batch.storage.state === 'blocks') batch.storage = { state: 'waiting' };
}
