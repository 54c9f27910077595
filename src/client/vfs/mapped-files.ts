import { asFsError } from '../../base/errno.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { VfsCore } from './core.ts';
import type { InodeState } from './inode-state.ts';
import { OpenFile } from './open-file.ts';

/**
 * Rounds in which a change waits for further pages. A round takes up to 64 requests of the kernel.
 * A program that goes on writing would otherwise hold the change up for ever.
 */
const PAGE_ROUNDS_MAX = 256;

/** Pages of one file that the kernel has written back from a map, and that may be uncommitted. */
interface WrittenPages {
  /** The handle of the last pages. Undefined: an earlier worker has got them. */
  file: OpenFile | undefined;
  /** Number of requests so far. */
  requests: number;
  /** Requests whose bytes are not copied yet. */
  readonly arriving: Set<Promise<unknown>>;
}

type Flush = (state: InodeState) => Promise<unknown>;

/** Whether the kernel may have changed pages of the file, of which it has told nothing. */
export function mayHideStores(state: InodeState): boolean {
  for (const file of state.files) {
    if (file instanceof OpenFile && file.mappable) return state.size() > 0;
  }
  return false;
}

/**
 * Commits what programs have stored into maps, before a later change can announce it.
 *
 * close(2) does that for written data. But a map outlives its descriptor, and the kernel does not
 * tell of munmap(2). It only writes the pages back, and does not wait for the RELEASE.
 */
export class MappedFiles {
  readonly #core: VfsCore;
  readonly #flush: Flush;
  readonly #written = new Map<InodeState, WrittenPages>();
  /** Handles that can be mapped for writing, and that have outlived a close(2). */
  readonly #lingering = new Set<OpenFile>();

  constructor(core: VfsCore, flush: Flush) {
    this.#core = core;
    this.#flush = flush;
  }

  /** Whether `publish` has nothing to do for any file. */
  get isEmpty(): boolean {
    return this.#written.size === 0 && this.#lingering.size === 0;
  }

  /** A descriptor was closed. The kernel does not tell whether that was the last one. */
  closed(file: OpenFile): void {
    file.saved.awaitsClose = false;
    if (file.mappable) this.#lingering.add(file);
  }

  released(file: OpenFile): void {
    this.#lingering.delete(file);
  }

  /** Must be called for each dirty file after a takeover, before the first call. */
  inherit(state: InodeState): void {
    if (state.hasPages) this.#pagesOf(state).file = undefined;
  }

  #pagesOf(state: InodeState): WrittenPages {
    state.hasPages = true;
    return getOrInsert(this.#written, state, () => ({ file: undefined, requests: 0, arriving: new Set() }));
  }

  /** `copying` takes pages that the kernel has written back through `file`. */
  async receive(file: OpenFile, copying: Promise<number>): Promise<number> {
    const pages = this.#pagesOf(file.state);
    pages.file = file;
    pages.requests++;
    pages.arriving.add(copying);
    try {
      return await copying;
    } finally {
      pages.arriving.delete(copying);
    }
  }

  /** Forgets the files whose pages are all committed or dropped. */
  collect(): void {
    for (const [state, { arriving }] of this.#written) {
      if (!state.dirty && arriving.size === 0) this.#forget(state);
    }
  }

  #forget(state: InodeState): void {
    this.#written.delete(state);
    state.hasPages = false;
  }

  /**
   * To be awaited before a change by `thread`. Undefined: there is nothing to wait for. A file that
   * another thread has open is left out, because its close(2) is still to come.
   *
   * Throws only ETIMEDOUT. A file that does not fit must not stop the unlink that makes room.
   */
  barrier(thread?: number, except?: InodeState): Promise<unknown> | undefined {
    if (this.#written.size === 0) return undefined;
    this.collect();
    const commits: Promise<void>[] = [];
    for (const [state, { file }] of this.#written) {
      const isFinished = file === undefined || !file.saved.awaitsClose || file.saved.opener === thread;
      if (!isFinished || state === except || state.unnamed || state.isRefused) continue;
      commits.push(
        this.#commit(state).catch((error: unknown) => {
          if (asFsError(error).code === 'ETIMEDOUT') throw error;
        }),
      );
    }
    return commits.length === 0 ? undefined : Promise.all(commits);
  }

  /** To be awaited before the file gets a new name. Throws the error of its data. */
  async publish(state: InodeState): Promise<void> {
    if (state.handles > 0 && [...this.#lingering].some((file) => file.state === state)) {
      // The file may still be mapped.
      await this.fetchStores(state);
    }
    await this.#commit(state);
  }

  /**
   * Resolves when all earlier stores into maps of the file are unflushed data of the mount. The
   * kernel writes changed pages back before it drops them, and has no other notice for that.
   */
  async fetchStores(state: InodeState): Promise<void> {
    this.#core.kernel.dropPages(state.ino);
    await this.#core.kernel.invalidated();
  }

  /** Like `fetchStores`, but spares the cached pages if the process does not map the file. */
  async fetchStoresOf(pid: number, state: InodeState): Promise<void> {
    if ((await this.#core.kernel.control?.mayShareMap?.(pid, state.ino)) !== false) {
      await this.fetchStores(state);
    }
  }

  async #commit(state: InodeState): Promise<void> {
    const pages = this.#written.get(state);
    if (pages === undefined) return;
    for (let round = 0; round < PAGE_ROUNDS_MAX; round++) {
      const before = pages.requests;
      await Promise.allSettled(pages.arriving);
      const queued = this.#core.kernel.control?.queuedPages();
      await queued;
      if (queued === undefined || pages.requests === before) break;
    }
    const copied = pages.requests - pages.arriving.size;
    await this.#flush(state);
    if (this.#written.get(state) === pages && pages.requests === copied) this.#forget(state);
    this.#core.inodes.collect(state);
  }
}
