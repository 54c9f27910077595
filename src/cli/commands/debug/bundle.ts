import { closeSync, fstatSync, openSync, readSync, realpathSync, statSync } from 'node:fs';
import path from 'node:path';
import { ringfsMountOf } from '../../../../mount/local-mounts.ts';
import { S_IFREG } from '../../../base/posix.ts';
import { Redactor } from './redactor.ts';

/** Of each file, only the end is taken. */
const FILE_BYTES_MAX = 512 * 1024;
/** Of all logs together. Mail and bug trackers take about 25 MB. */
const LOGS_BYTES_MAX = 20 * 1024 * 1024;

/**
 * The end of a regular file, from the start of a line. With `owner`, only a file of that user is
 * read. Throws the errors of the file system.
 */
export function endOfFile(file: string, owner?: number): Buffer {
  if (ringfsMountOf(path.resolve(file)) !== undefined) {
    throw new Error('it is in a RingFS mount, which may hang');
  }
  if (!statSync(file).isFile()) throw new Error('it is not a regular file');
  const fd = openSync(file, 'r');
  try {
    const { size, uid } = fstatSync(fd);
    if ((owner ?? uid) !== uid) throw new Error(`it does not belong to user ${owner}`);
    const bytes = Buffer.alloc(Math.min(size, FILE_BYTES_MAX));
    const read = bytes.subarray(0, readSync(fd, bytes, 0, bytes.length, size - bytes.length));
    if (size <= FILE_BYTES_MAX) return read;
    // The rest of a cut secret would not be recognized.
    const lineEnd = read.indexOf('\n');
    return read.subarray(lineEnd === -1 ? read.length : lineEnd + 1);
  } finally {
    closeSync(fd);
  }
}

/** The files of a bug report. They are redacted last, when all secrets are known. */
export class Bundle {
  readonly redactor = new Redactor();
  readonly #problems: string[] = [];
  readonly #contents = new Map<string, () => string>();
  readonly #logs = new Set<string>();
  #logBytes = 0;

  get names(): readonly string[] {
    return [...this.#contents.keys()].sort();
  }

  /** What is missing, and why. */
  get problems(): readonly string[] {
    return this.#problems.map((problem) => this.redactor.text(problem));
  }

  /** The result of `collect`. Its failure is noted, and stops nothing else. */
  async attempt<T>(what: string, collect: () => T | Promise<T>): Promise<T | undefined> {
    try {
      return await collect();
    } catch (error) {
      this.#problems.push(`${what}: ${(error as Error).message}`);
      return undefined;
    }
  }

  addJson(name: string, value: unknown): void {
    this.#contents.set(name, () => this.redactor.json(value));
  }

  addText(name: string, text: string): void {
    this.#contents.set(name, () => this.redactor.text(text));
  }

  /** Each log is taken once, however many processes write to it. */
  async addLog(file: string, owner?: number): Promise<void> {
    await this.attempt(file, () => {
      const bytes = endOfFile(file, owner);
      const real = realpathSync(file);
      if (this.#logs.has(real)) return;
      if (this.#logBytes + bytes.length > LOGS_BYTES_MAX) throw new Error('the other logs fill the bundle');
      this.#logs.add(real);
      this.#logBytes += bytes.length;
      const name = path.basename(real).replaceAll(/[^\w.-]/g, '_');
      const unique = this.#contents.has(`logs/${name}`) ? `${this.#logs.size}-${name}` : name;
      this.addText(`logs/${unique}`, bytes.toString());
    });
  }

  /** A file that cannot be read is no problem: its secrets are still found by their form. */
  hideContentOf(file: string): void {
    try {
      this.redactor.addSecretFile(endOfFile(file));
    } catch {
      // See above.
    }
  }

  /** A ZIP file that has everything below `folder`. */
  async *zip(folder: string): AsyncGenerator<Uint8Array, void> {
    const { zipOf } = await import('../../../protocols/http/zip-writer.ts');
    const files = this.names.map((name) => ({
      name: Buffer.from(`${folder}/${name}`),
      content: Buffer.from(this.#contents.get(name)?.() ?? ''),
      mode: S_IFREG | 0o600,
      modified: new Date(),
    }));
    yield* zipOf(files);
  }
}
