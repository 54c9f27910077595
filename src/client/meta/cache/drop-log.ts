import { LruMap } from '../../../base/lru-map.ts';
import { CACHED_DROPS_MAX } from '../../limits.ts';

/** The order in which the cache has dropped inodes. A reply from before a drop may be outdated. */
export class DropLog {
  /** The value of `count` at the last drop of each inode. Oldest first. */
  readonly #droppedAt = new LruMap<number, number>();
  /** Drops up to this count may be missing from `#droppedAt`. */
  #forgotten = 0;
  #count = 0;

  get count(): number {
    return this.#count;
  }

  add(ino: number): void {
    this.#droppedAt.set(ino, ++this.#count);
    if (this.#droppedAt.size > CACHED_DROPS_MAX) this.#forgotten = this.#droppedAt.takeOldest()!;
  }

  /** Whether the inode may have been dropped since `count` had this value. */
  hasSince(count: number, ino: number): boolean {
    return count < this.#forgotten || (this.#droppedAt.peek(ino) ?? 0) > count;
  }

  /** Frees the memory. The caller must refuse all earlier replies by other means. */
  clear(): void {
    this.#droppedAt.clear();
  }
}
