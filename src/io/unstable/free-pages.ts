import { getHeapStatistics } from 'node:v8';
import { MIB } from '../../base/limits.ts';
import { ownFunction } from '../os/own-functions.ts';

/** A trim stops the process for some milliseconds, and is worth that for so many bytes. */
const FREE_BYTES_MIN = 16 * MIB;

export interface Allocator {
  /** Resident bytes that are neither the heap of V8 nor buffers. They include the free pages. */
  otherBytes(): number;
  /** Gives the free pages back to the system. */
  trim(): void;
}

/**
 * Returns the memory of a past burst to the system, also while the process has other work. The
 * allocator keeps freed blocks, because each page that comes back costs a page fault.
 */
export class FreePages {
  readonly #allocator: Allocator;
  /** The least of `otherBytes` since the last trim. No trim can free that part. */
  #usedBytes = Number.POSITIVE_INFINITY;
  #unusedLooks = 0;

  constructor(allocator: Allocator) {
    this.#allocator = allocator;
  }

  /** `unusedLooksMin`: the pages must be unused in so many looks in a row. */
  look(unusedLooksMin: number): void {
    const otherBytes = this.#allocator.otherBytes();
    this.#usedBytes = Math.min(this.#usedBytes, otherBytes);
    this.#unusedLooks = otherBytes - this.#usedBytes >= FREE_BYTES_MIN ? this.#unusedLooks + 1 : 0;
    if (this.#unusedLooks < unusedLooksMin) return;
    this.#allocator.trim();
    this.#usedBytes = this.#allocator.otherBytes();
    this.#unusedLooks = 0;
  }
}

let mallocTrim: ReturnType<typeof ownFunction>;

/** free(3) returns only the end of the heap to the system. Only glibc has malloc_trim(3). */
export const MALLOC: Allocator = {
  otherBytes() {
    const { total_physical_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics();
    return process.memoryUsage.rss() - heapBytes - bufferBytes;
  },
  trim() {
    mallocTrim ??= ownFunction('malloc_trim', 'int', () => ['size_t']);
    mallocTrim?.(0);
  },
};
