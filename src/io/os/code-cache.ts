/**
 * Keeps V8's bytecode of a script between processes. The compile cache of Node.js has only the top
 * level of each module. This one is taken after a run, so it has every function that ran.
 *
 * A use without a file starts from the bytecode of the top level, which all uses share. V8 then
 * compiles the functions that run, but need not parse the whole script.
 */
import { hash } from 'node:crypto';
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

/** A file has about 3 MiB. This is room for most commands of one build. */
const FOLDER_BYTES_MAX = 256 << 20;
/** V8 does not check the content of its cache, and may crash on a damaged one. */
const CHECKSUM_BYTES = 4;

export interface CodeCacheOptions {
  readonly folder: string;
  /** False if another user could change the folder. Its files are code. */
  readonly isTrusted: (folder: string) => boolean;
  /** Must differ for each text of the script, because V8 compares only the length. */
  readonly key: string;
  /** Names a kind of run. Runs of one kind need about the same functions. */
  readonly use: string;
  readonly folderBytesMax?: number;
}

/** A compiled script. The cache only saves time, so none of its failures is an error. */
export class CachedScript {
  readonly script: Script;
  /** How much of the bytecode came from the cache. */
  readonly found: 'use' | 'top-level' | 'nothing';
  readonly #options: CodeCacheOptions;
  /** Stands for the version and the flags of V8, and for the features of the CPU. */
  readonly #tag = cachedDataVersionTag();

  constructor(source: string, filename: string, options: CodeCacheOptions) {
    this.#options = options;
    const own = this.#read(this.#fileOf(options.use));
    const cachedData = own ?? this.#read(this.#fileOf(undefined));
    this.script = new Script(source, { filename, ...(cachedData && { cachedData }) });
    if (this.script.cachedDataRejected === false) {
      this.found = own === undefined ? 'top-level' : 'use';
    } else {
      this.found = 'nothing';
      this.#store(this.#fileOf(undefined));
    }
  }

  /** Stores the bytecode of all functions that have run, unless the cache has it for this use. */
  save(): void {
    // A process that has changed a flag makes bytecode that the next start would reject.
    if (this.found === 'use' || cachedDataVersionTag() !== this.#tag) return;
    this.#store(this.#fileOf(this.#options.use));
  }

  /** Without a use, the file of the top level. */
  #fileOf(use: string | undefined): string {
    const { folder, key } = this.#options;
    return path.join(folder, hash('sha256', JSON.stringify([process.version, this.#tag, key, use])));
  }

  #read(file: string): Buffer | undefined {
    try {
      if (!this.#options.isTrusted(this.#options.folder)) return undefined;
      const bytes = readFileSync(file);
      const bytecode = bytes.subarray(0, -CHECKSUM_BYTES);
      if (bytes.readUInt32LE(bytecode.length) !== crc32(bytecode)) return undefined;
      markUsed(file);
      return bytecode;
    } catch {
      return undefined;
    }
  }

  #store(file: string): void {
    const { folder, isTrusted } = this.#options;
    try {
      mkdirSync(folder, { recursive: true, mode: 0o700 });
      if (!isTrusted(folder)) return;
      write(file, this.script.createCachedData());
      this.#evict();
    } catch {
      // The folder is read-only or full, or another process has evicted a file.
    }
  }

  /** Deletes the least recently used files that exceed the limit. */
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

function write(file: string, bytecode: Buffer): void {
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32LE(crc32(bytecode));
  const draft = `${file}.${process.pid}`;
  try {
    writeFileSync(draft, Buffer.concat([bytecode, checksum]), { mode: 0o600 });
    renameSync(draft, file);
  } finally {
    rmSync(draft, { force: true });
  }
}

function markUsed(file: string): void {
  try {
    const now = new Date();
    utimesSync(file, now, now);
  } catch {
    // The files of a read-only folder are still of use.
  }
}
