import { settlesWithin } from '../../../base/async.ts';
import { count } from '../../../base/counts.ts';
import { asFsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { chunkOf } from '../../../core/namespace/extents.ts';
import { extentsPerChunkMax, knownLevel } from '../../../core/namespace/level.ts';
import type { Extent } from '../../../gen/ringfs/v1/namespace.ts';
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
  VFS_ROW_SPARE_EXTENTS,
} from '../limits.ts';
import type { WriteSlice } from '../write-slice.ts';
import { BlockTrimmer } from './block-trimmer.ts';
import { QuietChunks } from './quiet-chunks.ts';
import { joinWindow, storeInline } from './rewrite-extents.ts';
import { WrittenWindows } from './written-windows.ts';

/** An unmount waits this long for the rewrites that are due. Nothing is lost by the rest. */
const CLOSE_WAIT_MS = 3_000;

/** A part of a file that small writes have left in many pieces. */
interface Part {
  readonly ino: Ino;
  /**
   * `window`: a window with too many extents. `inline`: a chunk with too many inline bytes. `row`:
   * a chunk with too many extents.
   */
  readonly what: 'window' | 'inline' | 'row';
  /** Index of the window or of the chunk. */
  readonly index: number;
}

const keyOf = ({ ino, what, index }: Part): string => `${ino}:${what}:${index}`;

/**
 * Rewrites parts of files that small writes have left in many pieces. It counts what is written,
 * and so needs no request to find them. See docs/internals/mount.md.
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
  readonly #windows: WrittenWindows;
  readonly #quiet: QuietChunks;
  #worker: Promise<void> | undefined;
  /** The key of the part that `#worker` has taken from the queue. */
  #running: string | undefined;
  #closed = false;
  compacted = 0;

  constructor(core: VfsCore) {
    this.#core = core;
    this.#windows = new WrittenWindows(core, (ino, index) => this.#request({ ino, what: 'window', index }));
    this.#quiet = new QuietChunks(core, (chunk) => trimmer.step(chunk));
    const trimmer: BlockTrimmer = new BlockTrimmer(core, this.#quiet, (ino, index) =>
      this.#willJoin(ino, index),
    );
    core.onCommitted = (ops, before, after) => trimmer.committed(ops, before, after);
  }

  /** Counts what committed slices have written, and requests compactions. */
  wrote(state: InodeState, group: readonly WriteSlice[]): void {
    const { ino, attr } = state;
    const { blockSizeBytes, inlineBytesMax, extentsPerWindowMax } = this.#core.options;
    for (const slice of group) {
      if (slice.storage.state === 'packable') continue;
      const base = slice.kind === 'append' ? Math.max(0, attr.size - slice.bytes) : 0;
      for (const { offset, length } of slice.buffer.runs()) {
        const chunk = chunkOf(base + offset);
        const window: Part = { ino, what: 'window', index: Math.floor((base + offset) / blockSizeBytes) };
        if (length === blockSizeBytes || (length === attr.size && length <= this.#core.smallInlineBytesMax)) {
          this.#written.delete(keyOf(window));
          this.#windows.forget(ino, window.index);
        } else if (attr.size > inlineBytesMax) {
          this.#windows.wrote(ino, window.index, length);
          const row: Part = { ino, what: 'row', index: chunk };
          if (this.#count(row, 1) > extentsPerWindowMax) this.#request(row);
          if (slice.storage.state === 'inline') {
            this.#wroteInline({ ino, what: 'inline', index: chunk }, length);
          }
        } else if (this.#count(window, 1) > VFS_INLINE_EXTENTS_MAX) {
          this.#request(window);
        }
      }
    }
  }

  #willJoin(ino: Ino, index: number): boolean {
    const key = keyOf({ ino, what: 'window', index });
    return this.#windows.isWaiting(ino, index) || this.#queue.has(key) || this.#running === key;
  }

  #wroteInline(part: Part, length: number): void {
    const bytesMax = this.#core.options.inlineBytesPerChunkMax;
    const bytes = this.#count(part, length);
    const factor = this.#delayed.size < VFS_COMPACTIONS_MAX ? VFS_INLINE_BURST_FACTOR : 1;
    if (bytes > bytesMax * factor) this.#request(part);
    else if (bytes > bytesMax) this.#delay(part);
  }

  #count(part: Part, more: number): number {
    const key = keyOf(part);
    const sum = (this.#written.peek(key) ?? 0) + more;
    this.#written.set(key, sum);
    return sum;
  }

  #delay(part: Part): void {
    if (this.#closed) return;
    this.#delayed.set(keyOf(part), part);
    this.#timer ??= this.#core.timers.after(VFS_INLINE_MOVE_DELAY_MS, () => this.#requestDelayed());
  }

  #requestDelayed(): void {
    for (const part of this.#delayed.values()) this.#request(part);
  }

  /** False: the queue has no room. */
  #request(part: Part): boolean {
    const key = keyOf(part);
    this.#written.delete(key);
    if (this.#delayed.delete(key) && this.#delayed.size === 0) {
      this.#timer?.cancel();
      this.#timer = undefined;
    }
    if (this.#closed || this.#queue.size >= VFS_COMPACTIONS_MAX) return false;
    this.#queue.set(key, part);
    this.#worker ??= this.#work();
    return true;
  }

  /**
   * Makes room for one slice in a chunk whose row may be full. The other windows are left, because
   * a later join takes more writes for the same cost. The caller must hold the inode's commit lock.
   * Throws PreconditionFailed if other mounts keep changing the chunk.
   */
  async compactChunk(ino: Ino, index: number): Promise<void> {
    await this.#compact({ ino, what: 'inline', index }, true);
    // Other mounts may add extents until the slice is committed.
    const spare = this.#core.options.extentsPerWindowMax;
    for (const window of await this.#windowsToJoin(ino, index, spare)) await this.#compact(window, true);
  }

  /** Resolves when no compaction is queued or running. Some may still wait for a pause. */
  async idle(): Promise<void> {
    this.#requestDelayed();
    while (this.#worker) await this.#worker;
    await this.#quiet.idle();
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    this.#windows.close();
    this.#closed = true;
    const worked = Promise.resolve(this.#worker).then(() => this.#quiet.finish());
    await settlesWithin(worked, CLOSE_WAIT_MS, this.#core.timers);
    this.#queue.clear();
    this.#quiet.close();
  }

  async #work(): Promise<void> {
    const { blockSizeBytes } = this.#core.options;
    for (const [key, part] of this.#queue) {
      this.#queue.delete(key);
      this.#running = key;
      await this.#attempt(part);
      // The trimmer has spared blocks for the sake of this join.
      if (part.what === 'window') this.#quiet.add(part.ino, chunkOf(part.index * blockSizeBytes));
    }
    this.#running = undefined;
    this.#worker = undefined;
  }

  /** Joins the window with the most extents. A row that is still too long gets another turn. */
  async #shorten(row: Part): Promise<void> {
    const [window] = await this.#windowsToJoin(row.ino, row.index);
    if (window === undefined) return;
    this.#running = keyOf(window);
    if (await this.#compact(window, false)) this.#request(row);
  }

  /** The windows with the most extents, as many as bring the row to `spare` below its limit. */
  async #windowsToJoin(ino: Ino, chunk: number, spare = 0): Promise<Part[]> {
    const { meta, options } = this.#core;
    const allowed = extentsPerChunkMax(knownLevel(meta.stamp));
    const { blockSizeBytes, extentsPerRowMax = allowed - VFS_ROW_SPARE_EXTENTS } = options;
    const extents = (await meta.getChunks(ino, chunk, 1)).chunks[0]?.extents ?? [];
    const indices = fullestWindows(extents, blockSizeBytes, extents.length + spare - extentsPerRowMax);
    return indices.map((index) => ({ ino, what: 'window', index }));
  }

  /** Never rejects. After a failure, further writes request the part again. */
  async #attempt(part: Part): Promise<void> {
    try {
      await (part.what === 'row' ? this.#shorten(part) : this.#compact(part, false));
    } catch (thrown) {
      if (thrown instanceof PreconditionFailed) return;
      const error = asFsError(thrown);
      // A squashed key may be allowed only to read a file, or only to write it.
      if (error.code === 'ESTALE' || error.code === 'EACCES') return;
      this.#core.logger.warn({ ino: part.ino, errno: error.code, err: error }, 'compaction failed');
    }
  }

  /**
   * Compacts a part that is above its limit. `isFull`: its row has no room, so a quarter is enough.
   */
  async #compact(part: Part, isFull: boolean): Promise<boolean> {
    const { ino, what, index } = part;
    if (what === 'window') this.#windows.forget(ino, index);
    const divisor = isFull ? 4 : 1;
    const { extentsPerWindowMax, inlineBytesPerChunkMax } = this.#core.options;
    const done =
      what === 'window'
        ? await joinWindow(this.#core, ino, index, Math.floor(extentsPerWindowMax / divisor), isFull)
        : await storeInline(this.#core, ino, index, Math.floor(inlineBytesPerChunkMax / divisor), isFull);
    if (done) this.compacted++;
    return done;
  }
}

/** The fewest windows in which `wanted` extents begin, the one with the most first. */
function fullestWindows(extents: readonly Extent[], blockSizeBytes: number, wanted: number): number[] {
  if (wanted <= 0) return [];
  const counts = new Map<number, number>();
  for (const { offset } of extents) count(counts, Math.floor(offset / blockSizeBytes), 1);
  const windows: number[] = [];
  let taken = 0;
  for (const [window, begun] of [...counts].sort((a, b) => b[1] - a[1])) {
    windows.push(window);
    taken += begun;
    if (taken >= wanted) break;
  }
  return windows;
}
