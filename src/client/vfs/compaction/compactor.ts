import { asFsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { chunkOf } from '../../../core/namespace/extents.ts';
import type { TimerHandle } from '../../../ports/clock.ts';
import { PreconditionFailed } from '../../../ports/meta-service.ts';
import type { VfsCore } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import {
  VFS_COMPACTION_COUNTERS_MAX,
  VFS_COMPACTIONS_MAX,
  VFS_INLINE_BURST_FACTOR,
  VFS_INLINE_EXTENTS_MAX,
  VFS_INLINE_MOVE_DELAY_MS,
} from '../limits.ts';
import type { WriteSlice } from '../write-slice.ts';
import { BlockTrimmer } from './block-trimmer.ts';
import { joinWindow, storeInline } from './rewrite-extents.ts';

/** A part of a file that small writes have left in many pieces. */
interface Part {
  readonly ino: Ino;
  /** `extents`: a window with too many extents. `inline`: a chunk with too many inline bytes. */
  readonly what: 'extents' | 'inline';
  /** Index of the window or of the chunk. */
  readonly index: number;
}

const keyOf = ({ ino, what, index }: Part): string => `${ino}:${what}:${index}`;

/**
 * Rewrites parts of files that small writes have left in many pieces, one at a time. It counts what
 * is written, and so needs no request to find them.
 */
export class Compactor {
  readonly #core: VfsCore;
  /**
   * Extents or inline bytes written to each part since its last compaction was requested. They are
   * kept after the file is closed.
   */
  readonly #written = new LruMap<string, number>(VFS_COMPACTION_COUNTERS_MAX);
  readonly #queue = new Map<string, Part>();
  /** Chunks whose inline bytes are moved when `#timer` fires. */
  readonly #delayed = new Map<string, Part>();
  #timer: TimerHandle | undefined;
  readonly #trimmer: BlockTrimmer;
  #worker: Promise<void> | undefined;
  #closed = false;
  compacted = 0;

  constructor(core: VfsCore) {
    this.#core = core;
    this.#trimmer = new BlockTrimmer(core);
    core.onCommitted = (ops, before, after) => this.#trimmer.committed(ops, before, after);
  }

  /** Counts what committed slices have written, and requests compactions. */
  wrote(state: InodeState, group: readonly WriteSlice[]): void {
    const { blockSizeBytes, extentsPerWindowMax, inlineBytesMax, inlineBytesPerChunkMax } =
      this.#core.options;
    const { ino } = state;
    const small = state.attr.size <= inlineBytesMax;
    const extentsMax = small ? VFS_INLINE_EXTENTS_MAX : extentsPerWindowMax;
    for (const slice of group) {
      if (slice.storage.state === 'packable') continue;
      const base = slice.kind === 'append' ? Math.max(0, state.attr.size - slice.bytes) : 0;
      for (const { offset, length } of slice.buffer.runs()) {
        const at = base + offset;
        const window: Part = { ino, what: 'extents', index: Math.floor(at / blockSizeBytes) };
        this.#count(window, length === blockSizeBytes ? undefined : 1, extentsMax);
        if (small || slice.storage.state !== 'inline') continue;
        this.#count({ ino, what: 'inline', index: chunkOf(at) }, length, inlineBytesPerChunkMax);
      }
    }
  }

  /** `more` is undefined if the part was replaced as a whole. */
  #count(part: Part, more: number | undefined, max: number): void {
    const key = keyOf(part);
    const count = more === undefined ? 0 : (this.#written.peek(key) ?? 0) + more;
    const mayWait = part.what === 'inline' && this.#delayed.size < VFS_COMPACTIONS_MAX;
    if (count === 0) this.#written.delete(key);
    else if (count > (mayWait ? max * VFS_INLINE_BURST_FACTOR : max)) this.#request(key, part);
    else {
      this.#written.set(key, count);
      if (count > max) this.#delay(key, part);
    }
  }

  #delay(key: string, part: Part): void {
    if (this.#closed) return;
    this.#delayed.set(key, part);
    this.#timer ??= this.#core.timers.after(VFS_INLINE_MOVE_DELAY_MS, () => this.#requestDelayed());
  }

  #requestDelayed(): void {
    for (const [key, part] of this.#delayed) this.#request(key, part);
  }

  /**
   * Rewrites all fragmented parts of a chunk whose row is full, and makes more room than usual. The
   * caller must hold the inode's commit lock. Throws PreconditionFailed if another mount has
   * changed the chunk in between.
   */
  async compactChunk(ino: Ino, index: number): Promise<void> {
    const { blockSizeBytes } = this.#core.options;
    await this.#compact({ ino, what: 'inline', index }, true);
    const { chunks: rows } = await this.#core.meta.getChunks(ino, index, 1);
    const windows = new Set(rows[0]?.extents.map(({ offset }) => Math.floor(offset / blockSizeBytes)));
    for (const window of windows) await this.#compact({ ino, what: 'extents', index: window }, true);
  }

  #request(key: string, part: Part): void {
    this.#written.delete(key);
    if (this.#delayed.delete(key) && this.#delayed.size === 0) {
      this.#timer?.cancel();
      this.#timer = undefined;
    }
    if (this.#closed || this.#queue.size >= VFS_COMPACTIONS_MAX || this.#queue.has(key)) return;
    this.#queue.set(key, part);
    this.#worker ??= this.#work().finally(() => {
      this.#worker = undefined;
    });
  }

  /** Resolves when no compaction is delayed, queued or running. */
  async idle(): Promise<void> {
    this.#requestDelayed();
    while (this.#worker) await this.#worker;
    await this.#trimmer.idle();
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    this.#queue.clear();
    await this.#worker;
    await this.#trimmer.close();
  }

  async #work(): Promise<void> {
    for (;;) {
      const next = this.#queue.entries().next().value;
      if (!next) return;
      const [key, part] = next;
      this.#queue.delete(key);
      try {
        await this.#compact(part, false);
      } catch (thrown) {
        this.#logFailure(part, thrown);
      }
    }
  }

  #logFailure({ ino }: Part, thrown: unknown): void {
    if (thrown instanceof PreconditionFailed) return;
    const error = asFsError(thrown);
    if (error.code === 'ESTALE') return;
    this.#core.logger.warn({ ino, errno: error.code, err: error }, 'compaction failed');
  }

  /**
   * Compacts a part that is above its limit. `isFull`: its row has no room, so a quarter is enough.
   */
  async #compact({ ino, what, index }: Part, isFull: boolean): Promise<void> {
    const divisor = isFull ? 4 : 1;
    const { extentsPerWindowMax, inlineBytesPerChunkMax } = this.#core.options;
    const done =
      what === 'extents'
        ? await joinWindow(this.#core, ino, index, Math.floor(extentsPerWindowMax / divisor), isFull)
        : await storeInline(this.#core, ino, index, Math.floor(inlineBytesPerChunkMax / divisor), isFull);
    if (done) this.compacted++;
  }
}
