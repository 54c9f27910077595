import { Scratch } from '../../../src/backup/scratch/scratch.ts';
import { KIB } from '../../../src/base/limits.ts';
import type { PageFile } from '../../../src/ports/page-file.ts';

export class MemoryPageFile implements PageFile {
  /** Those of pages that were written before. */
  reads = 0;
  writes = 0;
  readonly #pages = new Map<number, Uint8Array>();

  read(page: Uint8Array, offset: number): void {
    const stored = this.#pages.get(offset);
    if (stored === undefined) page.fill(0);
    else page.set(stored);
    this.reads += Number(stored !== undefined);
  }

  write(page: Uint8Array, offset: number): void {
    this.writes++;
    this.#pages.set(offset, page.slice());
  }

  clear(): void {
    this.#pages.clear();
  }
}

/** By default, even the index of a few blocks does not fit into its cache. */
export const memoryScratch = (cacheBytes = 32 * KIB, file: PageFile = new MemoryPageFile()): Scratch =>
  new Scratch({ file, pause: async () => undefined }, cacheBytes);
