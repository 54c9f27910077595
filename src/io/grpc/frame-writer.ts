import { WRITE_BYTES_MAX } from '../limits.ts';
import type { Frame } from './frames.ts';
import type { MessageStream } from './message-stream.ts';

interface QueuedFrame extends Frame {
  /** Called once. Without `isSent`, the connection may still refer to the bytes. */
  readonly onEnd?: ((isSent: boolean) => void) | undefined;
}

/**
 * Writes frames to a stream, in order. The frames of one tick are written together, up to
 * WRITE_BYTES_MAX. Later frames wait here, because the queue of the stream cannot be dropped.
 */
export class FrameWriter {
  readonly #stream: MessageStream;
  readonly #onSent: (frames: number) => void;
  readonly #queue: QueuedFrame[] = [];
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

  write(frame: QueuedFrame): void {
    this.#queue.push(frame);
    this.#unsentBytes += frame.bytes;
    this.#unsentFrames++;
    if (this.#writing) return;
    this.#writing = true;
    process.nextTick(this.#flush);
  }

  /** Drops the frames that the stream has not got yet. */
  drop(): void {
    this.#end(this.#queue.splice(0), false);
  }

  /** Drops the frame that is `back` places before the last one. False: the stream has got it. */
  withdraw(back: number): boolean {
    const at = this.#queue.length - 1 - back;
    if (at < 0) return false;
    this.#end(this.#queue.splice(at, 1), false);
    return true;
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
    const frames = this.#queue.splice(0, count);
    stream.write(frames, () => process.nextTick(this.#written, frames));
  };

  readonly #written = (frames: readonly QueuedFrame[]): void => {
    this.#end(frames, this.#stream.writable);
    this.#flush();
    this.#onSent(frames.length);
  };

  #end(frames: readonly QueuedFrame[], isSent: boolean): void {
    this.#unsentFrames -= frames.length;
    for (const { bytes, onEnd } of frames) {
      this.#unsentBytes -= bytes;
      onEnd?.(isSent);
    }
  }
}
