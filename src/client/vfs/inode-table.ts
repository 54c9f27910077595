import type { Ino } from '../../base/ids.ts';
import { WriteMemory } from '../../content/write-memory.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { InodeLog } from './inode-state.ts';
import { InodeState } from './inode-state.ts';
import type { VfsOptions } from './options.ts';

/** Inodes that are open on this mount or have unflushed data. */
export class InodeTable {
  readonly #states = new Map<number, InodeState>();
  readonly #options: VfsOptions;
  readonly #log: InodeLog | undefined;
  /** For the unflushed data of all inodes. */
  readonly memory = new WriteMemory();

  constructor(options: VfsOptions, log?: InodeLog) {
    this.#log = log;
    this.#options = options;
  }

  get size(): number {
    return this.#states.size;
  }

  get(ino: number): InodeState | undefined {
    return this.#states.get(ino);
  }

  /** Whether a handle of this mount is open on the inode. */
  isOpen(ino: number): boolean {
    return (this.#states.get(ino)?.handles ?? 0) > 0;
  }

  openInos(): Ino[] {
    return [...this.#states.keys()].filter((ino) => this.isOpen(ino)) as Ino[];
  }

  dirty(): InodeState[] {
    return [...this.#states.values()].filter((state) => state.dirty);
  }

  /** Adds a handle to the inode. Only a new state gets `attr`: see VfsCore.adoptFetched. */
  retain(ino: Ino, attr: Attr): InodeState {
    const state = this.ensure(ino, attr);
    state.handles++;
    return state;
  }

  /** Like `retain`, without a handle. */
  ensure(ino: Ino, attr: Attr): InodeState {
    let state = this.#states.get(ino);
    if (!state) {
      const { blockSizeBytes, putsPerInodeMax } = this.#options;
      state = new InodeState(ino, attr, blockSizeBytes, putsPerInodeMax, this.memory, this.#log);
      this.#states.set(ino, state);
    }
    return state;
  }

  /** Marks all inodes as stale and removes them, so that the next open(2) begins anew. */
  takeStale(): InodeState[] {
    const all = [...this.#states.values()];
    this.#states.clear();
    for (const state of all) {
      state.forgetVersion();
      state.stale = true;
    }
    return all;
  }

  /** Removes the inode from the table, unless it is open or dirty. */
  collect(state: InodeState): void {
    if (state.handles === 0 && !state.dirty && this.#states.get(state.ino) === state) {
      this.#states.delete(state.ino);
    }
  }
}
