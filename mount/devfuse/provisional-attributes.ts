import type { FileHandle } from '../../src/ports/file-system.ts';

interface WrittenFile {
  /** The handle of the last write. */
  readonly handle: FileHandle;
  /** Whether the kernel has got attributes since. It drops the times itself after each write. */
  isKept: boolean;
}

/**
 * The attributes of a file with unflushed writes are provisional, because their commit sets the
 * ctime. If the kernel kept them beyond close(2) or fsync(2), the file would seem to change later.
 */
export class ProvisionalAttributes {
  readonly #files = new Map<number, WrittenFile>();
  readonly #drop: (ino: number) => void;

  /** `drop` makes the kernel drop the attributes of an inode, at once. */
  constructor(drop: (ino: number) => void) {
    this.#drop = drop;
  }

  written(ino: number, handle: FileHandle): void {
    this.#files.set(ino, { handle, isKept: false });
  }

  /** A reply has attributes of the inode. */
  told(ino: number): void {
    const file = this.#files.get(ino);
    if (file !== undefined) file.isKept = true;
  }

  /** A handle is synced or closed. That of a reader may have flushed nothing. */
  flushed(ino: number, handle: FileHandle): void {
    const file = this.#files.get(ino);
    if (file === undefined) return;
    if (file.isKept) this.#drop(ino);
    file.isKept = false;
    if (file.handle === handle) this.#files.delete(ino);
  }
}
