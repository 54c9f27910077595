import { concatBytes, EMPTY_BYTES } from '../../../base/bytes.ts';
import { GatewayError } from '../../http/errors.ts';

const NEWLINE = 0x0a;

/** Reads a stream that alternates text lines and data of known length. */
export class BodyReader {
  readonly #parts: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = EMPTY_BYTES;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#parts = source[Symbol.asyncIterator]();
  }

  /** Whether the stream has ended. Otherwise, `#rest` has a byte. */
  async hasEnded(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#parts.next();
      if (next.done === true) return true;
      this.#rest = next.value;
    }
    return false;
  }

  /** Throws INCOMPLETE at the end of the stream. */
  async #fill(): Promise<void> {
    if (await this.hasEnded()) throw new GatewayError('INCOMPLETE', 'the body ends before its last chunk');
  }

  /** A line without its CR LF. Throws BAD_REQUEST if it is longer than `bytesMax`. */
  async line(bytesMax: number): Promise<string> {
    const parts: Uint8Array[] = [];
    for (let length = 0; length <= bytesMax; ) {
      await this.#fill();
      const end = this.#rest.indexOf(NEWLINE);
      const part = this.#rest.subarray(0, end < 0 ? undefined : end);
      this.#rest = this.#rest.subarray(end < 0 ? this.#rest.length : end + 1);
      parts.push(part);
      length += part.length;
      if (end >= 0 && length <= bytesMax) {
        return Buffer.from(concatBytes(parts)).toString('latin1').replace(/\r$/, '');
      }
    }
    throw new GatewayError('BAD_REQUEST', 'a line between the chunks of the body is too long');
  }

  /** The next `count` bytes, in pieces. */
  async *bytes(count: number): AsyncGenerator<Uint8Array, void> {
    for (let left = count; left > 0; ) {
      await this.#fill();
      const piece = this.#rest.subarray(0, left);
      this.#rest = this.#rest.subarray(piece.length);
      left -= piece.length;
      yield piece;
    }
  }

  /** Throws BAD_REQUEST if the stream has not ended. */
  async end(): Promise<void> {
    if (!(await this.hasEnded())) {
      throw new GatewayError('BAD_REQUEST', 'the body goes on after its last chunk');
    }
  }
}
