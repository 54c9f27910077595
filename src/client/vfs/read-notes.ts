import { settlesWithin } from '../../base/async.ts';
import { asFsError } from '../../base/errno.ts';
import { READS_PER_NOTE_MAX } from '../../base/limits.ts';
import { movesAtime, readOf } from '../../core/namespace/access-times.ts';
import { knownLevel, LEVEL } from '../../core/namespace/level.ts';
import type { Attr, InodeRead } from '../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle } from '../../ports/clock.ts';
import type { VfsComponents } from './components.ts';
import type { InodeState } from './inode-state.ts';
import type { InodeTable } from './inode-table.ts';
import { OpenFile } from './open-file.ts';
import type { VfsOptions } from './options.ts';

/** Reads wait so long for others, so that a client logs few commands. */
export const READ_NOTE_DELAY_MS = 2_000;
/** Unsent reads, in about 10 MiB. Further ones are left to the next read of their inodes. */
export const READ_NOTES_MAX = 65_536;
/** So many are sent without that delay. Fewer would slow down a short scan for no gain. */
export const READ_NOTES_URGENT = READ_NOTES_MAX / 4;
/** A sync or an unmount waits so long for the servers, which nothing else may need then. */
export const READ_NOTE_WAIT_MS = 2_000;
/** Files that stay open count as read so often. The kernel does not tell of reads of its pages. */
export const OPEN_FILES_SWEEP_MS = 3_600_000;

interface Core extends Pick<VfsComponents, 'meta' | 'timers' | 'logger'> {
  readonly options: VfsOptions;
  readonly inodes: InodeTable;
  freshAttr(state: InodeState, signal?: AbortSignal): Promise<Attr>;
}

/** Collects and sends the reads that move an access time. See docs/internals/access-times.md. */
export class ReadNotes {
  readonly #core: Core;
  /** The last read of each inode. It stays until the leader has answered. */
  readonly #unsent = new Map<number, InodeRead>();
  readonly #closed = new AbortController();
  #sending: Promise<void> | undefined;
  #timer: TimerHandle | undefined;
  #sweepTimer: TimerHandle | undefined;

  constructor(core: Core) {
    this.#core = core;
    if (core.options.notesReads !== undefined) this.#sweepLater();
  }

  /** A program reads the inode now. */
  note(attr: Attr): void {
    const { meta, options } = this.#core;
    if (options.notesReads === undefined || this.#closed.signal.aborted) return;
    const time = meta.now();
    if (!movesAtime(attr, time) || knownLevel(meta.stamp) < LEVEL.accessTimes) return;
    if (meta.isReadOnly === true || this.#unsent.size === READ_NOTES_MAX) return;
    this.#unsent.set(attr.ino, readOf(attr, time));
    if (this.#unsent.size === READ_NOTES_URGENT) void this.#send();
    else this.#sendLater();
  }

  /** A program sets the access time. That overrides its earlier reads, also with the same value. */
  forget(ino: number): void {
    this.#unsent.delete(ino);
  }

  /** Sends all reads now. It never rejects, and gives up waiting if the servers are silent. */
  async flush(): Promise<void> {
    // The batch in flight lacks the reads since its start.
    const batches = Math.ceil(this.#unsent.size / READS_PER_NOTE_MAX) + Number(this.#sending !== undefined);
    for (let batch = 0; batch < batches; batch++) {
      if (!(await settlesWithin(this.#send(), READ_NOTE_WAIT_MS, this.#core.timers))) return;
    }
  }

  async close(): Promise<void> {
    await this.flush();
    this.#closed.abort();
    this.#timer?.cancel();
    this.#sweepTimer?.cancel();
  }

  #sendLater(): void {
    this.#timer ??= this.#core.timers.after(READ_NOTE_DELAY_MS, () => {
      this.#timer = undefined;
      void this.#send();
    });
  }

  /** Sends the oldest batch. One is in flight at a time, so notes crowd out no other request. */
  #send(): Promise<void> {
    this.#sending ??= this.#sendBatch().then((isAnswered) => {
      this.#sending = undefined;
      if (this.#unsent.size === 0 || this.#closed.signal.aborted) return;
      if (isAnswered && this.#unsent.size >= READS_PER_NOTE_MAX) void this.#send();
      else this.#sendLater();
    });
    return this.#sending;
  }

  async #sendBatch(): Promise<boolean> {
    const { meta, options, logger } = this.#core;
    const reads: InodeRead[] = [];
    for (const read of this.#unsent.values()) if (reads.push(read) === READS_PER_NOTE_MAX) break;
    try {
      if (reads.length > 0 && options.notesReads?.()) await meta.noteReads?.(reads, this.#closed.signal);
    } catch (error) {
      logger.debug({ err: error, reads: reads.length }, 'access times were not stored');
      if (asFsError(error).code === 'ETIMEDOUT') return false;
    }
    for (const read of reads) if (this.#unsent.get(read.ino) === read) this.#unsent.delete(read.ino);
    return true;
  }

  #sweepLater(): void {
    this.#sweepTimer = this.#core.timers.after(OPEN_FILES_SWEEP_MS, () => {
      this.#sweep()
        .catch((error: unknown) => this.#core.logger.debug({ err: error }, 'open files were not noted'))
        .finally(() => this.#closed.signal.aborted || this.#sweepLater());
    });
  }

  /** The kernel keeps the handle of a mapped file or a running program. So these count too. */
  async #sweep(): Promise<void> {
    const { inodes, meta, options } = this.#core;
    if (options.notesReads?.() !== true) return;
    for (const ino of inodes.openInos()) {
      const state = inodes.get(ino);
      if (state === undefined || !movesAtime(state.attr, meta.now())) continue;
      if (![...state.files].some((file) => file instanceof OpenFile && file.countsAsUse)) continue;
      // No call may have asked for the attributes for days.
      this.note(await this.#core.freshAttr(state, this.#closed.signal));
    }
  }
}
