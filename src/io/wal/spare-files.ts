import type { LogFiles } from './files.ts';

/** A compaction frees half of the log, which is about this many files. More are removed. */
const SPARES_MAX = 6;

/**
 * Files for the next segments. Their blocks are written already. So a synced write to them changes
 * no metadata, and does not wait for the journal of the file system.
 */
export class SpareFiles {
  readonly #files: LogFiles;
  readonly #bytes: number;
  readonly #ready: number[] = [];
  readonly #pending = new Set<Promise<void>>();
  #preparing: Promise<void> | undefined;
  #nextNumber: number;

  /** No file has `nextNumber`, or a higher one. */
  constructor(files: LogFiles, bytes: number, nextNumber: number) {
    this.#files = files;
    this.#bytes = bytes;
    this.#nextNumber = nextNumber;
  }

  /** Begins to make a file, unless there is one. */
  prepare(): void {
    if (this.#ready.length > 0 || this.#preparing !== undefined) return;
    const file = this.#nextNumber++;
    this.#preparing = this.#files.create(file, this.#bytes).then(
      () => void this.#ready.push(file),
      // The disk may be full. `take` then makes a file that needs no space yet.
      () => this.remove(file),
    );
  }

  /** Rejects with the error of the system. */
  async take(): Promise<number> {
    await this.#preparing;
    // So a full disk is tried once for each segment.
    this.#preparing = undefined;
    const spare = this.#ready.shift();
    if (spare !== undefined) return spare;
    // A failure does not use up the number, so failures leave one file at most.
    await this.#files.create(this.#nextNumber, 0);
    return this.#nextNumber++;
  }

  /** Takes a file that has left the log durably, and of which `bytes` were used. */
  recycle(file: number, bytes: number): void {
    if (this.#ready.length < SPARES_MAX && bytes <= 2 * this.#bytes) this.#ready.push(file);
    else this.remove(file);
  }

  /** No write waits for this. A file that stays is removed after the next start. */
  remove(file: number): void {
    const removal: Promise<void> = this.#files
      .remove(file)
      .catch(() => undefined)
      .then(() => void this.#pending.delete(removal));
    this.#pending.add(removal);
  }

  /** Gives up all spare files, because they may have old records. */
  async forget(): Promise<void> {
    await this.idle();
    this.#preparing = undefined;
    this.#ready.length = 0;
  }

  async idle(): Promise<void> {
    await this.#preparing;
    await Promise.all(this.#pending);
  }
}
