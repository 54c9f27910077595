import { forEachLimited } from '../../base/async.ts';
import { asFsError, unless } from '../../base/errno.ts';
import type { Takeover } from '../../ports/meta-service.ts';
import type { VfsContext } from './context.ts';
import { isOutage } from './flusher.ts';
import type { InodeState } from './inode-state.ts';
import { interruptible } from './wait.ts';

/** Pause before attributes are read again, after the servers have not answered. */
const RETRY_MS = 100;
/** Attributes that are read at the same time. */
const READS_MAX = 64;

type Parts = Pick<VfsContext, 'core' | 'writeBack'>;

/** What a successor needs from the cluster, after it has restored its state from the intent log. */
export class Settling {
  /** Resolves when calls can run. Never rejects. */
  readonly done: Promise<void>;
  readonly #parts: Parts;
  readonly #meta: Takeover | undefined;
  readonly #unread = new Set<InodeState>();

  /** The caller must restore all inodes in the same turn of the event loop. */
  constructor(parts: Parts, meta: Takeover | undefined) {
    this.#parts = parts;
    this.#meta = meta;
    parts.core.isTakingOver = true;
    this.done = this.#settle();
  }

  /** The state of an inode with data or locks. Its attributes are read before the first call. */
  get(ino: number, directory = 0): InodeState {
    const state = this.#parts.core.inodes.inherit(ino, directory);
    this.#unread.add(state);
    return state;
  }

  /**
   * To be awaited before a call on the inode. Undefined: it can run now. The attributes of a file
   * that is merely open are read at its first use, because a mount may have very many.
   */
  wait(ino: number, signal: AbortSignal | undefined): Promise<unknown> | undefined {
    const { core } = this.#parts;
    if (core.isTakingOver) {
      const done = this.#meta?.within(this.done, signal) ?? interruptible(this.done, signal);
      return done.then(() => this.wait(ino, signal));
    }
    const state = core.inodes.get(ino);
    return state?.attr.version === 0 ? core.freshAttr(state, signal).catch(unless('ESTALE')) : undefined;
  }

  async #settle(): Promise<void> {
    const { core, writeBack } = this.#parts;
    await this.#meta?.settled;
    while (!(await this.#read())) await core.timers.sleep(RETRY_MS);
    core.isTakingOver = false;
    for (const state of core.inodes.dirty()) {
      writeBack.mapped.inherit(state);
      writeBack.wrote(state);
    }
  }

  /** Also ends each doubt about a commit. Returns false if the servers have not answered. */
  async #read(): Promise<boolean> {
    const { core } = this.#parts;
    await forEachLimited([...this.#unread], READS_MAX, async (state) => {
      try {
        if (!state.stale) await core.freshAttr(state);
      } catch (error) {
        // The next call on the file meets any other error again.
        if (isOutage(asFsError(error))) return;
      }
      this.#meta?.progress();
      this.#unread.delete(state);
      core.inodes.collect(state);
    });
    return this.#unread.size === 0;
  }
}
