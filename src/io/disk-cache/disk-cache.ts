import { constants, type Stats } from 'node:fs';
import { mkdir, open, readdir, stat, unlink, utimes } from 'node:fs/promises';
import path from 'node:path';
import type { BlockId } from '../../base/ids.ts';
import type { Leaves } from '../../ports/block-store.ts';
import type { Timers } from '../../ports/clock.ts';
import type { CachedLeaves, LeafCache, LeafCacheStats } from '../../ports/leaf-cache.ts';
import type { Logger } from '../../ports/logger.ts';
import { isDiskFull } from '../os/disk-usage.ts';
import { ifGone, unlessCode } from '../os/system-errors.ts';
import { readLeafFile, writeLeafFile } from './leaf-file.ts';

/** The version of the files is a part of the path. Other versions are ignored. */
const FOLDER = 'leaves-1';
/** Leaves that wait to be written. More are dropped: the disk is slower than the network. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
/** After a failed write, nothing is written for this long. */
const PAUSE_MS = 60_000;
/** The time of the last use is kept on disk with this precision. */
const USED_PRECISION_MS = 600_000;
/** Part of the limit that stays after an eviction. */
const KEPT_PART = 0.9;
/** The folder is read again after this part of the limit was written, because others write too. */
const COUNT_AGAIN_PART = 1 / 8;
/** Files in the cache. Their names and ages are in memory, at about 200 bytes each. */
const FILES_MAX = 200_000;

interface CachedFile {
  readonly bytes: number;
  readonly usedMs: number;
}

export interface DiskCacheComponents {
  readonly timers: Timers;
  readonly logger: Logger;
}

export interface DiskCacheOptions {
  readonly directory: string;
  readonly bytesMax: number;
}

/**
 * Leaves in the files of a folder, one file for each block. Processes can share the folder. What
 * was used least recently is deleted first. Errors of the disk are logged and cost only the cache.
 */
export class DiskCache implements LeafCache {
  readonly #c: DiskCacheComponents;
  readonly #folder: string;
  readonly #bytesMax: number;
  readonly #files = new Map<BlockId, CachedFile>();
  #bytes = 0;
  #hits = 0;
  #hitBytes = 0;
  #failures = 0;
  #waitingBytes = 0;
  #pausedUntilMs = 0;
  #uncountedBytes = Number.POSITIVE_INFINITY;
  /** Writes, deletes and evictions, one after another. Never rejects. */
  #work: Promise<void> = Promise.resolve();

  constructor(components: DiskCacheComponents, options: DiskCacheOptions) {
    this.#c = components;
    this.#folder = path.join(options.directory, FOLDER);
    this.#bytesMax = options.bytesMax;
    this.#enqueue(() => this.#makeRoom());
  }

  async read(id: BlockId, first: number, count: number): Promise<Leaves | undefined> {
    try {
      await using file = await open(this.#fileOf(id), 'r');
      const leaves = await readLeafFile(file, first, count);
      if (leaves === undefined) return undefined;
      this.#hits++;
      this.#hitBytes += leaves.data.length;
      this.#used(id);
      return leaves;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') this.#failed(error, 'reading');
      return undefined;
    }
  }

  write(id: BlockId, leaves: CachedLeaves): void {
    const { length } = leaves.data;
    if (this.#waitingBytes + length > WAITING_BYTES_MAX || this.#nowMs() < this.#pausedUntilMs) return;
    this.#waitingBytes += length;
    this.#enqueue(async () => {
      this.#waitingBytes -= length;
      if (this.#nowMs() < this.#pausedUntilMs) return;
      await this.#write(id, leaves);
      this.#uncountedBytes += length;
      await this.#makeRoom();
    });
  }

  drop(id: BlockId): void {
    this.#enqueue(() => this.#delete(id));
  }

  /** Deletes all files. Rejects with errors of the disk. */
  async clear(): Promise<void> {
    await this.#work;
    await this.#count();
    for (const id of [...this.#files.keys()]) await this.#delete(id);
  }

  stats(): LeafCacheStats {
    return { hits: this.#hits, hitBytes: this.#hitBytes, bytes: this.#bytes, failures: this.#failures };
  }

  async flush(): Promise<void> {
    await this.#work;
  }

  #nowMs(): number {
    return this.#c.timers.wallTime().sec * 1000;
  }

  #fileOf(id: BlockId): string {
    return path.join(this.#folder, id.slice(0, 2), id);
  }

  #enqueue(work: () => Promise<void>): void {
    this.#work = this.#work.then(work).catch((error: unknown) => this.#failed(error, 'writing'));
  }

  /** Logs the error, and leaves the disk alone for a while. */
  #failed(error: unknown, what: 'reading' | 'writing'): void {
    this.#failures++;
    if (this.#nowMs() < this.#pausedUntilMs) return;
    this.#pausedUntilMs = this.#nowMs() + PAUSE_MS;
    // Others have filled the disk. The cache gives back a part of it.
    if (isDiskFull(error)) this.#enqueue(() => this.#evict(this.#bytes * KEPT_PART));
    this.#c.logger.warn(
      { err: error, folder: this.#folder, pauseMs: PAUSE_MS },
      `${what} the cache on disk failed: nothing is written to it for a while`,
    );
  }

  async #write(id: BlockId, leaves: CachedLeaves): Promise<void> {
    const name = this.#fileOf(id);
    // Only this user may read it: it has the content of files, whatever their permissions are.
    await mkdir(path.dirname(name), { recursive: true, mode: 0o700 });
    const file = await open(name, constants.O_RDWR | constants.O_CREAT, 0o600);
    try {
      await writeLeafFile(file, leaves);
      this.#note(id, await file.stat());
    } finally {
      await file.close();
    }
  }

  #note(id: BlockId, { blocks, mtimeMs }: Stats): void {
    this.#forget(id);
    const bytes = blocks * 512;
    this.#files.set(id, { bytes, usedMs: mtimeMs });
    this.#bytes += bytes;
  }

  #forget(id: BlockId): void {
    this.#bytes -= this.#files.get(id)?.bytes ?? 0;
    this.#files.delete(id);
  }

  #used(id: BlockId): void {
    const file = this.#files.get(id);
    const usedMs = this.#nowMs();
    if (file === undefined || usedMs - file.usedMs < USED_PRECISION_MS) return;
    this.#files.set(id, { ...file, usedMs });
    const time = new Date(usedMs);
    // Another process may have deleted the file.
    utimes(this.#fileOf(id), time, time).catch(() => this.#forget(id));
  }

  async #delete(id: BlockId): Promise<void> {
    this.#forget(id);
    await unlink(this.#fileOf(id)).catch(unlessCode('ENOENT'));
  }

  async #makeRoom(): Promise<void> {
    if (this.#uncountedBytes > this.#bytesMax * COUNT_AGAIN_PART) await this.#count();
    if (this.#bytes > this.#bytesMax || this.#files.size > FILES_MAX) {
      await this.#evict(this.#bytesMax * KEPT_PART);
    }
  }

  async #evict(bytesMax: number): Promise<void> {
    const oldestFirst = [...this.#files].sort(([, a], [, b]) => a.usedMs - b.usedMs);
    for (const [id] of oldestFirst) {
      if (this.#bytes <= bytesMax && this.#files.size <= FILES_MAX * KEPT_PART) break;
      await this.#delete(id);
    }
  }

  /** Learns the files of the folder, which other processes may have changed. */
  async #count(): Promise<void> {
    this.#uncountedBytes = 0;
    const found = new Set<BlockId>();
    for (const folder of await namesIn(this.#folder)) {
      for (const name of await namesIn(path.join(this.#folder, folder))) {
        const id = name as BlockId;
        const stats = await stat(this.#fileOf(id)).catch(() => undefined);
        if (stats === undefined) continue;
        found.add(id);
        this.#note(id, stats);
      }
    }
    for (const id of [...this.#files.keys()]) if (!found.has(id)) this.#forget(id);
  }
}

async function namesIn(folder: string): Promise<readonly string[]> {
  return await readdir(folder).catch(ifGone([]));
}
