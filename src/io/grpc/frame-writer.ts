import type { Writable } from 'node:stream';
import { KIB } from '../../base/limits.ts';
import type { Frame } from './frames.ts';

/** Frames are written together up to this size. A larger frame is written alone. */
const WRITE_BYTES_MAX = 256 * KIB;

/**
 * Writes frames to an HTTP/2 stream, in order. The frames of one tick share a write, and so a TLS
 * record and a system call. Other frames wait here, because the queue of the stream cannot be
 * dropped.
 */
export class FrameWriter {
  readonly #stream: Writable;
  readonly #onSent: (frames: number) => void;
  #queue: Frame[] = [];
  /** A write is scheduled or in progress. */
  #writing = false;
  #unsentBytes = 0;
  #unsentFrames = 0;

  /** `onSent` is called whenever the stream has taken the last byte of some frames. */
  constructor(stream: Writable, onSent: (frames: number) => void = () => undefined) {
    this.#stream = stream;
    this.#onSent = onSent;
  }

  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  get unsentFrames(): number {
    return this.#unsentFrames;
  }

  write(frame: Frame): void {
    this.#queue.push(frame);
    this.#unsentBytes += frame.bytes;
    this.#unsentFrames++;
    if (this.#writing) return;
    this.#writing = true;
    process.nextTick(this.#flush);
  }

  /** Drops the frames that the stream has not got yet. */
  drop(): void {
    for (const { bytes } of this.#queue) this.#unsentBytes -= bytes;
    this.#unsentFrames -= this.#queue.length;
    this.#queue = [];
  }

  readonly #flush = (): void => {
    const stream = this.#stream;
    if (!stream.writable) this.drop();
    let count = 0;
    let bytes = 0;
    for (const frame of this.#queue) {
      if (count > 0 && bytes + frame.bytes > WRITE_BYTES_MAX) break;
      count++;
      bytes += frame.bytes;
    }
    if (count === 0) {
      this.#writing = false;
      return;
    }
    // An error closes the stream, and gRPC reports that. Node.js can crash if a stream is closed
    // inside the callback of its write (nodejs/node#49147).
    const written = (): void => process.nextTick(this.#written, count, bytes);
    const pieces: Uint8Array[] = [];
    for (const { head, tail } of this.#queue.splice(0, count)) {
      pieces.push(head);
      if (tail !== undefined) pieces.push(tail);
    }
    const last = pieces.pop();
    if (pieces.length > 0) stream.cork();
    for (const piece of pieces) stream.write(piece);
    stream.write(last, written);
    if (pieces.length > 0) stream.uncork();
  };

  readonly #written = (count: number, bytes: number): void => {
    this.#unsentBytes -= bytes;
    this.#unsentFrames -= count;
    this.#flush();
    this.#onSent(count);
  };
}
