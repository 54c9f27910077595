import { mkdir, open, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import type { Files } from '../../../client/files/files.ts';

/** What `ringfs bench` measures. Names are relative to a directory of its own. */
export interface BenchTarget {
  readonly what: string;
  prepare(): Promise<void>;
  /** The file is durable when the promise resolves. */
  write(name: string, content: Iterable<Uint8Array>): Promise<void>;
  /** Returns the number of bytes. */
  read(name: string): Promise<number>;
  stat(name: string): Promise<void>;
  remove(): Promise<void>;
}

const READ_BYTES = 1024 * 1024;

/** A directory of this machine, such as a mount. */
export class DirectoryTarget implements BenchTarget {
  readonly what: string;
  readonly #folder: string;

  constructor(directory: string, name: string) {
    this.what = directory;
    this.#folder = path.join(directory, name);
  }

  async prepare(): Promise<void> {
    await mkdir(this.#folder);
  }

  async write(name: string, content: Iterable<Uint8Array>): Promise<void> {
    await using file = await open(path.join(this.#folder, name), 'wx');
    for (const piece of content) await file.writeFile(piece);
    await file.sync();
  }

  async read(name: string): Promise<number> {
    await using file = await open(path.join(this.#folder, name));
    const buffer = new Uint8Array(READ_BYTES);
    let total = 0;
    for (;;) {
      const { bytesRead } = await file.read(buffer);
      if (bytesRead === 0) return total;
      total += bytesRead;
    }
  }

  async stat(name: string): Promise<void> {
    await stat(path.join(this.#folder, name));
  }

  async remove(): Promise<void> {
    await rm(this.#folder, { recursive: true, force: true });
  }
}

/** The cluster without a mount. Two clients, so that no read comes from the cache of the writer. */
export class ClusterTarget implements BenchTarget {
  readonly what = 'the cluster, without a mount';
  readonly #writer: Files;
  readonly #reader: Files;
  readonly #folder: string;

  constructor(writer: Files, reader: Files, name: string) {
    this.#writer = writer;
    this.#reader = reader;
    this.#folder = `/${name}`;
  }

  async prepare(): Promise<void> {
    await this.#writer.mkdir(this.#folder);
  }

  async write(name: string, content: Iterable<Uint8Array>): Promise<void> {
    await this.#writer.write(`${this.#folder}/${name}`, content);
  }

  async read(name: string): Promise<number> {
    let total = 0;
    for await (const piece of this.#reader.read(`${this.#folder}/${name}`)) total += piece.length;
    return total;
  }

  async stat(name: string): Promise<void> {
    await this.#reader.stat(`${this.#folder}/${name}`);
  }

  async remove(): Promise<void> {
    await this.#writer.remove(this.#folder, { recursive: true });
  }
}
