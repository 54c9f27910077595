import { assert } from '../../src/base/assert.ts';
import type { Call } from '../../src/ports/intents.ts';
import { COPIED_REQUEST_BYTES_MAX } from './limits.ts';

export interface ReadRequest {
  readonly bytes: Buffer;
  /** To be given back when the bytes are no longer needed. */
  readonly borrowed?: Buffer;
  readonly call?: Call;
}

/** The memory into which a channel reads. */
export interface RequestBuffers {
  /** Returns a buffer with old content. Waits while the limit is reached. */
  take(): Buffer | Promise<Buffer>;
  /** Undefined if `take` would wait. */
  tryTake(): Buffer | undefined;
  give(buffer: Buffer): void;
  /** Takes back a buffer into which a request was read. */
  filled(buffer: Buffer, length: number): ReadRequest;
}

/** A pool of buffers of one size, with a limit on the buffers in use. */
export class HeapRequestBuffers implements RequestBuffers {
  readonly #sizeBytes: number;
  readonly #outMax: number;
  readonly #idleMax: number;
  readonly #idle: Buffer[] = [];
  readonly #waiting: ((buffer: Buffer) => void)[] = [];
  #out = 0;

  constructor(options: { sizeBytes: number; outMax: number; idleMax: number }) {
    this.#sizeBytes = options.sizeBytes;
    this.#outMax = options.outMax;
    this.#idleMax = options.idleMax;
  }

  get out(): number {
    return this.#out;
  }

  take(): Buffer | Promise<Buffer> {
    return this.tryTake() ?? new Promise((resolve) => this.#waiting.push(resolve));
  }

  tryTake(): Buffer | undefined {
    if (this.#out >= this.#outMax) return undefined;
    this.#out++;
    return this.#idle.pop() ?? Buffer.allocUnsafeSlow(this.#sizeBytes);
  }

  filled(buffer: Buffer, length: number): ReadRequest {
    if (length > COPIED_REQUEST_BYTES_MAX) return { bytes: buffer.subarray(0, length), borrowed: buffer };
    const bytes = Buffer.from(buffer.subarray(0, length));
    this.give(buffer);
    return { bytes };
  }

  give(buffer: Buffer): void {
    assert(this.#out > 0 && buffer.length === this.#sizeBytes, 'the buffer is not of this pool');
    const next = this.#waiting.shift();
    if (next !== undefined) {
      next(buffer);
      return;
    }
    this.#out--;
    if (this.#idle.length < this.#idleMax) this.#idle.push(buffer);
  }
}
