/**
 * A stream needs no share once the others have read so many times the room. Its blocks have left
 * the cache by then. A time would not do, because all streams pause on a slow link.
 */
const PAUSE_ROOMS = 2;

/**
 * Divides the room for prefetched blocks among the sequential streams of a mount. Otherwise many
 * streams would displace each other's blocks from the cache before these are read.
 */
export class WindowShare {
  readonly #roomBytes: number;
  /** `#readBytes` at each stream's last read, in that order. */
  readonly #streams = new Map<object, number>();
  #readBytes = 0;

  constructor(roomBytes: number) {
    this.#roomBytes = roomBytes;
  }

  /** The stream reads `length` bytes. Returns the most bytes that may be fetched ahead of it. */
  bytesFor(stream: object, length: number): number {
    this.#readBytes += length;
    this.#streams.delete(stream);
    this.#streams.set(stream, this.#readBytes);
    for (const [other, readBytes] of this.#streams) {
      if (this.#readBytes - readBytes <= PAUSE_ROOMS * this.#roomBytes) break;
      this.#streams.delete(other);
    }
    return this.#roomBytes / this.#streams.size;
  }

  end(stream: object): void {
    this.#streams.delete(stream);
  }
}
