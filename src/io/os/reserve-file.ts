import { randomBytes } from 'node:crypto';
import { appendFile, mkdir, rm, stat, truncate } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { diskBudget } from '../../core/space/budget.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { type FileSystemSpace, fileSystemSpace, isDiskFull } from './disk-usage.ts';
import { syncDirectory } from './sync-directory.ts';

export const RESERVE_FILE = 'RESERVE';

const MIB = 1024 * 1024;
const CHECK_INTERVAL_MS = 500;
/** A disk with more free bytes gets no reserve. Writing so many takes longer than making one. */
const NEEDED_BELOW_BYTES = 4096 * MIB;

export interface ReserveFileComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  /** Default: statfs(2). */
  readonly space?: (directory: string) => Promise<FileSystemSpace>;
}

/**
 * Holds space on the disk in a file without meaning. If other data fills the disk, the file shrinks.
 * So the server can still start, open sessions and delete. The file grows again when there is space.
 */
export class ReserveFile {
  readonly #c: ReserveFileComponents;
  readonly #directory: string;
  readonly #path: string;
  readonly #stopping = new AbortController();
  #lastFreeBytes = 0;
  #running: Promise<void> | undefined;

  constructor(components: ReserveFileComponents, directory: string) {
    this.#c = components;
    this.#directory = directory;
    this.#path = join(directory, RESERVE_FILE);
  }

  /** Call it before the stores are opened, which needs space. Throws errors of the disk. */
  async start(): Promise<void> {
    const made = await mkdir(this.#directory, { recursive: true });
    if (made !== undefined) await syncDirectory(dirname(made));
    await this.check({ starting: true });
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { timers, logger } = this.#c;
    const { signal } = this.#stopping;
    for (let failed = false; !signal.aborted; ) {
      try {
        await timers.sleep(CHECK_INTERVAL_MS, signal);
        await this.check({ starting: false });
        failed = false;
      } catch (error) {
        if (!signal.aborted && !failed) logger.warn({ err: error }, 'the reserve file cannot be kept');
        failed = true;
      }
    }
  }

  /** Gives the file the size that fits the free space. Throws errors of the disk. */
  async check({ starting }: { readonly starting: boolean }): Promise<void> {
    const { space = fileSystemSpace } = this.#c;
    const { totalBytes, availableBytes: freeBytes } = await space(this.#directory);
    const { workingBytes, reserveFileBytes } = diskBudget(totalBytes);
    // A program that is still filling the disk would take what is released.
    const falling = freeBytes < this.#lastFreeBytes - MIB;
    this.#lastFreeBytes = freeBytes;
    const heldBytes = await stat(this.#path).then(
      ({ size }) => size,
      () => 0,
    );
    if (freeBytes < (starting ? workingBytes : workingBytes / 2)) {
      if (heldBytes > 0 && !falling) await this.#shrink(Math.max(0, heldBytes - (workingBytes - freeBytes)));
    } else if (freeBytes < NEEDED_BELOW_BYTES) {
      await this.#grow(Math.min(reserveFileBytes - heldBytes, freeBytes - workingBytes));
    } else if (heldBytes > 0 && freeBytes > 2 * NEEDED_BELOW_BYTES) {
      await rm(this.#path, { force: true });
    }
  }

  async #shrink(leftBytes: number): Promise<void> {
    await truncate(this.#path, leftBytes);
    this.#c.logger.warn({ file: this.#path, leftBytes }, 'the disk is full: space of the reserve is used');
  }

  async #grow(bytes: number): Promise<void> {
    try {
      for (let left = bytes; left >= MIB && !this.#stopping.signal.aborted; left -= MIB) {
        // Zeros would take no space on a file system that compresses.
        await appendFile(this.#path, randomBytes(MIB), { mode: 0o600 });
      }
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
  }
}
