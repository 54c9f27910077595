import { randomBytes } from 'node:crypto';
import { readdirSync, statSync, truncateSync } from 'node:fs';
import { appendFile, mkdir, rm, stat, truncate } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { MIB } from '../../base/limits.ts';
import { diskBudget, measurePauseMs, START_BYTES_MIN } from '../../core/space/budget.ts';
import { Chore } from '../../ports/chore.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { type FileSystemSpace, fileSystemSpace, isDiskFull } from './disk-usage.ts';
import { syncDirectory } from './sync-directory.ts';

export const RESERVE_FILE = 'RESERVE';

const CHECK_INTERVAL_MS = 500;
/** A disk with more free bytes gets no reserve. Writing so many takes longer than making one. */
const NEEDED_BELOW_BYTES = 4096 * MIB;

/** Servers that may start on one disk at the same time, each of which sees the same free space. */
const STARTS_MAX = 4;
/** After its start, a server leaves the released space to these others for so long. */
const START_PAUSE_MS = 5_000;

/** Whether the stores of the server are about to be opened, are open, or were closed. */
type Phase = 'starting' | 'running' | 'stopped';

export interface ReserveFileComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  /** Whether the server cannot go on without space. Then it gets the part for a start too. */
  readonly isStalled: () => boolean;
  /** Default: statfs(2). */
  readonly space?: (directory: string) => Promise<FileSystemSpace>;
}

/**
 * Holds space on the disk in a file without meaning. If other data fills the disk, the file
 * shrinks. So the server can still start, open sessions and delete. The file grows again when there
 * is space.
 */
export class ReserveFile {
  readonly #c: ReserveFileComponents;
  readonly #directory: string;
  readonly #path: string;
  #lastFreeBytes = 0;
  #growsFromMs = Number.NEGATIVE_INFINITY;
  #checks: Chore | undefined;
  #hasFailed = false;

  constructor(components: ReserveFileComponents, directory: string) {
    this.#c = components;
    this.#directory = directory;
    this.#path = join(directory, RESERVE_FILE);
  }

  /**
   * Call it before the stores are opened. It waits until they have space, and calls `onWaiting`
   * first. Throws errors of the disk, and the reason of `signal`.
   */
  async start(signal: AbortSignal, onWaiting: () => Promise<void>): Promise<void> {
    const made = await mkdir(this.#directory, { recursive: true });
    if (made !== undefined) await syncDirectory(dirname(made));
    await this.check('starting');
    for (let first = true; (await this.check('starting')) < START_BYTES_MIN; first = false) {
      if (first) await onWaiting();
      await this.#c.timers.sleep(CHECK_INTERVAL_MS, signal);
    }
    const run = async (): Promise<number> => {
      const freeBytes = await this.check('running');
      this.#hasFailed = false;
      return measurePauseMs(freeBytes - NEEDED_BELOW_BYTES, CHECK_INTERVAL_MS);
    };
    this.#checks = new Chore(this.#c, {
      intervalMs: CHECK_INTERVAL_MS,
      run,
      failure: (error) => this.#failed(error),
    });
    this.#checks.start();
  }

  /** Call it after the stores are closed. Never rejects. */
  async stop(): Promise<void> {
    if (this.#checks === undefined) return;
    await this.#checks.stop();
    await this.check('stopped').catch((error: unknown) => this.#failed(error));
  }

  #failed(error: unknown): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#c.logger.warn({ err: error, file: this.#path }, 'the reserve file cannot be kept');
  }

  /**
   * Gives the file the size that fits the free space. Returns the free bytes from before. Throws
   * errors of the disk.
   */
  async check(phase: Phase): Promise<number> {
    const { space = fileSystemSpace } = this.#c;
    const { totalBytes, availableBytes: freeBytes } = await space(this.#directory);
    const { workingBytes, startBytes, reserveFileBytes } = diskBudget(totalBytes);
    // A program that is still filling the disk would take what is released.
    const falling = freeBytes < this.#lastFreeBytes - MIB;
    this.#lastFreeBytes = freeBytes;
    const heldBytes = await stat(this.#path).then(
      ({ size }) => size,
      () => 0,
    );
    const lackingBytes = workingBytes - freeBytes;
    if (freeBytes >= NEEDED_BELOW_BYTES) {
      if (heldBytes > 0 && freeBytes > 2 * NEEDED_BELOW_BYTES) await rm(this.#path, { force: true });
    } else if (phase === 'stopped') {
      // The stores have just freed what they had allocated ahead, and the next start needs it.
      await this.#grow(Math.min(reserveFileBytes - heldBytes, freeBytes));
    } else if (phase === 'starting') {
      if (heldBytes === 0 || freeBytes >= STARTS_MAX * (workingBytes + startBytes)) return freeBytes;
      this.#growsFromMs = this.#c.timers.nowMs() + START_PAUSE_MS;
      await truncate(this.#path, 0);
    } else if (lackingBytes <= 0) {
      if (this.#c.timers.nowMs() < this.#growsFromMs) return freeBytes;
      await this.#grow(Math.min(reserveFileBytes - heldBytes, -lackingBytes));
    } else if (lackingBytes > workingBytes / 2 && !falling) {
      const keptBytes = this.#c.isStalled() ? 0 : startBytes;
      const leftBytes = Math.max(keptBytes, heldBytes - lackingBytes);
      if (leftBytes < heldBytes) await this.#shrink(leftBytes);
    }
    return freeBytes;
  }

  async #shrink(leftBytes: number): Promise<void> {
    await truncate(this.#path, leftBytes);
    this.#c.logger.warn({ file: this.#path, leftBytes }, 'the disk is full: space of the reserve is used');
  }

  async #grow(bytes: number): Promise<void> {
    try {
      for (let left = bytes; left >= MIB; left -= MIB) {
        // Zeros would take no space on a file system that compresses.
        await appendFile(this.#path, randomBytes(MIB), { mode: 0o600 });
      }
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
  }
}

/**
 * Frees a little of a reserve file of the servers in the subfolders of `data`. False: there is
 * none.
 */
export function borrowFromReserve(data: string): boolean {
  for (const entry of readdirSync(data, { withFileTypes: true })) {
    if (!entry.isDirectory()) continue;
    const file = join(data, entry.name, 'meta', RESERVE_FILE);
    const size = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
    if (size === 0) continue;
    truncateSync(file, Math.max(0, size - MIB));
    return true;
  }
  return false;
}
