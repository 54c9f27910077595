/**
 * Keeps V8's bytecode of a script between processes. The compile cache of Node.js has only the top
 * level of each module. This one is taken after a run, so it has every function that ran.
 */
import { hash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

/** A file has about 3 MiB. This is room for all commands of one build. */
const FOLDER_BYTES_MAX = 256 << 20;
/** V8 does not check the content of its cache, and may crash on a damaged one. */
const CHECKSUM_BYTES = 4;

export interface CodeCacheOptions {
  readonly folder: string;
  /** False if another user could change the folder. Its files are code. */
  readonly isTrusted: (folder: string) => boolean;
  /** Must differ for each text of the script, because V8 compares only the length. */
  readonly key: string;
  readonly folderBytesMax?: number;
}

/** A compiled script. The cache only saves time, so none of its failures is an error. */
export class CachedScript {
  readonly script: Script;
  /** True if the bytecode came from the cache. */
  readonly hit: boolean;
  readonly #options: CodeCacheOptions;
  readonly #file: string;
  /** Stands for the version and the flags of V8, and for the features of the CPU. */
  readonly #tag = cachedDataVersionTag();

  constructor(source: string, filename: string, options: CodeCacheOptions) {
    this.#options = options;
    this.#file = path.join(options.folder, hash('sha256', `${process.version} ${this.#tag} ${options.key}`));
    const cachedData = this.#read();
    this.script = new Script(source, { filename, ...(cachedData && { cachedData }) });
    this.hit = this.script.cachedDataRejected === false;
  }

  /** Stores the bytecode of all functions that have run, unless the cache has this script. */
  save(): void {
    // A process that has changed a flag makes bytecode that the next start would reject.
    if (this.hit || cachedDataVersionTag() !== this.#tag) return;
    const { folder, isTrusted } = this.#options;
    try {
      mkdirSync(folder, { recursive: true, mode: 0o700 });
      if (!isTrusted(folder)) return;
      this.#write(this.script.createCachedData());
      this.#evict();
    } catch {
      // The folder is read-only or full, or another process has evicted a file.
    }
  }

  #read(): Buffer | undefined {
    try {
      if (!this.#options.isTrusted(this.#options.folder)) return undefined;
      const bytes = readFileSync(this.#file);
      const bytecode = bytes.subarray(0, -CHECKSUM_BYTES);
      return bytes.readUInt32LE(bytecode.length) === crc32(bytecode) ? bytecode : undefined;
    } catch {
      return undefined;
    }
  }

  #write(bytecode: Buffer): void {
    const checksum = Buffer.alloc(CHECKSUM_BYTES);
    checksum.writeUInt32LE(crc32(bytecode));
    const draft = `${this.#file}.${process.pid}`;
    try {
      writeFileSync(draft, Buffer.concat([bytecode, checksum]), { mode: 0o600 });
      renameSync(draft, this.#file);
    } finally {
      rmSync(draft, { force: true });
    }
  }

  /** Deletes the oldest files that exceed the limit. */
  #evict(): void {
    const { folder, folderBytesMax = FOLDER_BYTES_MAX } = this.#options;
    const newestFirst = readdirSync(folder)
      .map((name) => path.join(folder, name))
      .map((file) => ({ file, stats: statSync(file) }))
      .sort((a, b) => b.stats.mtimeMs - a.stats.mtimeMs);
    let bytes = 0;
    for (const { file, stats } of newestFirst) {
      bytes += stats.size;
      if (bytes > folderBytesMax) rmSync(file, { force: true });
    }
  }
}
