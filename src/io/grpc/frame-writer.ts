import { KIB } from '../../base/limits.ts';
import type { Frame } from './frames.ts';
import type { MessageStream } from './message-stream.ts';

/** Frames are written together up to this size. A larger frame is written alone. */
const WRITE_BYTES_MAX = 256 * KIB;

/**
 * Writes frames to a stream, in order. The frames of one tick are written together. Later frames
 * wait here, because the queue of the stream cannot be dropped.
 */
export class FrameWriter {
  readonly #stream: MessageStream;
  readonly #onSent: (frames: number) => void;
  #queue: Frame[] = [];
  /** A write is scheduled or in progress. */
  #writing = false;
  #unsentBytes = 0;
  #unsentFrames = 0;

  /** `onSent` is called whenever the stream has taken the last byte of some frames. */
  constructor(stream: MessageStream, onSent: (frames: number) => void = () => undefined) {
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
    stream.write(this.#queue.splice(0, count), () => process.nextTick(this.#written, count, bytes));
  };

  readonly #written = (count: number, bytes: number): void => {
    this.#unsentBytes -= bytes;
    this.#unsentFrames -= count;
    this.#flush();
    this.#onSent(count);
  };
}
