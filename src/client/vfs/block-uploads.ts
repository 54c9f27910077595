import { asFsError, type FsError } from '../../base/errno.ts';
import { PACKED_FILE_BYTES_MAX, PACKED_FILE_BYTES_MIN } from '../../base/limits.ts';
import { cutIntoBlocks } from '../../content/block-cutter.ts';
import { BlockUpload } from '../../content/block-upload.ts';
import type { UnstoredBlocks } from '../../ports/meta-service.ts';
import type { VfsCore } from './core.ts';
import type { InodeState } from './inode-state.ts';
import { holdAll, isStored, type WriteSlice } from './write-slice.ts';

export interface WriteBackCounters {
  commits: number;
  blocksPut: number;
  bytesPut: number;
  failures: number;
  bytesLost: number;
  /** Conflict copies for data that has lost its lock. */
  conflicts: number;
}

/** Stores the content of frozen slices in blocks, several blocks of a file at the same time. */
export class BlockUploads {
  readonly #core: VfsCore;
  readonly #counters: WriteBackCounters;
  readonly #onStored: (state: InodeState) => void;

  /** `onStored` is called when all blocks of a slice are stored, unless the slice was dropped. */
  constructor(core: VfsCore, counters: WriteBackCounters, onStored: (state: InodeState) => void) {
    this.#core = core;
    this.#counters = counters;
    this.#onStored = onStored;
  }

  /** Starts to store the slices up to `through`. */
  start(state: InodeState, through: number): void {
    for (const slice of state.slices) if (slice.sequence <= through) this.#store(state, slice);
  }

  /** Resolves when the slice is stored. Returns the error if it could not be. */
  async done(state: InodeState, slice: WriteSlice): Promise<FsError | undefined> {
    this.#store(state, slice);
    return slice.storage.state === 'blocks' ? await slice.storage.attempt : undefined;
  }

  /**
   * Whether the slice may enter a commit before it is stored, after `groupBytes` of other such
   * slices. Waits for the identifiers of its blocks, and for room within the credit.
   */
  async mayGoAhead(state: InodeState, slice: WriteSlice, groupBytes: number): Promise<boolean> {
    const { meta, blocks } = this.#core;
    const bytes = groupBytes + slice.bytes;
    // Data under a lock is stored before the lock is given back, which mostly follows at once.
    if (state.exclusiveLocks > 0 || state.failedAttempts > 0) return false;
    for (;;) {
      const { storage } = slice;
      const credit = Math.min(meta.blockCredit ?? 0, blocks.promptBytes);
      if (storage.state !== 'blocks' || storage.attempt === undefined) return false;
      if (bytes > credit || !meta.answersAhead(state.attr)) return false;
      const { upload, attempt } = storage;
      if (upload.isNamed && blocks.bytes + bytes <= credit) return true;
      await Promise.race([attempt, upload.isNamed ? blocks.nextRelease() : upload.named]);
    }
  }

  /** The blocks of `group` that are not stored. Reads find them in memory from now on. */
  hold(state: InodeState, group: readonly WriteSlice[]): UnstoredBlocks | undefined {
    const slices = group.filter((slice) => !isStored(slice));
    if (slices.length === 0) return undefined;
    const unstored = slices.flatMap(({ storage }) =>
      storage.state === 'blocks' ? storage.upload.unstored() : [],
    );
    const releases = [this.#core.blocks.hold(new Map(unstored)), holdAll(slices)];
    return {
      release: () => {
        for (const release of releases) release();
      },
      store: async () => {
        const failures = await Promise.all(slices.map((slice) => this.done(state, slice)));
        const failure = failures.find((each) => each !== undefined);
        if (failure !== undefined) throw failure;
      },
    };
  }

  #store(state: InodeState, slice: WriteSlice): void {
    const { options, meta } = this.#core;
    if (slice.buffer.isReleased) return;
    if (slice.storage.state === 'waiting') {
      const isWhole = isNewContent(state, slice) && this.#core.storesSmallFiles;
      const isSmallFile =
        isWhole && slice.bytes >= PACKED_FILE_BYTES_MIN && slice.bytes <= PACKED_FILE_BYTES_MAX;
      if (isSmallFile && meta.packs(state.attr)) {
        slice.storage = { state: 'packable' };
        return;
      }
      const inlineMax = isWhole ? this.#core.smallInlineBytesMax : options.inlineBytesMax;
      if (slice.bytes <= inlineMax && !(isSmallFile && meta.sparesMetadata === true)) {
        slice.storage = { state: 'inline' };
        return;
      }
      const upload = new BlockUpload(this.#core, cutIntoBlocks(slice.buffer.runs(), options.blockSizeBytes));
      slice.storage = { state: 'blocks', upload, attempt: undefined, done: false };
    }
    const { storage } = slice;
    if (storage.state !== 'blocks' || storage.done || storage.attempt) return;
    storage.attempt = this.#putBlocks(state, slice, storage);
  }

  /** Never rejects. */
  async #putBlocks(
    state: InodeState,
    slice: WriteSlice,
    storage: Extract<WriteSlice['storage'], { state: 'blocks' }>,
  ): Promise<FsError | undefined> {
    let failure: FsError | undefined;
    slice.buffer.hold();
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
    slice.buffer.release();
    storage.attempt = undefined;
    if (failure) return failure;
    storage.done = true;
    if (state.slices.includes(slice)) this.#onStored(state);
    return undefined;
  }
}

/** Whether the slice is the whole content of a file that was empty. */
function isNewContent(state: InodeState, { kind, bytes, buffer }: WriteSlice): boolean {
  return kind === 'write' && state.attr.size === 0 && state.slices.length === 1 && buffer.end === bytes;
}

/**
 * Makes these slices be uploaded again. Their blocks may have been deleted before the commit
 * arrived.
 */
export function uploadAgain(group: readonly WriteSlice[]): void {
  for (const slice of group) if (slice.storage.state === 'blocks') slice.storage = { state: 'waiting' };
}
