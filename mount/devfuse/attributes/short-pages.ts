import { LruMap } from '../../../src/base/lru-map.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { PAGE_BYTES } from '../protocol/constants.ts';

/** Files whose last page is remembered. */
const FILES_MAX = 16_384;
const NO_END = Number.POSITIVE_INFINITY;

/** The pages of one file that the kernel has asked for since the last notice about them. */
export class FilledPages {
  /** The lowest end of the file that one of them has met. The kernel has zeros behind it. */
  end: number = NO_END;

  endsAt(offset: number): void {
    if (offset % PAGE_BYTES !== 0) this.end = Math.min(this.end, offset);
  }
}

/**
 * Knows the size up to which the kernel's pages of a file are right.
 *
 * Linux fills the last page up with zeros. When a reply has a larger size, it raises its own before
 * it drops that page (fuse_change_attributes), and another reader may come in between. So no reply
 * may have a larger size while that page is cached.
 */
export class ShortPages {
  readonly #files = new LruMap<number, FilledPages>(FILES_MAX);
  /** The pages whose notice is under way. Only one is at a time. */
  readonly #dropping = new Map<number, FilledPages>();

  /** The kernel has locked pages, which it will fill. A later notice waits for them. */
  filling(ino: number): FilledPages {
    const pages = this.#files.get(ino) ?? new FilledPages();
    this.#files.set(ino, pages);
    return pages;
  }

  has(ino: number): boolean {
    return this.#files.has(ino) || this.#dropping.has(ino);
  }

  /** A notice about all pages is sent. Call the result when the kernel has dropped them. */
  dropping(ino: number): () => void {
    const pages = this.#files.peek(ino);
    this.#files.delete(ino);
    if (pages !== undefined) this.#dropping.set(ino, pages);
    return () => this.#dropping.delete(ino);
  }

  /** The kernel has evicted the file, or takes its size from a change by a program here. */
  forget(ino: number): void {
    this.#dropping.delete(ino);
    this.#files.delete(ino);
  }

  /** A program here lengthens the file to `end`. Without `end`, the kernel may get any size. */
  changed(ino: number, end: number | undefined): void {
    if (end === undefined || end > this.#endOf(ino)) this.forget(ino);
  }

  /** The size of the file when its last page was filled. Undefined: it has not grown since. */
  limitOf({ ino, size }: Attr): number | undefined {
    const end = this.#endOf(ino);
    return end < size ? end : undefined;
  }

  #endOf(ino: number): number {
    return Math.min(this.#files.peek(ino)?.end ?? NO_END, this.#dropping.get(ino)?.end ?? NO_END);
  }
}
