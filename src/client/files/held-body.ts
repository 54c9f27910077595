import { EMPTY_BYTES } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import type { BodyBudget } from '../../ports/whole-files.ts';
import { SMALL_FILE_BYTES_MAX } from './limits.ts';

export type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** The content of a new file. Its start is read into memory, to learn whether the file is small. */
export class HeldBody implements AsyncIterable<Uint8Array> {
  readonly #budget: BodyBudget;
  readonly #source: AsyncIterator<Uint8Array> | Iterator<Uint8Array>;
  /** The budget has paid for all of it. */
  #buffer: Uint8Array = EMPTY_BYTES;
  #length = 0;
  /** The first piece that did not fit. */
  #excess: Uint8Array | undefined;
  #hasEnded = false;

  constructor(budget: BodyBudget, content: Pieces) {
    this.#budget = budget;
    this.#source =
      Symbol.asyncIterator in content ? content[Symbol.asyncIterator]() : content[Symbol.iterator]();
  }

  /** All bytes. Undefined if there are too many, or if the budget is used up. Throws EINTR. */
  async readSmall(signal: AbortSignal | undefined): Promise<Uint8Array | undefined> {
    for (;;) {
      const piece = await this.#next();
      if (signal?.aborted === true) throw new FsError('EINTR');
      if (piece === undefined) return this.#buffer.subarray(0, this.#length);
      if (!this.#tryHold(piece)) {
        this.#excess = piece;
        return undefined;
      }
    }
  }

  /** All pieces, also those that `readSmall` has read. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void> {
    if (this.#length > 0) yield this.#buffer.subarray(0, this.#length);
    this.#release();
    let piece = this.#excess ?? (await this.#next());
    this.#excess = undefined;
    for (; piece !== undefined; piece = await this.#next()) yield piece;
  }

  /** Gives the memory back, and ends a source that has more. Never rejects. */
  async close(): Promise<void> {
    this.#release();
    if (this.#hasEnded) return;
    try {
      await this.#source.return?.();
    } catch {
      // As in a loop, the error that has ended the reading counts.
    }
  }

  async #next(): Promise<Uint8Array | undefined> {
    if (this.#hasEnded) return undefined;
    // A source that throws has ended too.
    this.#hasEnded = true;
    const next = await this.#source.next();
    this.#hasEnded = next.done === true;
    return next.done === true ? undefined : next.value;
  }

  /** Copies the piece, because its source may use the memory again. */
  #tryHold(piece: Uint8Array): boolean {
    const length = this.#length + piece.length;
    if (length > SMALL_FILE_BYTES_MAX) return false;
    if (length > this.#buffer.length) {
      const room = Math.min(SMALL_FILE_BYTES_MAX, Math.max(length, 2 * this.#buffer.length));
      if (!this.#budget.take(room - this.#buffer.length)) return false;
      const buffer = new Uint8Array(room);
      buffer.set(this.#buffer);
      this.#buffer = buffer;
    }
    this.#buffer.set(piece, this.#length);
    this.#length = length;
    return true;
  }

  #release(): void {
    this.#budget.release(this.#buffer.length);
    this.#buffer = EMPTY_BYTES;
    this.#length = 0;
  }
}
