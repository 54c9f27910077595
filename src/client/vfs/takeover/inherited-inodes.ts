import { forEachLimited } from '../../../base/async.ts';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { asFsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { S_IFREG } from '../../../base/posix.ts';
import { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { VfsCore } from '../core.ts';
import { isOutage } from '../flusher.ts';
import type { InodeState } from '../inode-state.ts';

/** Attributes that are read at the same time. */
const READS_MAX = 64;
const UNKNOWN: Attr = { ...Attr.decode(EMPTY_BYTES), mode: S_IFREG, nlink: 1 };

/** The inodes that inherited records name. The log has no attributes, so these are read anew. */
export class InheritedInodes {
  readonly #core: VfsCore;
  readonly #unread = new Set<InodeState>();

  constructor(core: VfsCore) {
    this.#core = core;
  }

  /** Its attributes have the version 0, so any others replace them. */
  get(ino: number, directory = 0): InodeState {
    const state = this.#core.inodes.ensure(ino as Ino, { ...UNKNOWN, ino });
    state.directory ||= directory;
    this.#unread.add(state);
    return state;
  }

  /** Also ends each doubt about a commit. Returns false if the servers have not answered. */
  async read(): Promise<boolean> {
    await forEachLimited([...this.#unread], READS_MAX, async (state) => {
      try {
        if (!state.stale) await this.#core.freshAttr(state);
      } catch (error) {
        // The next call on the file meets any other error again.
        if (isOutage(asFsError(error))) return;
      }
      this.#unread.delete(state);
      this.#core.inodes.collect(state);
    });
    return this.#unread.size === 0;
  }
}
