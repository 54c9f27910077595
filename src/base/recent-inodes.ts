import { LruMap } from './lru-map.ts';

/**
 * The inodes that an event has hit lately, such as a recall. A read takes `count` as its mark, and
 * afterwards asks whether such an event has overtaken it.
 */
export class RecentInodes {
  readonly #sizeMax: number;
  /** The value of `count` after the last event of each inode. */
  readonly #addedAt = new LruMap<number, number>();
  /** `#addedAt` may lack values up to this one. */
  #forgotten = 0;
  #count = 0;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get count(): number {
    return this.#count;
  }

  add(ino: number): void {
    this.#addedAt.set(ino, ++this.#count);
    if (this.#addedAt.size > this.#sizeMax) this.#forgotten = this.#addedAt.takeOldest()!;
  }

  /** Whether `since` is exact for this mark. */
  remembers(mark: number): boolean {
    return mark >= this.#forgotten;
  }

  /** Whether one of `inos` may have been added since the mark. */
  since(mark: number, inos: Iterable<number>): boolean {
    if (this.#count === mark) return false;
    if (!this.remembers(mark)) return true;
    for (const ino of inos) if ((this.#addedAt.peek(ino) ?? 0) > mark) return true;
    return false;
  }

  /** Frees the memory. The caller must refuse all earlier marks by other means. */
  clear(): void {
    this.#addedAt.clear();
  }
}
