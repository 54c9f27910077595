import { type Deferred, deferred, forEachLimited } from '../../base/async.ts';
import { FsError } from '../../base/errno.ts';
import type { TimerHandle } from '../../ports/clock.ts';
import type { WriteBackCounters } from './block-uploads.ts';
import type { Compactor } from './compaction/compactor.ts';
import type { Committed, VfsCore } from './core.ts';
import { Flusher, type FlushRequest } from './flusher.ts';
import type { InodeState } from './inode-state.ts';
import {
  VFS_FLUSHES_MAX,
  VFS_PROMPT_PAUSE_MS,
  VFS_PROMPT_STREAM_BYTES_MIN,
  VFS_PROMPT_STREAM_LOOKS_MAX,
  VFS_PROMPT_STREAM_PAUSE_MS,
  VFS_SLICES_MAX,
} from './limits.ts';
import { MappedFiles } from './mapped-files.ts';
import { interruptible } from './wait.ts';
import { isStored } from './write-slice.ts';

/** One round of flushes that are to release memory. */
interface Freeing {
  /** Never rejects. */
  readonly done: Promise<void>;
  /** `DirtyBudget.released` when the round began. */
  readonly released: number;
}

/**
 * Decides when the unflushed data of each file is flushed: when a program waits for it, when blocks
 * are full, after a delay, or when memory is needed.
 */
export class WriteBack {
  readonly mapped: MappedFiles;
  readonly #core: VfsCore;
  readonly #flusher: Flusher;
  readonly #tasks = new Set<Promise<void>>();
  /** The files for which `#flushPromptly` runs. */
  readonly #prompted = new Set<InodeState>();
  #timer: TimerHandle | undefined;
  #freeing: Freeing | undefined;
  #nextWrite: Deferred<void> | undefined;
  #closed = false;

  constructor(core: VfsCore, compactor: Compactor) {
    this.#core = core;
    this.mapped = new MappedFiles(core, (state) => this.flush(state, { ahead: true }));
    this.#flusher = new Flusher(core, compactor, {
      onStored: (state) => this.#commitStoredPrefix(state),
      onRetry: () => this.#armTimer(),
    });
    core.meta.credit?.onRecall(async () => {
      await this.flushAll();
      return core.inodes.dirty().every((state) => state.failedAttempts === 0);
    });
    core.meta.onChange((changes) => {
      for (const { ino, replayed } of changes ?? []) if (replayed) core.inodes.get(ino)?.forgetVersion();
    });
  }

  get counters(): Readonly<WriteBackCounters> {
    return this.#flusher.counters;
  }

  /**
   * Reserves room for `bytes` more of unflushed data. If there is none, waits for flushes. Throws
   * if they release nothing.
   */
  async reserve(state: InodeState, bytes: number, signal?: AbortSignal): Promise<void> {
    const { budget, inodes } = this.#core;
    while (!budget.tryReserve(state, bytes)) {
      if (this.#freeing === undefined && inodes.dirty().length === 0) {
        // Other writes have reserved all the room, and have not filled it yet.
        this.#nextWrite ??= deferred();
        await interruptible(Promise.race([budget.nextRelease(), this.#nextWrite.promise]), signal);
        continue;
      }
      this.#freeing ??= this.#freeMemory();
      const { done, released } = this.#freeing;
      await interruptible(Promise.race([budget.nextRelease(), done]), signal);
      // Other writes may have taken what these flushes released before this one began to wait.
      if (budget.released !== released) continue;
      const stuck = state.lastError ?? inodes.dirty().find((s) => s.lastError)?.lastError;
      throw new FsError(stuck?.code ?? 'ETIMEDOUT', 'no room for unflushed data', { cause: stuck });
    }
  }

  /**
   * Must be called after each write to `state`. Starts to upload full blocks. The rest follows
   * within the write-back delay, or promptly.
   */
  wrote(state: InodeState): void {
    const { blocks, budget, inodes } = this.#core;
    blocks.makeRoom(budget.usedBytes + inodes.memory.pinnedBytes);
    this.#flusher.upload(state, state.lastSequence);
    if (state.slices.length > VFS_SLICES_MAX) this.#flushInBackground(state, state.lastSequence);
    this.#armTimer();
    if (this.#isPrompt && !this.#prompted.has(state)) this.#spawn(this.#flushPromptly(state));
    this.#nextWrite?.resolve();
    this.#nextWrite = undefined;
  }

  get #isPrompt(): boolean {
    return this.#core.options.isPrompt?.() === true;
  }

  /**
   * Flushes a file for as long as it has unflushed data, one flush at a time. A synchronous mount
   * does this, because the kernel may not tell it of sync(2). A failed flush ends the loop. The
   * background write-back then tries again, with its pauses.
   */
  async #flushPromptly(state: InodeState): Promise<void> {
    const { timers, budget } = this.#core;
    const isDue = (): boolean => state.dirty && !state.unnamed && state.failedAttempts === 0 && !this.#closed;
    let isStream: boolean = false;
    let before = state.writtenBytes - (state.open?.buffer.bytes ?? 0);
    this.#prompted.add(state);
    while (isDue()) {
      await timers.sleep(isStream ? VFS_PROMPT_STREAM_PAUSE_MS : VFS_PROMPT_PAUSE_MS);
      const grown = state.writtenBytes - before;
      before = state.writtenBytes;
      // A stream keeps its blocks whole until it pauses. A wait for memory is no pause.
      isStream =
        state.isSequential && (grown >= VFS_PROMPT_STREAM_BYTES_MIN || (isStream && budget.contended));
      if (!isStream && isDue()) await this.tryFlush(state);
    }
    // In the same turn as the last look at the file, so that no write is missed.
    this.#prompted.delete(state);
  }

  /**
   * When it resolves, everything written to the file before the call is committed. `extra` is
   * applied after it, if possible in the same commit. Without unflushed data and `extra`, no
   * request is sent.
   *
   * Throws the error of the commit or upload. Errors of the data are also recorded for the other
   * handles.
   */
  flush(state: InodeState, request: FlushRequest = {}): Promise<Committed | undefined> {
    state.freezeAll();
    return this.#flusher.flush(state, state.lastSequence, request);
  }

  /** Tries to flush everything once. Errors are recorded on their inodes. */
  async flushAll(): Promise<void> {
    await forEachLimited(this.#core.inodes.dirty(), VFS_FLUSHES_MAX, (state) => this.tryFlush(state));
  }

  /** Waits for the work in the background, and starts no more. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    this.#timer = undefined;
    while (this.#tasks.size > 0) await Promise.all(this.#tasks);
  }

  #armTimer(): void {
    if (this.#timer || this.#closed) return;
    this.#timer = this.#core.timers.after(this.#core.options.writeBackDelayMs, () => {
      this.#timer = undefined;
      this.mapped.collect();
      const now = this.#core.timers.nowMs();
      const dirty = this.#core.inodes.dirty();
      const due = dirty.filter((s) => !s.flushing && s.retryAtMs <= now && !(s.unnamed && s.handles > 0));
      // Of a streamed file, only full blocks are committed. The last block stays open until it is
      // full.
      const looksMax = this.#isPrompt ? VFS_PROMPT_STREAM_LOOKS_MAX : undefined;
      const streamed = new Set(due.filter((state) => state.checkStreaming(looksMax)));
      for (const state of streamed) this.#flushInBackground(state, state.lastSequence);
      const rest = due.filter((state) => !streamed.has(state));
      this.#spawn(forEachLimited(rest, VFS_FLUSHES_MAX, (state) => this.tryFlush(state)));
      if (dirty.length > 0) this.#armTimer();
    });
  }

  #spawn(task: Promise<void>): void {
    const tracked = task
      .catch((thrown: unknown) => this.#core.logger.error({ err: thrown }, 'background work failed'))
      .finally(() => this.#tasks.delete(tracked));
    this.#tasks.add(tracked);
  }

  /**
   * Tries once to flush the file, or its slices up to `through`. If that fails, the background
   * write-back tries again. Never rejects.
   */
  async tryFlush(state: InodeState, through?: number): Promise<void> {
    state.flushing = true;
    try {
      await (through === undefined ? this.flush(state) : this.#flusher.flush(state, through));
    } catch {
      // The flusher has recorded and logged the error.
    } finally {
      state.flushing = false;
      this.#core.inodes.collect(state);
    }
  }

  /** Commits the slices up to `through`. Does not freeze the block that is being written. */
  #flushInBackground(state: InodeState, through: number): void {
    if (!state.flushing && !this.#closed) this.#spawn(this.tryFlush(state, through));
  }

  #freeMemory(): Freeing {
    const { released } = this.#core.budget;
    const done = this.#flushForRoom(released).finally(() => {
      this.#freeing = undefined;
    });
    return { done, released };
  }

  /**
   * Frozen slices are flushed first. Pending changes have their content in the intent log too.
   * Blocks that are still being written come last, so that equal files have equal blocks.
   */
  async #flushForRoom(released: number): Promise<void> {
    const { budget, inodes, intents, meta } = this.#core;
    const frozen = inodes.dirty().filter((state) => state.slices.length > 0);
    if (frozen.length === 0 && intents !== undefined && inodes.memory.pinnedBytes > 0) {
      const hasFailed = await meta.durable().then(
        () => false,
        () => true,
      );
      if (hasFailed || budget.released !== released) return;
    }
    await forEachLimited(frozen.length > 0 ? frozen : inodes.dirty(), VFS_FLUSHES_MAX, async (state) => {
      try {
        if (state.slices.length > 0) await this.#flusher.flush(state, state.lastSequence);
        else await this.flush(state);
      } catch {
        // The flusher has recorded and logged the error.
      }
    });
  }

  /**
   * Commits the stored blocks of a streaming writer once they have enough bytes, or if other writes
   * wait for memory.
   */
  #commitStoredPrefix(state: InodeState): void {
    let bytes = 0;
    let through = 0;
    for (const slice of state.slices) {
      if (!isStored(slice)) break;
      bytes += slice.bytes;
      through = slice.sequence;
    }
    if (bytes >= this.#core.options.commitBytesMin || (bytes > 0 && this.#core.budget.contended)) {
      this.#flushInBackground(state, through);
    }
  }
}
