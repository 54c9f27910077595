import { asFsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { Attr, Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle } from '../../../ports/clock.ts';
import { PreconditionFailed } from '../../../ports/meta-service.ts';
import type { VfsCore } from '../core.ts';
import { copyExtents } from './rewrite-extents.ts';
import { type BlockUse, cutOf, sparseBlocks } from './sparse-blocks.ts';

/**
 * A chunk is looked at when it has not changed for so long, and after the longer time in any case.
 */
const QUIET_MS = 1_000;
const DELAY_MS_MAX = 30_000;
/** Pause after a failure, and failures in a row after which a chunk is left as it is. */
const RETRY_MS = 5_000;
const FAILURES_MAX = 120;
/** An unmount waits this long for the chunks that are due. */
const CLOSE_WAIT_MS = 3_000;
/** Chunks that are remembered, at about 150 bytes each. The oldest are forgotten. */
const CHUNKS_MAX = 65_536;
/** Fewer unused bytes than this part of a full block are not worth a request: 32 KiB. */
const UNUSED_PART_MIN = 1 / 128;
/** Limits of one commit. Each of its old blocks may be in memory as a whole. */
const STEP_BLOCKS_MAX = 8;
const STEP_EXTENTS_MAX = 2048;
/** Commits for one chunk in one turn. The other chunks are next then. */
const STEPS_MAX = 64;

interface DueChunk {
  readonly ino: Ino;
  readonly index: number;
  readonly sinceMs: number;
  dueMs: number;
  failures: number;
}

/**
 * Frees the parts of blocks that holes, truncations and overwrites have left unused. It copies the
 * rest of such blocks into new ones. The mount does this, because only clients have the content
 * key. See docs/internals/space.md.
 */
export class BlockTrimmer {
  readonly #core: VfsCore;
  /** Bytes that were cut from each chunk that is not due yet. */
  readonly #cutBytes = new LruMap<string, number>(CHUNKS_MAX);
  readonly #due = new Map<string, DueChunk>();
  #timer: TimerHandle | undefined;
  #worker: Promise<void> | undefined;
  #closing = false;
  #closed = false;

  constructor(core: VfsCore) {
    this.#core = core;
  }

  get #unusedBytesMin(): number {
    return this.#core.options.blockSizeBytes * UNUSED_PART_MIN;
  }

  /** Notes what a commit of this mount has done to a file. */
  committed(ops: readonly Op[], before: Attr | undefined, after: Attr): void {
    const cut = this.#closing ? undefined : cutOf(ops, before, after);
    if (cut === undefined) return;
    const nowMs = this.#core.timers.nowMs();
    for (const index of cut.chunks) {
      const key = `${after.ino}:${index}`;
      const bytes = (this.#cutBytes.peek(key) ?? 0) + cut.bytes / cut.chunks.length;
      const due = this.#due.get(key);
      if (due !== undefined) {
        due.dueMs = Math.min(nowMs + QUIET_MS, due.sinceMs + DELAY_MS_MAX);
      } else if (bytes < this.#unusedBytesMin || this.#due.size >= CHUNKS_MAX) {
        this.#cutBytes.set(key, bytes);
      } else {
        this.#cutBytes.delete(key);
        this.#due.set(key, {
          ino: after.ino as Ino,
          index,
          sinceMs: nowMs,
          dueMs: nowMs + QUIET_MS,
          failures: 0,
        });
      }
    }
    this.#arm();
  }

  /** Resolves when no chunk is being rewritten. */
  async idle(): Promise<void> {
    await this.#worker;
  }

  /** Rewrites what it can within a short time. Nothing is lost by the rest. */
  async close(): Promise<void> {
    this.#closing = true;
    this.#timer?.cancel();
    if (this.#due.size > 0 || this.#worker !== undefined) {
      await new Promise<void>((resolve) => {
        this.#timer = this.#core.timers.after(CLOSE_WAIT_MS, resolve);
        void this.idle()
          .then(() => this.#work())
          .then(resolve);
      });
      this.#timer?.cancel();
    }
    this.#closed = true;
  }

  #arm(): void {
    if (this.#timer !== undefined || this.#worker !== undefined || this.#closing || this.#due.size === 0) {
      return;
    }
    this.#timer = this.#core.timers.after(QUIET_MS, () => {
      this.#timer = undefined;
      this.#worker = this.#work().finally(() => {
        this.#worker = undefined;
        this.#arm();
      });
    });
  }

  /** Never rejects. */
  async #work(): Promise<void> {
    for (const [key, chunk] of [...this.#due]) {
      if (this.#closed) return;
      if (!this.#closing && chunk.dueMs > this.#core.timers.nowMs()) continue;
      // A cut from now on makes the chunk due again.
      this.#due.delete(key);
      const isDone = await this.#trim(chunk);
      if (isDone || chunk.failures >= FAILURES_MAX || this.#due.has(key)) continue;
      this.#due.set(key, chunk);
    }
  }

  /** Returns false if the chunk needs another turn. Never rejects. */
  async #trim(chunk: DueChunk): Promise<boolean> {
    const { timers, logger } = this.#core;
    try {
      for (let steps = 0; steps < STEPS_MAX && !this.#closed; steps++) {
        if (!(await this.#step(chunk))) return true;
      }
    } catch (thrown) {
      chunk.failures++;
      if (thrown instanceof PreconditionFailed) return false;
      const error = asFsError(thrown);
      if (error.code === 'ESTALE' || this.#closed) return true;
      chunk.dueMs = timers.nowMs() + RETRY_MS;
      if (chunk.failures === 1 || chunk.failures === FAILURES_MAX) {
        logger.warn(
          { ino: chunk.ino, errno: error.code, err: error },
          'unused parts of blocks were not freed',
        );
      }
    }
    return false;
  }

  /** Rewrites some sparse blocks in one commit. Returns false if there are none. */
  async #step({ ino, index, failures }: DueChunk): Promise<boolean> {
    const { meta, options } = this.#core;
    const [chunk] = (await meta.getChunks(ino, index, 1)).chunks;
    if (chunk === undefined || sparseBlocks(chunk.extents, this.#unusedBytesMin).length === 0) return false;
    const sparse = sparseBlocks(chunk.extents, this.#unusedBytesMin, await meta.references(ino, index));
    if (sparse.length === 0) return false;
    // On full block nodes, the smallest copy may still fit. Its old block then makes room.
    const taken = firstThatFit(sparse.slice(0, failures > 0 ? 1 : STEP_BLOCKS_MAX), options.blockSizeBytes);
    const extents = taken.flatMap((use) => use.extents).sort((a, b) => a.offset - b.offset);
    await copyExtents(this.#core, chunk, extents.slice(0, STEP_EXTENTS_MAX));
    return true;
  }
}

/** At least one. */
function firstThatFit(uses: readonly BlockUse[], bytesMax: number): BlockUse[] {
  let bytes = 0;
  return uses.filter(({ usedBytes }, at) => {
    bytes += usedBytes;
    return at === 0 || bytes <= bytesMax;
  });
}
