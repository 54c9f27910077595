import type { OpenFile } from '../../client/files/open-file.ts';
import type { HttpStream } from '../../ports/http.ts';
import type { ByteRange } from './range.ts';

/** Streams a range of an open file, and closes the file at the end. */
export class FileStream implements HttpStream {
  readonly #file: OpenFile;
  readonly #range: ByteRange;
  readonly #closed: () => void;

  constructor(file: OpenFile, range: ByteRange, closed: () => void) {
    this.#file = file;
    this.#range = range;
    this.#closed = closed;
  }

  /**
   * The client has the full length in its headers. An error in the middle tells it that the body is
   * incomplete.
   */
  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    return this.#file.stream(this.#range.first, this.#range.last + 1);
  }

  async close(): Promise<void> {
    await this.#file.close().finally(this.#closed);
  }
}
