import { closeSync, fsync, ftruncateSync, openSync, readFileSync, statSync, writeSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { PersistentMap } from '../../ports/persistent-map.ts';
import { MAP_OUTDATED_LINES_MIN } from '../limits.ts';
import { writeStateFileSync } from '../os/state-file.ts';
import { syncDirectory } from '../os/sync-directory.ts';

const fsyncAsync = promisify(fsync);
const NEWLINE = 0x0a;

/** The file has a line that no crash can explain. */
export class DamagedMap extends Error {
  override readonly name = 'DamagedMap';
}

/**
 * A map in a file. Each change appends a line of JSON: `[key, value]`, or `[key]` for a deletion. A
 * line that a crash cut off is dropped. Reading alone does not change the file.
 */
export class FileMap<V> implements PersistentMap<V> {
  readonly entries = new Map<string, V>();
  readonly #file: string;
  /** The file must be written anew before the next change. */
  #outdated = false;
  #descriptor: number | undefined;
  /** Bytes up to the end of the last complete line. */
  #length = 0;

  /** Throws DamagedMap. */
  constructor(file: string) {
    this.#file = file;
    const content = read(file);
    let lines = 0;
    let start = 0;
    for (let end = content.indexOf(NEWLINE); end >= 0; end = content.indexOf(NEWLINE, start)) {
      this.#load(content.toString('utf8', start, end), ++lines);
      start = end + 1;
    }
    const dead = lines - this.entries.size;
    this.#outdated = start < content.length || (dead > MAP_OUTDATED_LINES_MIN && dead > this.entries.size);
  }

  #load(line: string, number: number): void {
    let change: unknown;
    try {
      change = JSON.parse(line);
    } catch {
      // Reported below.
    }
    if (!Array.isArray(change) || typeof change[0] !== 'string') {
      throw new DamagedMap(`line ${number} of ${this.#file} is damaged`);
    }
    if (change.length === 1) this.entries.delete(change[0]);
    else this.entries.set(change[0], change[1] as V);
  }

  #open(): number {
    if (this.#outdated) {
      const lines = [...this.entries].map((entry) => `${JSON.stringify(entry)}\n`);
      writeStateFileSync(this.#file, lines.join(''));
      this.#outdated = false;
    }
    const descriptor = openSync(this.#file, 'a');
    this.#length = statSync(this.#file).size;
    return descriptor;
  }

  #append(change: readonly [string] | readonly [string, V]): void {
    this.#descriptor ??= this.#open();
    const line = Buffer.from(`${JSON.stringify(change)}\n`);
    try {
      for (let at = 0; at < line.length; ) at += writeSync(this.#descriptor, line, at);
    } catch (thrown) {
      // The disk is full. The next line must not follow half of this one.
      ftruncateSync(this.#descriptor, this.#length);
      throw thrown;
    }
    this.#length += line.length;
  }

  set(key: string, value: V): void {
    this.#append([key, value]);
    this.entries.set(key, value);
  }

  delete(key: string): void {
    if (!this.entries.has(key)) return;
    this.#append([key]);
    this.entries.delete(key);
  }

  /** Durable when it resolves. */
  async clear(): Promise<void> {
    this.close();
    this.entries.clear();
    this.#outdated = true;
    this.#descriptor = this.#open();
    await this.flush();
  }

  async flush(): Promise<void> {
    if (this.#descriptor === undefined) return;
    await fsyncAsync(this.#descriptor);
    await syncDirectory(path.dirname(this.#file));
  }

  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }
}

function read(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return Buffer.alloc(0);
    throw thrown;
  }
}
