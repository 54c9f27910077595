import { LruMap } from '../../../base/lru-map.ts';
import { isRegular } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';

/** Files and directories that programs follow side by side. */
const FOLLOWED_MAX = 64;
/** A file can change again between its open and its lock. So a read pays for two guesses. */
const GUESSES_PER_READ = 2;

/**
 * Notices a program that reads each file after another client has changed or made it. The answer to
 * a request for the layout has the attributes too, so one request serves the open and the read.
 */
export class FollowedFiles {
  /** The directories of files whose attributes were fetched alone, until the files are read. */
  readonly #unread = new LruMap<number, number>(FOLLOWED_MAX);
  /** The chunk that is probably read after the next miss of each file. */
  readonly #chunks = new LruMap<number, { chunk: number; guesses: number }>(FOLLOWED_MAX);
  readonly #directories = new LruMap<number, true>(FOLLOWED_MAX);

  /** These attributes were not in the cache. */
  fetched(attr: Attr): void {
    if (isRegular(attr)) this.#unread.set(attr.ino, attr.parent);
  }

  read(ino: number, chunk: number): void {
    const directory = this.#unread.peek(ino);
    if (directory === undefined) return;
    this.#unread.delete(ino);
    this.#chunks.set(ino, { chunk, guesses: GUESSES_PER_READ });
    if (chunk === 0) this.#directories.set(directory, true);
  }

  /** A lookup has found a regular file whose attributes are not in the cache. */
  found(directory: number, ino: number): void {
    if (!this.#directories.delete(directory) || this.#chunks.has(ino)) return;
    this.#chunks.set(ino, { chunk: 0, guesses: 1 });
  }

  /** The chunk to ask for in place of the attributes. */
  takeGuess(ino: number): number | undefined {
    const next = this.#chunks.peek(ino);
    if (next !== undefined && --next.guesses === 0) this.#chunks.delete(ino);
    return next?.chunk;
  }
}
